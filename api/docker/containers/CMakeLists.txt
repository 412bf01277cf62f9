shoal_library(api_docker_containers SHELL
  SOURCES create_input.cc documents.cc lookup.cc network_input.cc routes.cc settings_documents.cc spec_input.cc
  DEPS api_docker_http api_short_mounts api_view base_option_text)
shoal_test(api_docker_containers_test SOURCES create_input_test.cc DEPS api_docker_containers)
