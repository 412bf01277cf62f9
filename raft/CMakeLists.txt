shoal_library(raft_types PURE SOURCES types.cc snapshot_data.cc DEPS base_types base_codec base_crypto)
shoal_library(raft_quorum PURE SOURCES quorum/majority.cc quorum/joint.cc DEPS raft_types)
shoal_library(raft_log PURE SOURCES log/log.cc DEPS raft_types)
shoal_library(raft_core PURE
  SOURCES core/core.cc core/configuration.cc core/election.cc core/membership.cc core/progress.cc
          core/read_index.cc core/recovery.cc core/replication.cc core/snapshot.cc
  DEPS raft_types raft_quorum raft_log base_types base_codec base_ports)
shoal_library(raft_driver PURE SOURCES driver/driver.cc driver/apply.cc driver/refound.cc driver/snapshots.cc
  DEPS raft_core raft_types raft_quorum raft_log base_types base_codec base_ports)
shoal_library(raft_rocksdb_options SHELL SOURCES storage/rocksdb_options.cc storage/table_sums.cc
  DEPS base_types base_codec base_runtime shoal_rocksdb)
shoal_library(raft_storage SHELL
  SOURCES storage/format.cc storage/inspect.cc storage/witness.cc storage/store_write.cc storage/inbox.cc
          storage/state_file.cc storage/store.cc
  LOCAL_NAMES kWhat random_run
  DEPS raft_driver raft_types raft_rocksdb_options base_types base_codec base_crypto base_runtime)
shoal_library(raft_transport SHELL
  SOURCES transport/wire.cc transport/link.cc transport/inbound.cc transport/peer.cc transport/service.cc transport/transport.cc transport/snapshot_sender.cc
          transport/snapshot_receiver.cc
  DEPS raft_driver raft_types base_types base_codec base_ports base_runtime proto_raft Boost::headers
       OpenSSL::SSL OpenSSL::Crypto)

shoal_test(raft_storage_test EMULATED SOURCES storage/store_test.cc
  ALONE storage/snapshot_test.cc storage/full_disk_test.cc storage/damage_test.cc
        storage/rocksdb_options_test.cc
  DEPS raft_storage)
shoal_test(raft_transport_test EMULATED SOURCES transport/transport_test.cc transport/snapshot_test.cc transport/group_test.cc
  transport/wire_test.cc transport/link_test.cc DEPS raft_transport raft_storage base_listener)
shoal_test(raft_core_test EMULATED
  SOURCES quorum/majority_test.cc quorum/joint_test.cc log/log_test.cc core/core_test.cc core/progress_test.cc
          core/configuration_test.cc driver/driver_test.cc driver/refound_test.cc
          core/recovery_test.cc
  DEPS raft_driver base_codec)
