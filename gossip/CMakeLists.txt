shoal_library(gossip_merkle PURE
  SOURCES merkle/pool.cc merkle/map.cc merkle/owned.cc merkle/compose.cc merkle/reconcile.cc
  DEPS base_types base_codec)
shoal_library(gossip_wire PURE
  SOURCES wire/codec.cc wire/ranges.cc wire/seal.cc wire/sessions.cc wire/guard.cc
  ALONE wire/version.cc
  DEPS gossip_merkle base_types base_codec base_compress base_crypto base_ports)
shoal_library(gossip_swim PURE
  SOURCES swim/swim.cc swim/accusation.cc swim/probe.cc swim/rounds.cc swim/rumors.cc swim/suspicion.cc swim/roster.cc
          swim/pace.cc swim/stalled.cc
  LOCAL_NAMES kNever
  DEPS gossip_wire)
shoal_library(gossip_table PURE
  SOURCES table/tables.cc table/presence.cc table/sync.cc
  DEPS gossip_wire gossip_merkle)
shoal_library(gossip_node PURE
  SOURCES node/core.cc node/exchange.cc node/path_probe.cc node/recent_events.cc node/send_queue.cc node/spread.cc
          node/notes.cc node/stream_probe.cc node/sync.cc
  LOCAL_NAMES kMaxNews
  DEPS gossip_swim gossip_table)
shoal_library(gossip_driver SHELL
  SOURCES driver/gossip.cc driver/datagrams.cc driver/rate_limit.cc driver/streams.cc
  DEPS gossip_node base_runtime Boost::headers)

shoal_test(gossip_wire_test EMULATED SOURCES wire/wire_test.cc wire/guard_test.cc DEPS gossip_wire)
shoal_test(gossip_merkle_test OPTIMIZED SOURCES merkle/map_test.cc merkle/owned_test.cc merkle/reconcile_test.cc
  DEPS gossip_merkle)
shoal_test(gossip_swim_test SOURCES swim/swim_test.cc swim/accusation_test.cc swim/stalled_test.cc swim/roster_test.cc
          swim/round_trips_test.cc
  DEPS gossip_swim)
shoal_test(gossip_table_test SOURCES table/table_test.cc DEPS gossip_table)
shoal_test(gossip_node_test SOURCES node/core_test.cc node/path_probe_test.cc node/recent_events_test.cc
    node/send_queue_test.cc node/spread_test.cc
  DEPS gossip_node)
shoal_test(gossip_hostile_test OPTIMIZED SOURCES node/hostile_test.cc DEPS gossip_node)
shoal_test(gossip_driver_test SOURCES driver/gossip_test.cc driver/datagrams_test.cc driver/streams_test.cc
  DEPS gossip_driver)
