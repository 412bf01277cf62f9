# The command line links the first three.
shoal_library(api_view SHELL HOT FOLDERS view DEPS model_spec proto_diagnostics)
shoal_library(api_http SHELL FOLDERS http ALONE http/request_parser.cc
  DEPS base_types Boost::headers Threads::Threads)
add_subdirectory(web)
shoal_library(api_backend SHELL FOLDERS backend grpc metrics
  DEPS api_http api_view manager_server shoal_prometheus shoal_re2 worker_runtime)
shoal_library(api_docker SHELL FOLDERS . DEPS api_backend base_http)

shoal_test(api_test FOLDERS . DEPS api_docker api_web)
