shoal_library(manager_store PURE HOT FOLDERS allocator store DEPS model)
shoal_library(manager_liveness PURE FOLDERS liveness DEPS manager_store)
shoal_library(manager_core PURE
  SOURCES quorum.cc recovery/baseline.cc recovery/verdict.cc security/token.cc voter_health.cc
  FOLDERS backup control dispatcher orchestrator scheduler
  EXCEPT dispatcher/grpc_service.cc dispatcher/log_broker.cc dispatcher/server.cc
         dispatcher/server_diagnostics.cc dispatcher/server_rename.cc dispatcher/server_volumes.cc
         dispatcher/server_holdings.cc dispatcher/server_leave.cc dispatcher/reach_check.cc
         dispatcher/batch_encoder.cc dispatcher/session_stream.cc dispatcher/wire.cc
         dispatcher/forwarder.cc dispatcher/grpc_leader_link.cc dispatcher/leader_link.cc
  DEPS manager_liveness manager_store raft_core)
shoal_library(manager_tables SHELL HOT FOLDERS tables wire ALONE wire/object_wire.cc
  DEPS manager_store model_wire proto_store raft_storage)
shoal_library(manager_server SHELL FOLDERS .
  DEPS manager_core manager_tables model_security model_spec proto_rpc raft_transport)

if(SHOAL_TESTS)
  shoal_test(manager_liveness_test FOLDERS liveness DEPS manager_liveness)
  shoal_test(manager_test FOLDERS . DEPS manager_server proto_control_stubs)
  # Most cases build a cluster of 1,000 nodes under valgrind, so the part `unit` runs only one.
  set_tests_properties(manager/orchestrator/planning_cost_test.cc PROPERTIES LABELS slow TIMEOUT 900)
  add_test(NAME planning_cost COMMAND manager_test --gtest_filter=PlanningCost.OfAReplicatedService)
  set_tests_properties(planning_cost PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT}
    FAIL_REGULAR_EXPRESSION "Running 0 tests")
endif()
