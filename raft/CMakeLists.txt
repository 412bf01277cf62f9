shoal_library(raft_core PURE HOT FOLDERS . EXCEPT storage transport DEPS base_crypto)
shoal_library(raft_storage SHELL HOT FOLDERS storage DEPS base_runtime raft_core shoal_rocksdb)
shoal_library(raft_transport SHELL HOT FOLDERS transport
  DEPS base_runtime proto_stubs raft_core OpenSSL::SSL OpenSSL::Crypto)

shoal_test(raft_test FOLDERS . EMULATED "raft/.*" DEPS base_rpc raft_storage raft_transport)
