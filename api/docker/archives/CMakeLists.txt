shoal_library(api_docker_archives SHELL SOURCES routes.cc DEPS api_docker_http)
