shoal_library(api_docker_cluster SHELL SOURCES routes.cc DEPS api_docker_http)
