shoal_library(vxlan_model PURE SOURCES model/model.cc model/host.cc DEPS base_types)
shoal_library(vxlan_plan PURE
  SOURCES plan/explain.cc plan/plan_overlay.cc plan/plan_endpoint.cc plan/plan_host.cc plan/plan_parent.cc
  DEPS vxlan_model base_types)
# What the kernel's IPsec holds for encrypted overlays.
shoal_library(vxlan_esp PURE SOURCES crypt/esp.cc DEPS vxlan_model base_crypto base_codec base_types)
shoal_library(vxlan_netlink SHELL
  SOURCES netlink/announce.cc netlink/apply.cc netlink/child_link.cc netlink/dump.cc netlink/errno_error.cc
          netlink/generation.cc netlink/marked_route.cc netlink/message.cc netlink/move.cc
          netlink/namespace.cc netlink/socket.cc netlink/wait.cc netlink/xfrm.cc
  DEPS vxlan_plan vxlan_model vxlan_esp base_types PkgConfig::NL Threads::Threads)
add_subdirectory(fastpath)
shoal_library(vxlan_filter_render PURE
  SOURCES filter/dns_table.cc filter/host_table.cc filter/direct_rules.cc filter/ports_table.cc
          filter/foreign_advice.cc filter/foreign_samples.cc filter/source_table.cc filter/guard_table.cc
          filter/barrier.cc filter/client_lots.cc filter/untracked.cc filter/nft_rule.cc filter/nft_table.cc
  ALONE filter/ingress_table.cc filter/ingress_return.cc filter/client_aliases.cc filter/reply_routing.cc
  DEPS vxlan_model vxlan_esp base_codec base_types)
shoal_library(vxlan_filter SHELL
  SOURCES filter/element_batch.cc filter/elements.cc filter/nft_encode.cc filter/nft_expressions.cc
          filter/nft_fields.cc filter/nft_listing.cc
  ALONE filter/filter.cc filter/vip_flows.cc filter/vip_table.cc
        filter/foreign_check.cc filter/foreign_legacy.cc filter/foreign_nftables.cc filter/foreign_walk.cc
  DEPS vxlan_filter_render vxlan_netlink base_runtime)
# The encrypted tunnel: packets into records and back, the keys for them, and what does it.
shoal_library(vxlan_records PURE
  SOURCES crypt/coalescer.cc crypt/headers.cc crypt/record.cc crypt/segmenter.cc
  DEPS base_codec base_types)

shoal_library(vxlan_handshake PURE
  SOURCES crypt/door.cc crypt/key_exchange.cc crypt/key_exchange_receive.cc crypt/noise.cc crypt/packet.cc
  ALONE crypt/version.cc
  DEPS vxlan_records vxlan_esp base_types base_codec base_crypto base_ports shoal_sodium)

shoal_library(vxlan_tunnel SHELL
  SOURCES crypt/ciphers.cc crypt/evp_aead.cc crypt/lane.cc crypt/node_tunnel.cc crypt/tap.cc crypt/tunnel.cc crypt/udp.cc
  DEPS vxlan_handshake vxlan_records vxlan_netlink base_crypto base_runtime OpenSSL::Crypto Threads::Threads)
if(SHOAL_IPSEC_MB AND SHOAL_IPSEC_MB_INCLUDE)
  target_sources(vxlan_tunnel PRIVATE crypt/gcm_aead.cc)
  target_compile_definitions(vxlan_tunnel PRIVATE SHOAL_IPSEC_MB)
  target_include_directories(vxlan_tunnel PRIVATE ${SHOAL_IPSEC_MB_INCLUDE})
  target_link_libraries(vxlan_tunnel PRIVATE ${SHOAL_IPSEC_MB})
endif()

if(NOT SHOAL_TESTS)
  return()
endif()

shoal_test(vxlan_records_test EMULATED
  SOURCES crypt/esp_test.cc crypt/headers_test.cc crypt/record_test.cc crypt/records_test.cc
  DEPS vxlan_records vxlan_esp base_ports)
shoal_test(vxlan_test
  SOURCES plan/plan_test.cc plan/plan_endpoint_test.cc filter/host_table_test.cc
          filter/host_forward_test.cc filter/foreign_advice_test.cc
          filter/barrier_test.cc filter/ports_table_test.cc netlink/announce_test.cc
          netlink/wait_test.cc
  ALONE plan/plan_host_test.cc plan/plan_parent_test.cc filter/ingress_table_test.cc filter/vip_table_test.cc
  DEPS vxlan_plan vxlan_model vxlan_filter vxlan_filter_render vxlan_netlink)

# What two nodes say, computed anew from the protocol page by a program that shares nothing with this one.
set(transcript ${CMAKE_CURRENT_SOURCE_DIR}/crypt/transcript)
shoal_test(vxlan_handshake_test EMULATED
  SOURCES crypt/attacks_test.cc crypt/ciphers_test.cc crypt/key_exchange_test.cc crypt/noise_test.cc
    crypt/pacing_test.cc crypt/transcript_test.cc
  DEPS vxlan_handshake vxlan_tunnel)
target_compile_definitions(vxlan_handshake_test PRIVATE SHOAL_TRANSCRIPT="${transcript}.txt")
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME vxlan_transcript COMMAND ${Python3_EXECUTABLE} -B ${transcript}.py --check ${transcript}.txt)
set_tests_properties(vxlan_transcript PROPERTIES LABELS unit TIMEOUT 60)
