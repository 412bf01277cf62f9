# A test links a replacement for version.cc.
shoal_library(model PURE HOT SOURCES security/policy.cc settings/service_labels.cc
  FOLDERS . EXCEPT security settings spec wire ALONE version.cc
  DEPS base_template base_types)
# The command line does not link service_messages.cc, which needs the daemons' messages.
shoal_library(model_wire SHELL HOT FOLDERS wire ALONE wire/service_messages.cc
  DEPS base_crypto model proto_daemon proto_objects)
shoal_library(model_spec SHELL FOLDERS settings spec DEPS base_process model_wire proto_calls)
shoal_library(model_security SHELL FOLDERS security DEPS base_rpc model OpenSSL::Crypto)

shoal_test(model_test FOLDERS . ../proto ALONE ipam/address_space_test.cc DEPS model_spec proto_rpc)
