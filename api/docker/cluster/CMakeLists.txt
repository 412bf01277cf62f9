shoal_library(api_docker_cluster SHELL
  SOURCES common.cc documents.cc network_routes.cc network_view.cc node_routes.cc on_manager.cc routes.cc
          secret_routes.cc swarm_input.cc swarm_routes.cc volume_routes.cc
  DEPS api_docker_containers api_docker_http api_view base_runtime)
shoal_test(api_docker_cluster_test SOURCES swarm_input_test.cc DEPS api_docker_cluster)
