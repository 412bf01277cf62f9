add_subdirectory(diagnose)
add_subdirectory(dns)
shoal_library(worker_reconcile PURE
  SOURCES overlay/reconcile/guarded.cc overlay/reconcile/reconcile.cc overlay/reconcile/path_search.cc
          overlay/reconcile/overlay_model.cc overlay/reconcile/overlay_models.cc overlay/reconcile/placement.cc
          overlay/reconcile/replication.cc overlay/groups/group_wire.cc overlay/groups/listeners.cc
  DEPS vxlan_filter_render vxlan_model vxlan_esp vxlan_records base_codec base_types)
shoal_library(worker_paths PURE
  SOURCES overlay/paths/examination.cc overlay/paths/path_checker.cc overlay/paths/path_schedule.cc
          overlay/paths/path_warnings.cc overlay/paths/probe_wire.cc
  DEPS base_codec base_ports base_types)
shoal_test(worker_paths_test OPTIMIZED
  SOURCES overlay/paths/path_checker_test.cc overlay/paths/path_warnings_test.cc overlay/paths/probe_wire_test.cc
  DEPS worker_paths vxlan_records)
shoal_library(worker_lan PURE
  SOURCES overlay/lan/claims.cc overlay/lan/floating_plan.cc overlay/lan/lan_wire.cc
  DEPS vxlan_model vxlan_plan base_codec base_types)
shoal_library(worker_attach SHELL
  SOURCES overlay/attach/barrier.cc overlay/attach/data_path_port.cc overlay/attach/data_plane.cc
          kernel/endpoint_set.cc kernel/endpoint_watch.cc overlay/attach/engine.cc kernel/handles.cc overlay/attach/host_route_watch.cc
          kernel/look.cc kernel/rule_plan.cc kernel/removals.cc kernel/namespace_check.cc overlay/attach/path_mtu.cc kernel/plumb.cc
          overlay/attach/probe.cc overlay/attach/tunnel_end.cc overlay/attach/untracked.cc
          overlay/attach/engine_apply.cc kernel/firewall_watch.cc kernel/docker_forward.cc kernel/guard.cc overlay/attach/overlay_guards.cc
          overlay/attach/link_removal.cc overlay/attach/overlay_work.cc overlay/attach/underlay_link.cc
          overlay/attach/source_filter.cc overlay/attach/floating_end.cc
          overlay/attach/esp_end.cc overlay/groups/listener_watch.cc
          overlay/attach/probe_ports.cc overlay/paths/probe_sockets.cc
          overlay/fastpath/fast_overlay.cc overlay/fastpath/fast_path.cc
  LOCAL_NAMES kComponent kPatience
  DEPS worker_lan worker_paths worker_session worker_reconcile vxlan_fastpath vxlan_tunnel vxlan_netlink vxlan_filter vxlan_plan vxlan_model base_types
       base_program base_runtime Threads::Threads)

shoal_test(worker_attach_test SOURCES kernel/docker_forward_test.cc kernel/look_test.cc kernel/removals_test.cc kernel/rule_plan_test.cc DEPS worker_attach)

shoal_library(worker_session PURE
  SOURCES session/session.cc session/catalogue.cc session/host_routes.cc session/record.cc
          session/identity_guard.cc session/generation_fence.cc
  DEPS base_types base_codec base_ports model)
shoal_test(worker_session_test SOURCES session/session_test.cc session/host_routes_test.cc session/record_test.cc
  session/identity_guard_test.cc session/generation_fence_test.cc DEPS worker_session)
shoal_library(worker_persist PURE
  SOURCES sandbox/state/frame.cc sandbox/state/attachments.cc
  DEPS base_types base_codec model)
shoal_test(worker_persist_test SOURCES sandbox/state/state_test.cc DEPS worker_persist base_ports)
shoal_library(worker_client SHELL
  SOURCES session/wire.cc session/stream.cc session/client.cc session/client_calls.cc session/relayed_call.cc
  DEPS proto_rpc worker_session worker_persist model_service_messages model_wire model_credentials base_rpc base_runtime proto_dispatch)
shoal_library(worker_naming PURE
  SOURCES sandbox/naming/name_files.cc sandbox/naming/space_names.cc
  LOCAL_NAMES kNdots
  DEPS model_container worker_dns_policy model base_types)
shoal_library(worker_name_files SHELL SOURCES sandbox/naming/name_file_store.cc
  DEPS worker_naming worker_reconcile base_runtime)
shoal_test(worker_naming_test
  SOURCES sandbox/naming/space_names_test.cc sandbox/naming/name_files_test.cc sandbox/naming/name_file_store_test.cc
  DEPS worker_name_files)
