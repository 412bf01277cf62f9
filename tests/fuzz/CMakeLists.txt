# shoal_fuzz(dns_codec_fuzz CORPUS dns DEPS ... [ROUNDS n]) declares a fuzz target. Its source,
# dns_codec_fuzz.cc, defines a C function of the same name with the signature of
# LLVMFuzzerTestOneInput. ROUNDS bounds the ordinary test to a few seconds where an input costs more.
#
# By default it becomes an ordinary test: its corpus and a fixed number of mutations with a fixed
# seed. The program fuzz_corpora holds all targets, and bin/TARGET is a link to it.
# With -DSHOAL_FUZZ=ON, each target is a libFuzzer program instead. That needs the packages clang-22
# and libclang-rt-22-dev, and clang must use the standard library of GCC 16:
#   gcc=$(dirname "$(g++ -print-libgcc-file-name)")
#   cmake -B build/fuzz -G Ninja -DSHOAL_TESTS=ON -DSHOAL_FUZZ=ON -DCMAKE_BUILD_TYPE=Dev \
#     -DCMAKE_CXX_COMPILER=clang++-22 -DCMAKE_C_COMPILER=clang-22 \
#     -DCMAKE_CXX_FLAGS="--gcc-install-dir=$gcc -Wno-unknown-warning-option" \
#     -DSHOAL_SANITIZE=address,undefined,fuzzer-no-link && ninja -C build/fuzz dns_codec_fuzz
#   build/fuzz/bin/dns_codec_fuzz -max_len=4096 tests/fuzz/corpus/dns
option(SHOAL_FUZZ "Build the fuzz targets as libFuzzer programs (needs clang)" OFF)
if(SHOAL_FUZZ)
  try_compile(suitable SOURCE_FROM_CONTENT suitable.cc [[
    #include <version>
    static_assert(__clang_major__ >= 22 && _GLIBCXX_RELEASE >= 16);
    int main() {}]] NO_CACHE)
  if(NOT suitable)
    message(FATAL_ERROR "SHOAL_FUZZ needs clang 22, for libFuzzer, with the standard library of "
                        "GCC 16. The top of ${CMAKE_CURRENT_LIST_FILE} shows the command.")
  endif()
else()
  file(GLOB targets CONFIGURE_DEPENDS *_fuzz.cc)
  # This object is separate because only it holds the path of the checkout, which ccache cannot share.
  add_library(fuzz_table OBJECT ${CMAKE_CURRENT_BINARY_DIR}/table.cc)
  target_include_directories(fuzz_table PRIVATE ${CMAKE_SOURCE_DIR})
  shoal_executable(fuzz_corpora SOURCES ${targets} corpus_runner.cc DEPS fuzz_table test_main)
endif()

function(shoal_fuzz name)
  cmake_parse_arguments(arg "" "CORPUS;ROUNDS" "DEPS" ${ARGN})
  if(SHOAL_FUZZ)
    shoal_executable(${name} SOURCES ${name}.cc DEPS ${arg_DEPS})
    target_compile_definitions(${name} PRIVATE ${name}=LLVMFuzzerTestOneInput)
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    return()
  endif()
  if(NOT arg_ROUNDS)
    set(arg_ROUNDS 100000)  # a few seconds
  endif()
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${arg_CORPUS})
  set(functions "${functions}shoal::FuzzFunction ${name};\n" PARENT_SCOPE)
  set(rows "${rows}{\"${name}\", ${name}, \"${corpus}\", ${arg_ROUNDS}},\n" PARENT_SCOPE)
  target_link_libraries(fuzz_corpora PRIVATE ${arg_DEPS})
  set(link ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${name})
  add_custom_command(TARGET fuzz_corpora POST_BUILD VERBATIM COMMAND ln -sf fuzz_corpora ${link})
  add_test(NAME ${name} COMMAND ${link})
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT})
endfunction()

