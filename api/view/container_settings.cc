#include "api/view/container_settings.h"

#include "model/settings/container_json.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

Value task_settings(const containers::ContainerSpec& spec, std::string_view key) {
  Value all;
  settings::container_table().write(settings::Form::kService, spec, all);
  return *all.find("TaskTemplate")->find(key);
}

}  // namespace

Value task_container_spec(const std::string& image, const containers::ContainerSpec& spec) {
  const int64_t stop_seconds = spec.has_stop_timeout() ? spec.stop_timeout() : 10;
  return reshaped(task_settings(spec, "ContainerSpec"),
                  {{"Image", image},
                   {"Command", list_value(spec.entrypoint())},
                   {"StopGracePeriod", stop_seconds * 1'000'000'000},
                   {"Healthcheck", settings::health_value(spec.health())},
                   {"Hosts", list_value(spec.names().hosts())}});
}

Value task_log_driver(const containers::ContainerSpec& spec) {
  return reshaped(task_settings(spec, "LogDriver"), {{"Name", "local"}});
}

}  // namespace shoal::cli
