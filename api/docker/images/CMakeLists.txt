shoal_library(api_docker_images SHELL SOURCES routes.cc DEPS api_docker_http)
