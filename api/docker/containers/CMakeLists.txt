shoal_library(api_docker_containers SHELL SOURCES routes.cc DEPS api_docker_http)
