shoal_library(api_docker_system SHELL SOURCES routes.cc DEPS api_docker_http)
