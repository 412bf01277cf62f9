shoal_library(api_docker_system SHELL SOURCES info.cc routes.cc
  DEPS api_docker_cluster api_docker_http api_system_view base_version)
