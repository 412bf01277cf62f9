# shoal_fuzz(dns_codec_fuzz CORPUS dns SOURCES dns_codec_fuzz.cc DEPS ... [ROUNDS n]): one
# LLVMFuzzerTestOneInput. ROUNDS bounds the ordinary test to a few seconds where an input costs more.
#
# By default it becomes an ordinary test: its corpus and a fixed number of mutations with a fixed
# seed. With -DSHOAL_FUZZ=ON (clang only) it is a libFuzzer program instead:
#   cmake -B build/fuzz -G Ninja -DSHOAL_FUZZ=ON \
#     -DCMAKE_CXX_COMPILER=clang++ -DCMAKE_C_COMPILER=clang \
#     -DCMAKE_BUILD_TYPE=Dev -DCMAKE_CXX_FLAGS=-Wno-unknown-warning-option \
#     -DSHOAL_SANITIZE=address,undefined,fuzzer-no-link && ninja -C build/fuzz dns_codec_fuzz
#   build/fuzz/bin/dns_codec_fuzz -max_len=4096 tests/fuzz/corpus/dns
option(SHOAL_FUZZ "Build the fuzz targets as libFuzzer programs (needs clang)" OFF)
if(SHOAL_FUZZ AND NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "SHOAL_FUZZ needs clang: libFuzzer is part of it")
endif()

# One runner serves all targets. The two values that differ are linked in, so that the path of the
# checkout is in no other object file and ccache can share those.
if(NOT SHOAL_FUZZ)
  add_library(corpus_runner OBJECT corpus_runner.cc)
  target_link_libraries(corpus_runner PUBLIC base_types GTest::gtest)
  shoal_precompiled_headers(corpus_runner optimized_test)
endif()

function(shoal_fuzz name)
  cmake_parse_arguments(arg "" "CORPUS;ROUNDS" "SOURCES;DEPS" ${ARGN})
  if(SHOAL_FUZZ)
    shoal_executable(${name} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS})
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    if(NOT arg_ROUNDS)
      set(arg_ROUNDS 100000)  # a few seconds
    endif()
    set(settings ${CMAKE_CURRENT_BINARY_DIR}/${name}_settings.cc)
    file(CONFIGURE OUTPUT ${settings} CONTENT "
      extern const char kFuzzCorpus[] = \"${CMAKE_CURRENT_SOURCE_DIR}/corpus/${arg_CORPUS}\";
      extern const unsigned kFuzzRounds = ${arg_ROUNDS};\n")
    set_source_files_properties(${settings} PROPERTIES SKIP_PRECOMPILE_HEADERS TRUE)
    shoal_executable(${name} ALONE ${arg_SOURCES} ${settings} DEPS ${arg_DEPS} corpus_runner test_main)
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT})
  endif()
endfunction()

