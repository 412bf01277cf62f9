#include "containers/table/ignored_setting_warnings.h"

#include "containers/host/host_files.h"
#include "containers/table/container.h"
#include "containers/table/container_policy.h"
#include "model/settings/ignored_settings.h"
#include "model/spec/log_config.h"

namespace shoal::worker {
namespace {

// Every node reports its warnings to the managers, so their size must not grow with the host.
constexpr size_t kMaxContainersInWarning = 3;

}  // namespace

void IgnoredSettingWarnings::add(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  const bool ended = container.status().state() == containers::ContainerStatus::EXITED;
  if (ended && is_task_spec(spec)) return;
  std::string list;
  if (!container.has_log_drivers() && !is_ignored_log_driver(spec.log_driver())) {
    list = log_setting_since_0_3(spec.log_driver(), log_options_of(spec));
    if (!list.empty()) list += " (created by 0.2.0)";
  }
  // The creation of a newer container has warned of its image's label.
  if (const std::string label = ignored_policy_label(container);
      !label.empty() && !container.has_log_drivers()) {
    list += (list.empty() ? "label " : ", label ") + label + " (created by 0.2.0)";
  } else if (const std::string mistake = stored_mistake(spec); !mistake.empty()) {
    list += (list.empty() ? "" : ", ") + mistake;
  }
  // The leader warns of the other settings of a task.
  for (const std::string& setting : settings::ignored_settings(spec, has_unified_cgroups())) {
    if (!is_task_spec(spec)) list += (list.empty() ? "" : ", ") + setting;
  }
  if (list.empty()) return;
  causes_[container.id()] = list + " of container \"" + spec.name() + "\"";
  report();
}

void IgnoredSettingWarnings::remove(const std::string& id) {
  if (causes_.erase(id) != 0) report();
}

void IgnoredSettingWarnings::report() {
  if (causes_.empty()) return source_.clear();
  std::string cause = "Shoal does not apply ";
  size_t listed = 0;
  for (const auto& [id, text] : causes_) {
    if (listed == kMaxContainersInWarning) {
      cause += "; and settings of " + std::to_string(causes_.size() - listed) + " more";
      break;
    }
    cause += (listed++ == 0 ? "" : "; ") + text;
  }
  source_.raise({Code::kSettingIgnored, cause,
                 "create the container without that setting; if 0.2.0 created it, create it again "
                 "with the same settings"});
}

}  // namespace shoal::worker