shoal_library(worker_sandbox SHELL
  SOURCES sandbox/admission.cc sandbox/attach.cc sandbox/endpoint_directory.cc sandbox/endpoint_table.cc
          sandbox/rename.cc sandbox/resolvers.cc sandbox/sandboxes.cc
          sandbox/external/external_endpoints.cc sandbox/external/handovers.cc
          sandbox/external/name_policy.cc sandbox/external/name_registrar.cc
  DEPS model_rules worker_persist worker_naming worker_dns_names base_ports base_runtime)
shoal_library(worker_worker SHELL
  SOURCES overlay/worker.cc overlay/worker_disk.cc overlay/worker_heard.cc overlay/worker_snapshot.cc overlay/operations.cc
          overlay/leases.cc overlay/overlay_driver.cc overlay/peers.cc overlay/worker_move.cc service/services.cc
          overlay/worker_floating.cc overlay/lan/lan_channel.cc
  DEPS worker_lan worker_sandbox worker_services worker_session worker_publish worker_drivers gossip_driver base_runtime
       model_lan_options)
shoal_library(worker_adapters SHELL SOURCES overlay/adapters.cc overlay/shared_dns_rules.cc overlay/paths/path_monitor.cc
  sandbox/external/mount_watch.cc
  DEPS worker_client worker_worker worker_attach worker_balancer worker_dns_server worker_name_files base_runtime)
shoal_test(worker_worker_test
  SOURCES overlay/worker_test.cc overlay/worker_assigned_test.cc overlay/worker_successor_test.cc overlay/worker_peers_test.cc overlay/worker_services_test.cc
          overlay/worker_ways_out_test.cc overlay/worker_names_test.cc overlay/lan/lan_test.cc
  DEPS worker_worker worker_reconcile vxlan_netlink)
shoal_test(worker_reconcile_test
  SOURCES overlay/groups/groups_test.cc overlay/reconcile/overlay_models_test.cc
          overlay/reconcile/reconcile_test.cc overlay/reconcile/guarded_test.cc overlay/reconcile/path_search_test.cc DEPS worker_reconcile)

shoal_library(worker_services PURE SOURCES service/balance/service_map.cc DEPS worker_session worker_dns_names)
shoal_library(worker_balancer SHELL
  SOURCES service/balance/balancer.cc service/balance/engine.cc service/balance/space_table.cc
          service/balance/ruleset_watch.cc
  LOCAL_NAMES kComponent
  DEPS worker_services worker_attach vxlan_filter vxlan_netlink base_runtime)
shoal_test(worker_balance_test SOURCES service/balance/service_map_test.cc DEPS worker_services)

shoal_library(worker_publish PURE SOURCES host/publish/publish.cc host/publish/port_index.cc DEPS model_port base_types)
shoal_test(worker_publish_test SOURCES host/publish/publish_test.cc DEPS worker_publish)
shoal_library(worker_drivers PURE
  SOURCES host/drivers/drivers.cc host/drivers/bridge.cc host/drivers/bridge_options.cc
          host/drivers/gateway_options.cc host/drivers/plain.cc host/drivers/plugin_driver.cc
          host/drivers/parent_options.cc host/drivers/parent_driver.cc host/drivers/option_values.cc
          host/drivers/endpoint_options.cc
  LOCAL_NAMES kSmallestMtuV6 has_v6 kKnown Known kToldText
  DEPS vxlan_model model_driver_options model_lan_options model base_codec base_types)
shoal_library(worker_plugins PURE
  SOURCES host/plugins/ledger.cc host/plugins/messages.cc host/plugins/plugins.cc host/plugins/plugins_ipam.cc
  DEPS worker_drivers worker_publish worker_persist model base_json base_codec base_types)
shoal_library(worker_plugin_client SHELL SOURCES host/plugins/client.cc host/plugins/discovery.cc
  DEPS worker_plugins base_json base_runtime Boost::headers Threads::Threads)
shoal_test(worker_plugins_test
  SOURCES host/plugins/client_test.cc host/plugins/ledger_test.cc host/plugins/messages_test.cc host/plugins/plugins_test.cc
  DEPS worker_plugin_client base_ports)
shoal_library(worker_book PURE
  SOURCES host/local/book.cc host/local/pools.cc host/local/predefined.cc host/local/templates.cc
  LOCAL_NAMES told
  DEPS worker_drivers model_rules model_ipam model base_ports base_types)
shoal_test(worker_local_test
  SOURCES host/drivers/bridge_test.cc host/drivers/endpoint_options_test.cc
          host/local/templates_test.cc
  ALONE host/local/book_test.cc host/drivers/parent_driver_test.cc
  DEPS worker_book)
