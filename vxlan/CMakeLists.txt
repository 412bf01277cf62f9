# The tunnel's records and handshake. A test links a replacement for version.cc.
shoal_library(vxlan_records PURE HOT
  SOURCES crypt/coalescer.cc crypt/door.cc crypt/esp.cc crypt/headers.cc crypt/key_exchange.cc
          crypt/key_exchange_receive.cc crypt/message.cc crypt/noise.cc crypt/packet.cc
          crypt/path_selector.cc crypt/record.cc crypt/relay_table.cc crypt/segmenter.cc
          crypt/mtu_search.cc crypt/stream.cc crypt/tunnel_core.cc
  FOLDERS model ALONE crypt/version.cc
  DEPS base_crypto shoal_sodium)
shoal_library(vxlan_plan PURE
  SOURCES filter/barrier.cc filter/client_aliases.cc filter/client_lots.cc filter/direct_rules.cc
          filter/dns_table.cc filter/foreign_advice.cc filter/foreign_samples.cc filter/guard_table.cc
          filter/host_table.cc filter/ingress_return.cc filter/ingress_table.cc filter/nft_rule.cc
          filter/nft_table.cc filter/ports_table.cc filter/reply_routing.cc filter/source_table.cc
          filter/edge_elements.cc filter/edge_table.cc filter/policy_table.cc filter/untracked.cc
          filter/dnat_record.cc filter/policy_peers.cc filter/firewall_table.cc
          filter/input_verdict.cc
  FOLDERS plan
  DEPS vxlan_records)
shoal_library(vxlan_kernel SHELL FOLDERS filter netlink ALONE filter/foreign_legacy.cc
  DEPS base_runtime vxlan_plan PkgConfig::NL)
add_subdirectory(fastpath)
shoal_library(vxlan_tunnel SHELL HOT FOLDERS . EXCEPT crypt/gcm_aead.cc
  DEPS vxlan_kernel OpenSSL::Crypto)
if(SHOAL_IPSEC_MB AND SHOAL_IPSEC_MB_INCLUDE)
  target_sources(vxlan_tunnel PRIVATE crypt/gcm_aead.cc)
  target_compile_definitions(vxlan_tunnel PRIVATE SHOAL_IPSEC_MB)
  target_include_directories(vxlan_tunnel PRIVATE ${SHOAL_IPSEC_MB_INCLUDE})
  target_link_libraries(vxlan_tunnel PRIVATE ${SHOAL_IPSEC_MB})
endif()

if(NOT SHOAL_TESTS)
  return()
endif()

shoal_test(vxlan_test FOLDERS . ALONE crypt/noise_test.cc plan/plan_host_test.cc EMULATED "crypt/"
  DEPS vxlan_tunnel)
# What two nodes say, computed anew from the protocol page by a program that shares nothing with this one.
set(transcript ${CMAKE_CURRENT_SOURCE_DIR}/crypt/transcript)
target_compile_definitions(vxlan_test PRIVATE SHOAL_TRANSCRIPT="vxlan/crypt/transcript.txt")
add_test(NAME vxlan_transcript COMMAND ${Python3_EXECUTABLE} -B ${transcript}.py --check ${transcript}.txt)
set_tests_properties(vxlan_transcript PROPERTIES LABELS unit TIMEOUT 60)
