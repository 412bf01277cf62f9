#include "containers/table/apply_defaults.h"

#include <algorithm>

#include "containers/table/container.h"
#include "model/spec/runtime.h"

namespace shoal::worker {

void apply_defaults(const ContainerDefaults& defaults, containers::ContainerSpec& spec) {
  for (const auto& [name, limit] : defaults.ulimits) {
    if (std::ranges::count(spec.ulimits(), name, &containers::Ulimit::name) != 0) continue;
    containers::Ulimit& added = *spec.add_ulimits();
    added.set_name(name);
    added.set_soft(limit.soft);
    added.set_hard(limit.hard);
  }
  if (runtime_of(spec).empty()) set_runtime(defaults.runtime, spec);
  constexpr char kNoNewPrivileges[] = "no-new-privileges";
  const auto decides = [&](const std::string& text) { return text.starts_with(kNoNewPrivileges); };
  if (defaults.no_new_privileges && std::ranges::none_of(spec.security_options(), decides)) {
    spec.add_security_options(kNoNewPrivileges);
  }
  // A task without a timeout has a service whose grace period is 10 seconds.
  if (defaults.stop_timeout && !spec.has_stop_timeout() && !is_task_spec(spec)) {
    spec.set_stop_timeout(*defaults.stop_timeout);
  }
}

}  // namespace shoal::worker
