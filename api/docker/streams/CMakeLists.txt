shoal_library(api_docker_streams SHELL SOURCES routes.cc DEPS api_docker_http)
