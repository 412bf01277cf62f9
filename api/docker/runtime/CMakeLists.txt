shoal_library(api_docker_runtime SHELL SOURCES routes.cc DEPS api_docker_http)
