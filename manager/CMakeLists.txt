shoal_library(manager_token PURE SOURCES security/token.cc DEPS base_types base_codec base_crypto)
shoal_library(manager_tls_contexts SHELL SOURCES security/tls_contexts.cc
  DEPS model_credentials model_x509 base_runtime base_ports Boost::headers OpenSSL::SSL OpenSSL::Crypto)
shoal_library(manager_data_key SHELL SOURCES security/data_key.cc
  DEPS base_types base_codec base_crypto base_runtime shoal_sodium)
shoal_test(manager_security_test
  SOURCES security/data_key_test.cc security/token_test.cc security/x509_test.cc security/credentials_test.cc security/tls_contexts_test.cc
  DEPS manager_data_key manager_token model_policy model_x509 model_credentials manager_tls_contexts base_runtime proto_ca)
shoal_library(manager_allocator PURE SOURCES allocator/vni_pool.cc DEPS model_ipam)
shoal_library(manager_store PURE
  SOURCES store/store.cc store/commit.cc store/reads.cc store/plan_network.cc store/plan_endpoint.cc
          store/plan_node.cc store/plan_cluster.cc store/refound.cc store/requests.cc store/plan_service.cc
          store/task_changes.cc store/plan_file.cc store/address_reuse.cc store/load.cc store/text_order.cc
  DEPS model_rules manager_allocator model base_ports base_types)
shoal_library(manager_scheduler PURE
  SOURCES scheduler/constraint.cc scheduler/platform.cc scheduler/scheduler.cc
  DEPS model_rules model base_types)
shoal_library(manager_orchestrator PURE
  SOURCES orchestrator/plan_tasks.cc orchestrator/plan_update.cc orchestrator/restart_policy.cc orchestrator/orchestrator.cc
          orchestrator/slot_homes.cc orchestrator/service_warnings.cc
  DEPS model_rules manager_scheduler manager_store model base_ports base_types)
shoal_test(manager_services_test
  SOURCES scheduler/constraint_test.cc ALONE scheduler/scheduler_test.cc orchestrator/plan_tasks_test.cc
        orchestrator/orchestrator_test.cc orchestrator/restart_policy_test.cc orchestrator/cut_off_test.cc
        store/service_test.cc orchestrator/slot_homes_test.cc orchestrator/stop_first_test.cc
  DEPS manager_control manager_scheduler manager_orchestrator)
shoal_library(manager_quorum PURE SOURCES quorum.cc recovery/baseline.cc recovery/verdict.cc
  DEPS manager_store base_codec base_crypto base_types)
shoal_library(manager_voter_health PURE SOURCES voter_health.cc DEPS base_types raft_driver)
shoal_library(manager_backup PURE SOURCES backup/backup.cc DEPS base_types base_codec base_crypto)
shoal_test(manager_backup_test SOURCES backup/backup_test.cc quorum_test.cc recovery/baseline_test.cc recovery/verdict_test.cc
          voter_health_test.cc
  DEPS manager_backup manager_quorum manager_voter_health)
shoal_library(manager_control PURE
  SOURCES control/commands.cc control/gossip_keys.cc control/encryption.cc control/network_spec.cc control/queries.cc control/services.cc
          control/files.cc control/port_totals.cc control/down_nodes.cc control/service_slots.cc
  DEPS base_crypto base_codec model_driver_options model_lan_options model_rules manager_orchestrator manager_scheduler manager_store base_ports base_types)

shoal_library(manager_wire SHELL
  SOURCES wire/object_wire.cc
  ALONE wire/store_wire.cc wire/command_wire.cc
  DEPS model_wire proto_store)
shoal_test(manager_wire_test SOURCES wire/wire_test.cc ALONE wire/credentials_wire_test.cc DEPS manager_wire manager_store)
shoal_library(manager_dispatcher PURE
  SOURCES dispatcher/dispatcher.cc dispatcher/assignments.cc dispatcher/services.cc dispatcher/service_views.cc
          dispatcher/stop_gate.cc dispatcher/task_reports.cc dispatcher/log_book.cc
          dispatcher/claims.cc dispatcher/liveness.cc dispatcher/health_board.cc dispatcher/relayed_calls.cc
  DEPS model_rules manager_store model base_ports base_types)
