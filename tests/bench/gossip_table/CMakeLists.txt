# Not a test: `build/release/bin/gossip_table_bench` prints JSON lines. With the daemon's allocator,
# so not where sanitizers bring their own.
if(NOT SHOAL_SANITIZE)
  shoal_benchmark(gossip_table_bench SOURCES gossip_table_bench.cc DEPS gossip_core PkgConfig::jemalloc)
endif()
