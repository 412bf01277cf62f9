shoal_library(api_docker_services SHELL
  SOURCES logs.cc network_directory.cc routes.cc service_reads.cc service_writes.cc spec_form.cc
          spec_merge.cc spec_reader.cc spec_schema.cc task_reads.cc
  DEPS api_docker_cluster api_docker_containers api_docker_http api_view)
shoal_test(api_docker_services_test SOURCES spec_test.cc ../../backend/task_search_test.cc
  DEPS api_docker_services api_resources)
