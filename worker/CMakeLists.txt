shoal_library(worker_dns PURE HOT FOLDERS dns EXCEPT dns/server DEPS base_types)
shoal_library(worker_dns_server SHELL HOT FOLDERS dns EXCEPT dns/server/test_net.cc
  DEPS base_runtime worker_dns)

shoal_library(worker_network_core PURE
  SOURCES assembly/node_location.cc assembly/session_status.cc
          assignments/change.cc assignments/feed.cc assignments/round_tracker.cc
          host/local/book.cc host/local/pools.cc host/local/predefined.cc host/local/templates.cc
          overlay/groups/group_wire.cc overlay/groups/listeners.cc
          policy/identity_index.cc policy/inbound_rules.cc policy/policy_resolver.cc
          sandbox/naming/name_files.cc sandbox/naming/space_names.cc
          service/balance/departed_backends.cc service/balance/service_map.cc
          service/balance/slot_list.cc service/balance/vip_lists.cc
          service/backends.cc service/floating_ip/candidacy.cc service/floating_ip/obstacles.cc
          service/floating_ip/stale_holders.cc service/peer_liveness.cc service/peer_reach.cc
          session/catalogue.cc session/generation_fence.cc session/host_routes.cc
          session/identity_guard.cc session/known_addresses.cc session/manager_addresses.cc
          session/record.cc session/session.cc session/withdrawn_backends.cc
  FOLDERS host/drivers host/plugins host/publish overlay/lan overlay/paths overlay/reconcile
          sandbox/state types
  EXCEPT overlay/lan/lan_channel.cc overlay/paths/probe_sockets.cc
  DEPS containers_plugin_messages model vxlan_plan worker_dns)
shoal_library(worker_floating_ip PURE SOURCES service/floating_ip/election.cc DEPS base_types)
shoal_library(worker_dataplane_wire SHELL FOLDERS dataplane/wire
  DEPS vxlan_tunnel worker_dns worker_floating_ip)
shoal_library(worker_dataplane_process SHELL FOLDERS dataplane/process
  EXCEPT dataplane/process/main.cc DEPS worker_dataplane_wire worker_dns_server)
shoal_executable(shoal-dataplane SOURCES dataplane/process/main.cc DEPS worker_dataplane_process)
if(NOT SHOAL_SANITIZE)  # The process then maps fewer pages.
  # std::random_device is discarded, but mold would still import the arc4random that it calls, which
  # Ubuntu 22.04's glibc lacks. With --wrap, a real use of that function fails to link.
  target_link_options(shoal-dataplane PRIVATE -static-libstdc++ -static-libgcc -Wl,--gc-sections
    -Wl,--wrap=arc4random)
  # Sanitizers bring their own pthread_create().
  target_sources(shoal-dataplane PRIVATE ${CMAKE_SOURCE_DIR}/base/runtime/thread_start_hook.cc)
endif()

shoal_library(worker_network SHELL FOLDERS .
  EXCEPT assembly dataplane/process dns supply tasks
  DEPS containers_plugins gossip_driver model_security model_spec proto_rpc proto_stubs vxlan_fastpath
       vxlan_tunnel worker_dataplane_wire worker_dns_server worker_network_core)

shoal_library(worker_runtime_core PURE
  SOURCES tasks/hang_detector.cc tasks/hang_policy.cc tasks/pull_backoff.cc tasks/task_core.cc
          tasks/image_fetches.cc tasks/own_withdrawals.cc tasks/unknown_tasks.cc
          tasks/task_messages.cc tasks/task_storage.cc tasks/unhealthy_tasks.cc
          supply/supply_rules.cc
  DEPS containers_core worker_network_core)
shoal_library(worker_runtime SHELL FOLDERS assembly supply tasks
  DEPS containers_engine worker_network worker_runtime_core)

if(NOT SHOAL_TESTS)
  return()
endif()
# libldns is an oracle for tests, never linked into a program.
find_library(SHOAL_LDNS ldns REQUIRED)
shoal_test(worker_dns_test FOLDERS dns EXCEPT dns/server EMULATED "codec/"
  DEPS worker_dns ${SHOAL_LDNS} OpenSSL::Crypto)
# tests/netns takes the DNS server's tests, and tests/property those that need optimization.
shoal_test(worker_test FOLDERS . EXCEPT dns overlay/paths
  ALONE host/drivers/parent_driver_test.cc service/balance/service_map_test.cc
  DEPS worker_dataplane_process worker_runtime)
