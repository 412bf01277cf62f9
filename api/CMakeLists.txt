shoal_library(api_value PURE SOURCES view/value.cc DEPS base_types)
shoal_library(api_view SHELL
  SOURCES view/view.cc view/container_settings.cc view/container_view.cc view/service_view.cc
  LOCAL_NAMES kShortId id_text time_text capitalised
  DEPS model_port api_value base_codec proto_control_messages proto_containers_messages)
