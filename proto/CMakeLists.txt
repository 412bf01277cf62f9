# What raft and the store encode and decode.
shoal_proto(proto_objects HOT FILES common copies releases services)
shoal_proto(proto_store HOT FILES raft store DEPS proto_objects)
# The calls of the command line.
shoal_proto(proto_calls
  FILES agent_exec archives container_control containers control control_ca control_cluster
        control_files control_networks control_projects control_rebalance control_update events
        external images resources streams volumes
  DEPS proto_objects)
shoal_proto(proto_diagnostics SMALL
  FILES agent_copies
        agent_flows agent_host agent_images agent_ingress agent_migration agent_paths agent_ports
        agent_storage agent_trace agent_workloads bugreport doctor finding flows metrics overview why
  DEPS proto_calls)
# What only daemons send.
shoal_proto(proto_daemon FILES ca containerd dispatch image_supply DEPS proto_objects)
shoal_proto(proto_stubs GRPC FILES ca dispatch image_supply raft DEPS proto_daemon proto_store)
if(SHOAL_TESTS)
  shoal_proto(proto_control_stubs GRPC FILES control DEPS proto_calls)
endif()

# The CNI plugin links this library too, so it may use only Protobuf's lite runtime.
shoal_library(proto_local_call SHELL SOURCES rpc/deferred_release.cc rpc/local_call.cc
  DEPS base_types shoal_protobuf)
shoal_library(proto_rpc SHELL FOLDERS .
  DEPS base_rpc proto_calls proto_diagnostics proto_local_call)
