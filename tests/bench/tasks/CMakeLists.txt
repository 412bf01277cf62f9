# Used by tests/bench/run --only tasks.
shoal_benchmark(tasks_bench SOURCES tasks_bench.cc simulated_worker.cc
  DEPS manager_manager proto_control base_listener manager_token model_x509 GTest::gmock)