shoal_fuzz(dns_codec_fuzz CORPUS dns DEPS worker_dns)
shoal_fuzz(beacon_fuzz CORPUS beacon DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(floating_ip_fuzz CORPUS floating_ip DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(config_fuzz CORPUS config DEPS node)
shoal_fuzz(resolv_conf_fuzz CORPUS resolv_conf DEPS worker_dns)
shoal_fuzz(space_names_fuzz CORPUS space_names DEPS worker_network_core)
shoal_fuzz(port_spec_fuzz CORPUS port_spec DEPS worker_network_core)
shoal_fuzz(policy_fuzz CORPUS policy DEPS model)
shoal_fuzz(raft_wire_fuzz CORPUS raft_wire DEPS raft_transport raft_storage)
shoal_fuzz(gossip_wire_fuzz CORPUS gossip_wire DEPS gossip_core ROUNDS 20000)
shoal_fuzz(gossip_guard_fuzz CORPUS gossip_guard DEPS gossip_core ROUNDS 10000)
shoal_fuzz(gossip_streams_fuzz CORPUS gossip_streams DEPS gossip_driver ROUNDS 2000)
shoal_fuzz(gossip_core_fuzz CORPUS gossip_core DEPS gossip_core ROUNDS 10000)
shoal_fuzz(gossip_cluster_fuzz CORPUS gossip_cluster DEPS gossip_core ROUNDS 300)
shoal_fuzz(gossip_ranges_fuzz CORPUS gossip_ranges DEPS gossip_core ROUNDS 10000)
shoal_fuzz(manager_wire_fuzz CORPUS manager_wire
  DEPS manager_store manager_tables manager_server)
shoal_fuzz(backup_fuzz CORPUS backup DEPS manager_core)
shoal_fuzz(worker_state_fuzz CORPUS worker_state DEPS worker_network)
shoal_fuzz(local_state_fuzz CORPUS local_state DEPS worker_network_core worker_network ROUNDS 20000)
shoal_fuzz(bridge_options_fuzz CORPUS bridge_options DEPS worker_network_core ROUNDS 3000)
shoal_fuzz(parent_options_fuzz CORPUS parent_options DEPS worker_network_core ROUNDS 3000)
shoal_fuzz(plugin_answers_fuzz CORPUS plugin_answers DEPS worker_network_core ROUNDS 5000)
shoal_fuzz(tunnel_keys_fuzz CORPUS tunnel_keys DEPS vxlan_records vxlan_tunnel ROUNDS 3000)
shoal_fuzz(tunnel_messages_fuzz CORPUS tunnel_messages DEPS vxlan_records ROUNDS 1000)
shoal_fuzz(tunnel_records_fuzz CORPUS tunnel_records DEPS vxlan_records)
shoal_fuzz(tunnel_stream_fuzz CORPUS tunnel_stream DEPS vxlan_records ROUNDS 10000)
shoal_fuzz(known_addresses_fuzz CORPUS known_addresses DEPS worker_network_core ROUNDS 10000)
shoal_fuzz(build_plan_fuzz CORPUS build_plan DEPS containers_engine ROUNDS 10000)
shoal_fuzz(dataplane_wire_fuzz CORPUS dataplane_wire DEPS worker_dataplane_wire ROUNDS 30000)
shoal_fuzz(template_fuzz CORPUS template DEPS base_template ROUNDS 30000)
shoal_fuzz(docker_request_fuzz CORPUS docker_request DEPS api_docker ROUNDS 30000)
shoal_fuzz(tar_extract_fuzz CORPUS tar_extract DEPS base_tar ROUNDS 1000)
shoal_fuzz(text_fuzz CORPUS text DEPS manager_core model_security)

file(CONFIGURE OUTPUT table.cc @ONLY CONTENT [[
#include "tests/fuzz/targets.h"
extern "C" {
@functions@}
static const shoal::FuzzTarget kTargets[] = {
@rows@};
std::span<const shoal::FuzzTarget> shoal::fuzz_targets() { return kTargets; }
]])

# Writes gossip's corpora: gossip_corpus tests/fuzz/corpus
shoal_executable(gossip_corpus SOURCES gossip_corpus.cc DEPS gossip_core)
