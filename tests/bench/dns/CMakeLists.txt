# Not a test: `build/release/bin/dns_bench --help` (needs root).
shoal_benchmark(dns_bench SOURCES dns_bench.cc ${CMAKE_SOURCE_DIR}/worker/dns/server/test_net.cc
  DEPS worker_dns_server vxlan_kernel)
