shoal_library(api_docker_services SHELL SOURCES routes.cc DEPS api_docker_http)