shoal_library(manager_tables SHELL SOURCES tables/tables.cc tables/tables_writer.cc tables/state_machine.cc
          tables/parallel_load.cc
  DEPS manager_wire manager_store raft_driver raft_rocksdb_options base_types base_crypto base_runtime)
shoal_test(manager_tables_test SOURCES tables/tables_test.cc tables/parallel_load_test.cc
  ALONE tables/damage_test.cc
  DEPS manager_tables manager_control base_runtime)
shoal_test(manager_dispatcher_test SOURCES dispatcher/dispatcher_test.cc dispatcher/deadlines_test.cc
          dispatcher/claims_test.cc dispatcher/liveness_test.cc dispatcher/broadcast_pace_test.cc
          dispatcher/services_test.cc dispatcher/stop_gate_test.cc dispatcher/relayed_calls_test.cc
  ALONE dispatcher/log_book_test.cc dispatcher/files_test.cc dispatcher/credentials_test.cc
  DEPS manager_dispatcher manager_control)
shoal_test(manager_store_test
  SOURCES allocator/vni_pool_test.cc store/network_test.cc store/endpoint_test.cc store/rename_test.cc store/node_test.cc store/reads_test.cc
          store/refound_test.cc store/requests_test.cc store/address_reuse_test.cc store/load_test.cc
  ALONE store/file_test.cc
  DEPS manager_store)
shoal_test(manager_control_test
  SOURCES control/commands_test.cc control/gossip_keys_test.cc control/encryption_test.cc control/network_spec_test.cc
  ALONE control/services_test.cc control/files_test.cc control/version9_test.cc
  DEPS manager_control)
shoal_library(manager_api SHELL
  SOURCES api/replica.cc api/leader_calls.cc api/cluster_service.cc api/cluster_api.cc
          api/autolock.cc api/raft_members.cc api/raft_status.cc api/ca_service.cc api/membership_service.cc
          api/service_calls.cc api/log_calls.cc api/log_fetch.cc api/file_calls.cc
          api/ca_rotation.cc api/certificate_recovery.cc
  DEPS model_limits model_spec manager_control manager_store manager_wire manager_data_key manager_token model_policy model_x509
       model_credentials raft_driver base_runtime base_rpc base_crypto proto_rpc_service proto_ca)
shoal_library(manager_dispatcher_server SHELL
  SOURCES dispatcher/wire.cc dispatcher/session_stream.cc dispatcher/server.cc dispatcher/log_broker.cc
          dispatcher/server_rename.cc dispatcher/server_diagnostics.cc
  DEPS manager_dispatcher manager_api model_service_messages manager_wire proto_dispatch)
shoal_library(manager_manager SHELL
  SOURCES manager.cc manager_impl.cc manager_raft.cc manager_refound.cc manager_status.cc manager_certificate.cc joiner.cc
          cluster_events.cc gossip_key_rotation.cc raft_guard.cc raft_vouchers.cc raft_member_file.cc orchestrator_loop.cc
          recovery/quorum_survey.cc recovery/succession.cc recovery/superseded.cc recovery/salvage.cc
  DEPS model_spec manager_orchestrator manager_backup manager_quorum manager_voter_health manager_api manager_data_key manager_tls_contexts manager_dispatcher_server manager_tables raft_driver raft_storage raft_transport base_runtime)
shoal_test(manager_api_test SOURCES api/replica_test.cc api/leader_calls_test.cc api/join_queue_test.cc
  ALONE api/call_stream_test.cc api/ca_test.cc
  DEPS manager_api proto_control)
shoal_test(manager_manager_test SOURCES manager_test.cc services_test.cc refound_test.cc raft_guard_test.cc recovery/superseded_test.cc DEPS manager_manager proto_control base_listener manager_token model_x509 TIMEOUT 120)
