shoal_test(netns_test LABELS netns
  SOURCES intruder.cc lab.cc probe.cc ${CMAKE_SOURCE_DIR}/worker/dns/server/test_net.cc
  FOLDERS . ${CMAKE_SOURCE_DIR}/worker/dns/server ALONE allocated_bytes.cc vip_test.cc
  DEPS worker_dataplane_process worker_runtime)
target_compile_definitions(netns_test PRIVATE
  SHOAL_DATAPLANE_PROGRAM="$<TARGET_FILE:shoal-dataplane>"
  SHOAL_LOG_PROGRAM="$<TARGET_FILE:shoal-log>" SHOAL_TUNNEL_NODE="$<TARGET_FILE:tunnel_node>")
add_dependencies(netns_test no_egress_hook shoal-dataplane shoal-log tunnel_node)

# The ingress tests run again as on a kernel without the netdev egress hook. The library is also
# preloaded into shells and tools, so it must not depend on a sanitizer's runtime.
add_library(no_egress_hook MODULE no_egress_hook.cc)
target_compile_options(no_egress_hook PRIVATE -fno-sanitize=all)
target_link_options(no_egress_hook PRIVATE -fno-sanitize=all)
set_target_properties(no_egress_hook PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
foreach(shard RANGE 3)
  add_test(NAME netns_ingress_old_kernel_${shard} COMMAND netns_test --gtest_filter=Ingress*)
  set_tests_properties(netns_ingress_old_kernel_${shard} PROPERTIES LABELS netns COST 25
    TIMEOUT ${SHOAL_TEST_TIMEOUT}
    ENVIRONMENT "LD_PRELOAD=$<TARGET_FILE:no_egress_hook>;GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${shard}"
    ENVIRONMENT_MODIFICATION "ASAN_OPTIONS=string_append::verify_asan_link_order=0")
endforeach()

# The tests mostly wait, so they run side by side, each in namespaces of its own. These run alone:
# given_files compares the host's mounts, and the crowded ones keep the kernel's lock on all network
# devices busy.
set(serial_tests given_files crowded_host crowded_overlay)
list(TRANSFORM serial_tests REPLACE "(.+)" "tests/netns/\\1_test.cc")
if(SHOAL_SANITIZE)  # A sanitizer leaves little idle time to share.
  get_property(serial_tests DIRECTORY PROPERTY TESTS)
endif()
set_tests_properties(${serial_tests} PROPERTIES RUN_SERIAL TRUE)
