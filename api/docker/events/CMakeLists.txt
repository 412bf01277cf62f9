shoal_library(api_docker_events SHELL SOURCES routes.cc DEPS api_docker_http api_event_view)
