# Used by tests/bench/run --only tasks.
shoal_benchmark(tasks_bench SOURCES tasks_bench.cc simulated_worker.cc
  DEPS manager_server proto_control_stubs base_rpc manager_core model_security GTest::gmock)