shoal_fuzz(dns_codec_fuzz CORPUS dns SOURCES dns_codec_fuzz.cc DEPS worker_dns)
shoal_fuzz(beacon_fuzz CORPUS beacon SOURCES beacon_fuzz.cc DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(floating_ip_fuzz CORPUS floating_ip SOURCES floating_ip_fuzz.cc DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(config_fuzz CORPUS config SOURCES config_fuzz.cc DEPS node)
shoal_fuzz(resolv_conf_fuzz CORPUS resolv_conf SOURCES resolv_conf_fuzz.cc DEPS worker_dns)
shoal_fuzz(space_names_fuzz CORPUS space_names SOURCES space_names_fuzz.cc DEPS worker_network_core)
shoal_fuzz(port_spec_fuzz CORPUS port_spec SOURCES port_spec_fuzz.cc DEPS worker_network_core)
shoal_fuzz(policy_fuzz CORPUS policy SOURCES policy_fuzz.cc DEPS model)
shoal_fuzz(raft_wire_fuzz CORPUS raft_wire SOURCES raft_wire_fuzz.cc DEPS raft_transport raft_storage)
shoal_fuzz(gossip_wire_fuzz CORPUS gossip_wire SOURCES gossip_wire_fuzz.cc DEPS gossip_core ROUNDS 20000)
shoal_fuzz(gossip_guard_fuzz CORPUS gossip_guard SOURCES gossip_guard_fuzz.cc DEPS gossip_core ROUNDS 10000)
shoal_fuzz(gossip_streams_fuzz CORPUS gossip_streams SOURCES gossip_streams_fuzz.cc DEPS gossip_driver ROUNDS 2000)
shoal_fuzz(gossip_core_fuzz CORPUS gossip_core SOURCES gossip_core_fuzz.cc DEPS gossip_core ROUNDS 10000)
shoal_fuzz(gossip_cluster_fuzz CORPUS gossip_cluster SOURCES gossip_cluster_fuzz.cc DEPS gossip_core ROUNDS 300)
shoal_fuzz(gossip_ranges_fuzz CORPUS gossip_ranges SOURCES gossip_ranges_fuzz.cc DEPS gossip_core ROUNDS 10000)
shoal_fuzz(manager_wire_fuzz CORPUS manager_wire SOURCES manager_wire_fuzz.cc
  DEPS manager_store manager_tables manager_server)
shoal_fuzz(backup_fuzz CORPUS backup SOURCES backup_fuzz.cc DEPS manager_core)
shoal_fuzz(worker_state_fuzz CORPUS worker_state SOURCES worker_state_fuzz.cc DEPS worker_network)
shoal_fuzz(local_state_fuzz CORPUS local_state SOURCES local_state_fuzz.cc DEPS worker_network_core worker_network ROUNDS 20000)
shoal_fuzz(bridge_options_fuzz CORPUS bridge_options SOURCES bridge_options_fuzz.cc DEPS worker_network_core ROUNDS 3000)
shoal_fuzz(parent_options_fuzz CORPUS parent_options SOURCES parent_options_fuzz.cc DEPS worker_network_core ROUNDS 3000)
shoal_fuzz(plugin_answers_fuzz CORPUS plugin_answers SOURCES plugin_answers_fuzz.cc DEPS worker_network_core ROUNDS 5000)
shoal_fuzz(tunnel_keys_fuzz CORPUS tunnel_keys SOURCES tunnel_keys_fuzz.cc DEPS vxlan_records vxlan_tunnel ROUNDS 3000)
shoal_fuzz(tunnel_messages_fuzz CORPUS tunnel_messages SOURCES tunnel_messages_fuzz.cc DEPS vxlan_records ROUNDS 1000)
shoal_fuzz(tunnel_records_fuzz CORPUS tunnel_records SOURCES tunnel_records_fuzz.cc DEPS vxlan_records)
shoal_fuzz(tunnel_stream_fuzz CORPUS tunnel_stream SOURCES tunnel_stream_fuzz.cc DEPS vxlan_records ROUNDS 10000)
shoal_fuzz(known_addresses_fuzz CORPUS known_addresses SOURCES known_addresses_fuzz.cc DEPS worker_network_core ROUNDS 10000)
shoal_fuzz(build_plan_fuzz CORPUS build_plan SOURCES build_plan_fuzz.cc DEPS worker_runtime ROUNDS 10000)
shoal_fuzz(dataplane_wire_fuzz CORPUS dataplane_wire SOURCES dataplane_wire_fuzz.cc DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(template_fuzz CORPUS template SOURCES template_fuzz.cc DEPS base_template ROUNDS 30000)
shoal_fuzz(docker_request_fuzz CORPUS docker_request SOURCES docker_request_fuzz.cc DEPS api_docker ROUNDS 30000)
shoal_fuzz(tar_extract_fuzz CORPUS tar_extract SOURCES tar_extract_fuzz.cc DEPS base_tar ROUNDS 1000)
shoal_fuzz(text_fuzz CORPUS text SOURCES text_fuzz.cc DEPS manager_core model_security)

# Writes gossip's corpora: gossip_corpus tests/fuzz/corpus
shoal_executable(gossip_corpus SOURCES gossip_corpus.cc DEPS gossip_core)
