shoal_library(api_value PURE DEPS base_template)
shoal_library(api_view SHELL
  SOURCES view/container_ports.cc
          view/view.cc view/container_settings.cc view/container_view.cc view/service_view.cc
  LOCAL_NAMES kShortId id_text time_text capitalised
  DEPS model_container model_port api_value base_codec proto_control_messages proto_containers_messages)
shoal_library(api_event_view SHELL SOURCES view/event_view.cc DEPS api_value proto_events)
shoal_library(api_finding_view SHELL SOURCES view/finding_view.cc DEPS api_value base_codec proto_finding)
shoal_library(api_stats_view SHELL SOURCES view/stats_view.cc DEPS api_view proto_container_control)
shoal_library(api_system_view SHELL SOURCES view/system_view.cc DEPS api_view proto_resources)

shoal_library(api_resources SHELL
  SOURCES backend/task_search.cc
          backend/filters.cc backend/resource_routes.cc backend/system_routes.cc backend/default_driver.cc
  DEPS api_view base_runtime base_time_text proto_resources proto_rpc shoal_re2)
shoal_library(api_image_filters SHELL SOURCES backend/image_filters.cc DEPS base_time_text proto_images)
shoal_library(api_service_routes SHELL SOURCES backend/service_routes.cc
  DEPS model_container model_rules model_wire proto_containers_messages proto_control_messages proto_rpc)
shoal_library(api_events SHELL SOURCES backend/event_filter.cc backend/event_streams.cc
  DEPS base_runtime proto_events proto_rpc)
shoal_library(api_blocking SHELL SOURCES backend/blocking_routes.cc backend/caller.cc
  DEPS base_runtime model proto_control_messages proto_diagnostics proto_rpc)
add_subdirectory(diagnose)
shoal_library(api_backend SHELL
  SOURCES backend/archive_routes.cc
          backend/backend.cc backend/lifecycle_routes.cc backend/container_routes.cc backend/cluster_router.cc
          backend/stream_routes.cc
          backend/local_router.cc backend/attachments.cc backend/pull_routes.cc backend/registry_routes.cc backend/describe_image_route.cc
          backend/container_set_routes.cc backend/detach_route.cc backend/describe_runtime.cc backend/container_control_routes.cc
          backend/image_routes.cc backend/external_routes.cc backend/external_view.cc
  LOCAL_NAMES list_endpoints inspect_network inspect_endpoint
  DEPS api_image_filters worker_image_transfers api_doctor api_why api_overview
       api_events api_resources manager_backup manager_control manager_data_key model_wire worker_local worker_runtime
       worker_worker api_service_routes model_limits proto_external worker_attach worker_name_files)
shoal_library(api_short_mounts SHELL SOURCES backend/short_mounts.cc DEPS model_mount_text)
shoal_library(api_grpc SHELL SOURCES grpc/local_server.cc backend/deferred_releases.cc
  DEPS proto_deferred_release api_backend base_listener base_plain_calls proto_rpc_service)
shoal_test(api_resources_test SOURCES backend/filters_test.cc backend/resource_routes_test.cc
  backend/default_driver_test.cc DEPS api_resources)
shoal_test(api_image_filters_test SOURCES backend/image_filters_test.cc DEPS api_image_filters)
shoal_test(api_service_routes_test SOURCES backend/service_routes_test.cc DEPS api_service_routes)
shoal_test(api_events_test
  SOURCES backend/event_streams_test.cc ../base/tar/tar_test.cc ../manager/cluster_events_test.cc
  DEPS api_events base_tar manager_manager)
shoal_test(api_router_test SOURCES backend/cluster_router_test.cc DEPS api_backend)
add_subdirectory(docker)
add_subdirectory(http)
add_subdirectory(libnetwork)
add_subdirectory(metrics)
add_subdirectory(web)
