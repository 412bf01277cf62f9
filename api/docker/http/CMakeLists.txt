shoal_library(api_docker_http SHELL DEPS api_value proto_resources proto_rpc)
