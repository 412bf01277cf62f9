shoal_library(api_docker_images SHELL
  SOURCES disk_usage.cc documents.cc names.cc routes.cc transfers.cc
  DEPS api_docker_cluster api_docker_containers api_docker_http api_view base_time_text proto_images)
