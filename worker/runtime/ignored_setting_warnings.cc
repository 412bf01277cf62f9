#include "worker/runtime/ignored_setting_warnings.h"

#include "model/settings/ignored_settings.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/host_files.h"

namespace shoal::worker {
namespace {

// Every node reports its warnings to the managers, so their size must not grow with the host.
constexpr size_t kMaxContainersInWarning = 3;

}  // namespace

void IgnoredSettingWarnings::add(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  if (is_task_spec(spec)) return;
  std::string list;
  for (const std::string& setting : settings::ignored_settings(spec, has_unified_cgroups())) {
    list += (list.empty() ? "" : ", ") + setting;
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
  source_.raise({"setting-ignored", cause, "create the container without that setting"});
}

}  // namespace shoal::worker
