# Used by tests/bench/run --only vip.
shoal_benchmark(vip_tables SOURCES vip_tables.cc DEPS worker_network)
