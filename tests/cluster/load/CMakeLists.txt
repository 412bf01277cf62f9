shoal_executable(cluster_load SOURCES main.cc client.cc history.cc
  DEPS base_types base_rpc proto_control_stubs)
set_target_properties(cluster_load PROPERTIES SHOAL_PLAIN_GRPC ON)