shoal_library(worker_reserve SHELL
  SOURCES host/hostnet/descriptor_lease.cc host/hostnet/port_owner.cc host/hostnet/reserve.cc
  ALONE host/hostnet/loopback_relay.cc
  DEPS worker_publish vxlan_netlink base_types base_runtime Threads::Threads)
shoal_test(worker_reserve_test SOURCES host/hostnet/reserve_test.cc host/hostnet/loopback_relay_test.cc DEPS worker_reserve)
shoal_library(worker_hostnet SHELL
  SOURCES host/hostnet/forwarding.cc host/hostnet/host_engine.cc host/hostnet/host_engine_foreign.cc
          host/hostnet/host_plane.cc host/hostnet/host_state.cc host/hostnet/lent_link.cc host/hostnet/port_rules.cc
          host/hostnet/host_engine_gone.cc host/hostnet/policy_routing.cc host/hostnet/forwarding_claim.cc
          host/hostnet/bridge_guard.cc host/hostnet/host_links.cc host/hostnet/table_keeper.cc host/hostnet/host_engine_guard.cc
  LOCAL_NAMES kComponent
  DEPS worker_attach vxlan_netlink vxlan_filter vxlan_plan vxlan_model base_types base_runtime Threads::Threads)
shoal_test(worker_hostnet_test SOURCES host/hostnet/forwarding_claim_test.cc DEPS worker_hostnet)
shoal_library(worker_ingress_plane SHELL
  SOURCES service/ingress/ingress_engine.cc service/ingress/ingress_plane.cc service/ingress/passage.cc
          service/ingress/ipv4_fallback.cc
          service/ingress/gate_routes.cc service/ingress/port_leads.cc service/ingress/return_paths.cc
  LOCAL_NAMES set_sysctls kTables
  DEPS worker_attach worker_reserve vxlan_netlink vxlan_filter base_types base_runtime Threads::Threads)
shoal_library(worker_ingress SHELL SOURCES service/ingress/ingress.cc
  DEPS worker_ingress_plane worker_services worker_session worker_persist model base_ports base_runtime)
shoal_test(worker_ingress_test SOURCES service/ingress/ingress_test.cc DEPS worker_ingress)
shoal_library(worker_records SHELL SOURCES host/local/records.cc DEPS worker_persist model_wire)
shoal_library(worker_local SHELL
  SOURCES host/local/gwbridge.cc host/local/gwbridge_ports.cc host/local/plugin_shell.cc host/local/published.cc
          host/local/adapters.cc host/local/local_predefined.cc host/local/local_plugins.cc host/local/local_driver.cc
          host/local/local_networks.cc host/local/local_rename.cc
  LOCAL_NAMES kLog kMaxFile kShortId kToldText
  DEPS worker_book worker_plugin_client worker_publish worker_reserve worker_records worker_hostnet worker_worker base_runtime)
shoal_test(worker_local_networks_test
  SOURCES host/local/adapters_test.cc host/local/gwbridge_test.cc host/local/local_networks_test.cc host/local/predefined_test.cc
          host/local/records_test.cc host/local/successor_test.cc
  DEPS worker_local)
shoal_test(worker_sandbox_test SOURCES sandbox/endpoint_directory_test.cc sandbox/resolvers_test.cc sandbox/sandboxes_test.cc
  sandbox/external/external_test.cc DEPS worker_local)

shoal_library(worker_oci PURE
  SOURCES runtime/containerd/oci_spec.cc runtime/lifecycle/restart.cc runtime/container_names.cc runtime/containerd/seccomp.cc runtime/images/image_config.cc
          runtime/containerd/accounts.cc runtime/images/image_platform.cc runtime/images/image_removal.cc runtime/containerd/seccomp_file.cc
          runtime/containerd/systemd_slice.cc
  DEPS model_container base_types base_codec base_json base_crypto)
shoal_library(worker_link_variables PURE SOURCES runtime/link_variables.cc DEPS model_port base_types)
shoal_test(worker_link_variables_test SOURCES runtime/link_variables_test.cc DEPS worker_link_variables)
shoal_library(worker_log_line PURE SOURCES runtime/logs/log_line.cc DEPS base_types)
shoal_library(worker_log_files SHELL SOURCES runtime/logs/log_files.cc runtime/logs/log_clients.cc runtime/logs/log_pipes.cc
  DEPS worker_log_line)
shoal_library(worker_registry SHELL
  SOURCES runtime/images/registry.cc runtime/images/registry_errors.cc runtime/images/registry_settings.cc runtime/images/image_policy.cc
  DEPS base_program worker_oci base_runtime proto_containers_messages)
