shoal_library(node_addresses PURE SOURCES addresses.cc addressing.cc DEPS base_types)
shoal_library(node_config PURE SOURCES config/config.cc config/default_bridge.cc config/docker_keys.cc
  config/address_pools.cc config/docker_values.cc config/registries.cc config/toml_limits.cc
  DEPS vxlan_filter_render worker_drivers worker_book worker_dns_policy worker_naming model_container model_rules base_codec base_types)
shoal_library(node_config_file SHELL SOURCES config/syntax.cc config/load.cc
  DEPS node_config base_json base_types base_runtime Boost::headers)
shoal_library(node_identity SHELL SOURCES identity.cc host_record.cc tunnel_key.cc
  DEPS base_types base_codec base_crypto base_ports base_runtime worker_persist worker_session model_credentials)
shoal_library(node_host SHELL SOURCES host.cc certificates.cc clock_diagnosis.cc
  DEPS node_addresses manager_wire model_credentials model_x509 manager_token worker_client vxlan_netlink proto_ca base_rpc
       base_version)
shoal_library(node_kernel_limits PURE SOURCES kernel_limits.cc DEPS base_types)
shoal_library(node_limit_watch SHELL SOURCES limit_watch.cc DEPS node_kernel_limits vxlan_netlink base_runtime)
shoal_test(node_limits_test SOURCES kernel_limits_test.cc DEPS node_kernel_limits)
shoal_library(node_process SHELL SOURCES client_group.cc daemon_locks.cc systemd_notifier.cc
  DEPS base_runtime base_types)
shoal_library(node_node SHELL
  SOURCES ingress_part.cc node.cc node_init.cc node_health.cc node_lock.cc node_status.cc worker_part.cc
          manager_part.cc host_part.cc node_refound.cc node_address.cc host_watch.cc node_role.cc node_join.cc
          node_certificate.cc certificate_keeper.cc
          node_clone.cc dropped_frames.cc runtime_watch.cc
          shutdown_watch.cc stop_containers.cc
  ALONE cleanup.cc
  LOCAL_NAMES kLog kClusterPort
  DEPS node_host node_identity node_process node_config vxlan_handshake base_listener manager_data_key worker_task_runner worker_runtime worker_adapters
       worker_ingress worker_local gossip_driver manager_manager
       manager_backup manager_control
       manager_allocator node_limit_watch api_backend api_docker_http)
add_subdirectory(agent)
shoal_library(node_inspect SHELL SOURCES inspect.cc inspect_local.cc gossip_keys.cc manager_repair.cc
  DEPS node_identity worker_local worker_client manager_manager manager_tables manager_store manager_wire manager_data_key raft_storage)
shoal_library(node_state_main SHELL SOURCES state_main.cc DEPS node_inspect base_prompt base_version)
shoal_executable(shoald SOURCES main.cc options.cc ALONE monotonic_waits.cc
  DEPS node_state_main node_node node_config_file api_grpc api_docker api_libnetwork api_metrics)
add_custom_command(TARGET shoald POST_BUILD VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink shoald $<TARGET_FILE_DIR:shoald>/shoal-state)
add_custom_target(shoal-state DEPENDS shoald)
target_link_options(shoald PRIVATE LINKER:--wrap=syscall)  # for monotonic_waits.cc
if(NOT SHOAL_SANITIZE)  # sanitizers bring an allocator of their own
  target_link_libraries(shoald PRIVATE PkgConfig::jemalloc)
endif()
shoal_test(node_test SOURCES addresses_test.cc addressing_test.cc host_record_test.cc identity_test.cc
  tunnel_key_test.cc DEPS node_addresses node_identity)
shoal_test(node_config_test SOURCES config/config_test.cc
  ALONE config/default_bridge_test.cc config/variants_test.cc
  DEPS node_config_file)
shoal_test(node_gossip_keys_test SOURCES gossip_keys_test.cc inspect_test.cc DEPS node_inspect)
shoal_test(node_clock_test SOURCES clock_diagnosis_test.cc DEPS node_host)
