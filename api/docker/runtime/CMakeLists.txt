shoal_library(api_docker_runtime SHELL SOURCES routes.cc stats_document.cc
  DEPS api_docker_containers api_docker_http api_view proto_container_control)
