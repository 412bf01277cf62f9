#include "model/container_summary.h"

#include <algorithm>

#include "model/settings/service_labels.h"

namespace shoal::manager {

bool has_lasting_storage(const ServiceSpec& spec, const ContainerSummary& container) {
  const bool sole = spec.mode == ServiceMode::kReplicated && spec.replicas == 1;
  return container.has_writable_mount || (sole && container.has_anonymous_volume) ||
         parse_slot_labels(spec).stable;
}

bool has_lasting_storage(const Service& service, const SummarizeContainer& summarize) {
  const auto lasts = [&](const TaskSpec& task) {
    return has_lasting_storage(service.spec, summarize(task));
  };
  return lasts(service.spec.task) ||
         std::ranges::any_of(service.former, [&](const auto& item) { return lasts(item.second); });
}

}  // namespace shoal::manager
