# By hand: restart_bench --objects=1000000. compare.py runs two builds of it in turns.
shoal_benchmark(restart_bench SOURCES restart_bench.cc
  DEPS manager_tables manager_core raft_storage raft_core base_runtime)