shoal_library(worker_archive SHELL SOURCES runtime/images/archive_files.cc runtime/images/archive_images.cc runtime/images/archive_writer.cc
  DEPS worker_oci base_runtime shoal_libarchive)
shoal_test(worker_images_test
  SOURCES runtime/images/archive_test.cc runtime/images/image_removal_test.cc runtime/images/registry_test.cc
  DEPS worker_archive worker_registry)
shoal_library(worker_container_control SHELL
  SOURCES runtime/containerd/process_table.cc runtime/containerd/resource_update.cc runtime/containerd/usage_reader.cc
  DEPS base_json model_spec proto_container_control)
shoal_test(worker_container_control_test SOURCES runtime/containerd/container_control_test.cc DEPS worker_container_control)
shoal_library(worker_runtime SHELL
  SOURCES runtime/containers.cc runtime/containers_adopt.cc runtime/containerd/container_record.cc runtime/exec/health_output.cc
          runtime/containerd/containerd.cc runtime/containerd/container_spec.cc runtime/containerd/host_files.cc
          runtime/containerd/apparmor.cc runtime/containers_host.cc runtime/containerd/host_devices.cc runtime/files/mount_namespace.cc
          runtime/volumes/volume_device.cc runtime/volumes/volume_record.cc runtime/volumes/volume_size.cc runtime/containers_size.cc runtime/containers_shutdown.cc
          runtime/containers_logs.cc runtime/files/given_files.cc runtime/containers_run.cc runtime/containers_networks.cc
          runtime/containers_exec.cc runtime/containers_health.cc runtime/containers_volumes.cc runtime/volumes/volumes.cc
          runtime/containerd/docker_socket.cc runtime/images/image_names.cc runtime/images/image_root.cc
          runtime/containers_attach.cc runtime/containers_user_execs.cc runtime/containers_wait.cc runtime/exec/exec_table.cc
          runtime/files/container_files.cc runtime/files/container_mounts.cc runtime/containers_files.cc runtime/files/layer_changes.cc
          runtime/lifecycle_events.cc runtime/containerd/container_stopper.cc runtime/containerd/host_shutdown.cc
          runtime/containers_events.cc runtime/containers_leftovers.cc runtime/containers_links.cc
          runtime/containers_pause.cc runtime/containers_rename.cc runtime/containers_update.cc runtime/containers_usage.cc
          runtime/container_project.cc
  ALONE runtime/images/images.cc runtime/images/image_pull.cc runtime/images/image_writer.cc
  LOCAL_NAMES kLostExitCode kLookAgain kLog kPiece kMostName kKill kShortestId
  DEPS base_option_text model_spec worker_oci worker_log_files worker_naming base_rpc base_runtime proto_containerd proto_containers_messages
       proto_control_messages proto_streams worker_archive worker_registry base_tar proto_archives worker_link_variables worker_container_control)
shoal_library(worker_image_transfers SHELL
  SOURCES runtime/images/image_catalog.cc runtime/images/image_export.cc
  DEPS worker_runtime base_time_text proto_images)
shoal_test(worker_runtime_test
  SOURCES runtime/containerd/container_record_test.cc runtime/exec/exec_table_test.cc
          runtime/lifecycle/restart_test.cc runtime/images/image_test.cc runtime/containerd/host_shutdown_test.cc runtime/containerd/systemd_slice_test.cc
  ALONE runtime/containerd/oci_spec_test.cc runtime/containerd/container_spec_test.cc runtime/logs/log_files_test.cc
        runtime/program_test.cc runtime/volumes/volumes_test.cc
  DEPS worker_runtime)
shoal_test(worker_mounts_test
  SOURCES runtime/containerd/apparmor_test.cc runtime/containerd/host_access_test.cc runtime/containerd/mounts_test.cc
  DEPS worker_runtime)
shoal_library(worker_tasks PURE SOURCES tasks/pull_backoff.cc tasks/task_core.cc
  DEPS model_container worker_session model base_types)
shoal_library(worker_task_runner SHELL
  SOURCES tasks/task_container.cc tasks/task_image.cc tasks/task_runner.cc tasks/task_logs.cc
  DEPS model_port worker_tasks worker_runtime base_runtime proto_dispatch_messages)
shoal_test(worker_tasks_test SOURCES tasks/task_core_test.cc tasks/task_container_test.cc tasks/pull_backoff_test.cc
  DEPS worker_task_runner)
# What every container has beside it: small, and soon there.
shoal_executable(shoal-log SOURCES runtime/logs/log_main.cc DEPS worker_log_files)
if(NOT SHOAL_SANITIZE)
  target_link_options(shoal-log PRIVATE -static)
endif()
