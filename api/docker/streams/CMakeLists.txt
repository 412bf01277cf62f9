shoal_library(api_docker_streams SHELL
  SOURCES attach.cc detach_keys.cc exec.cc logs.cc relay.cc routes.cc wait.cc
  DEPS api_docker_containers api_docker_http base_codec proto_streams)
shoal_test(api_docker_streams_test SOURCES detach_keys_test.cc DEPS api_docker_streams)
