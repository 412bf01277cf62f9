shoal_library(model PURE SOURCES registry.cc services.cc ALONE version.cc DEPS base_types)
shoal_library(model_policy PURE SOURCES security/policy.cc DEPS base_types model)
shoal_library(model_x509 SHELL SOURCES security/x509.cc DEPS base_types model OpenSSL::Crypto)
shoal_library(model_credentials SHELL SOURCES security/credentials.cc
  DEPS base_types base_rpc model_policy model_x509 shoal_grpc)
shoal_library(model_ipam PURE
  SOURCES ipam/interval_set.cc ipam/subnet_index.cc ipam/subnet_plan.cc ipam/address_space.cc
          ipam/ipam_driver.cc
  LOCAL_NAMES family_name
  DEPS model base_types base_ports)
shoal_library(model_port PURE SOURCES port.cc DEPS model base_types)
shoal_library(model_container PURE
  SOURCES container/capabilities.cc container/image_name.cc container/name_rules.cc container/log_tag.cc
  DEPS model base_template base_types)
shoal_library(model_driver_options PURE SOURCES container/driver_options.cc DEPS base_codec base_types)
shoal_library(model_rules PURE
  SOURCES rules/rules.cc rules/service_rules.cc rules/file_rules.cc service_labels.cc
  LOCAL_NAMES is_alnum
  DEPS model_ipam model base_types)
shoal_library(model_lan_options PURE SOURCES lan_options.cc DEPS model_rules base_types)
shoal_library(model_wire SHELL
  SOURCES wire/common_wire.cc wire/network_wire.cc wire/node_wire.cc wire/service_wire.cc wire/registry_wire.cc
  DEPS model proto_common proto_services)
shoal_library(model_spec SHELL SOURCES spec/container_rules.cc spec/service_defaults.cc spec/task_spec.cc
          spec/mount_rules.cc spec/security_options.cc
  DEPS base_template model_port model_container model_wire proto_containers_messages)
shoal_library(model_mount_text SHELL SOURCES spec/mount_text.cc DEPS base_option_text model_spec)
shoal_library(model_limits SHELL SOURCES spec/limits.cc DEPS model_port proto_containers_messages)
shoal_library(model_service_messages SHELL SOURCES wire/service_messages.cc
  DEPS model_wire model proto_dispatch)

shoal_test(model_limits_test SOURCES spec/limits_test.cc DEPS model_limits)
shoal_test(model_test
  SOURCES ipam/interval_set_test.cc ipam/subnet_index_test.cc rules/rules_test.cc
  ALONE ipam/address_space_test.cc ipam/subnet_plan_test.cc
  DEPS model_ipam model_rules)
shoal_test(model_spec_test SOURCES spec/task_spec_test.cc DEPS model_spec)
