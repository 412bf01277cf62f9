shoal_library(worker_dns_codec PURE SOURCES codec/message.cc codec/build.cc
  ALONE codec/name.cc
  DEPS base_types base_codec)
shoal_library(worker_dns_names PURE ALONE names/name_table.cc
  DEPS base_types base_codec base_ports worker_dns_codec)
shoal_library(worker_dns_policy PURE
  SOURCES policy/cache.cc policy/forwarder.cc policy/resolv_conf.cc policy/resolver.cc
  DEPS base_types base_codec base_ports worker_dns_codec worker_dns_names)
shoal_library(worker_dns_server SHELL
  SOURCES server/dns_server.cc server/forwarding.cc server/netns_sockets.cc
          server/resolv_conf_follower.cc server/socket_stock.cc server/tcp_listener.cc server/udp_listener.cc server/upstream_client.cc
  DEPS worker_dns_policy base_runtime)

if(NOT SHOAL_TESTS)
  return()
endif()

# libldns is an oracle for tests, never linked into a program.
find_library(SHOAL_LDNS ldns REQUIRED)

shoal_test(worker_dns_codec_test EMULATED SOURCES codec/codec_test.cc codec/ldns_test.cc
  DEPS worker_dns_codec base_ports ${SHOAL_LDNS} OpenSSL::Crypto)
shoal_test(worker_dns_names_test SOURCES names/name_table_test.cc DEPS worker_dns_names)
shoal_test(worker_dns_policy_test SOURCES policy/forwarder_test.cc policy/policy_test.cc
  ALONE policy/real_upstreams_test.cc
  DEPS worker_dns_policy)
shoal_test(worker_dns_server_test ROOT LABELS netns
  SOURCES server/dns_server_test.cc server/upstreams_test.cc server/test_net.cc
  DEPS worker_dns_server)
