#include "manager/store/reserved_names.h"

#include <algorithm>
#include <string>

#include "base/types/strings.h"
#include "model/container/project.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

// Returns whether the spec has changed.
bool add_reserved_names(ServiceSpec& spec, const ServiceSpec& removed) {
  std::vector<std::string> names = parse_service_labels(spec).reserved_names;
  const size_t before = names.size();
  const auto add = [&names](const std::string& name) {
    if (!std::ranges::contains(names, name)) names.push_back(name);
  };
  for (const NetworkUse& use : removed.task.networks) {
    if (!std::ranges::contains(spec.task.networks, use.network, &NetworkUse::network)) continue;
    std::ranges::for_each(use.aliases, add);
    std::ranges::for_each(parse_service_labels(removed).reserved_names, add);
  }
  if (names.size() == before) return false;
  // The oldest names give way, because the spec must stay valid.
  for (Labels labels = spec.labels; !names.empty(); names.erase(names.begin())) {
    labels[kReservedNamesLabel] = join(names, ",");
    if (names.size() > kMaxReservedNames || !check_labels("labels", labels)) continue;
    spec.labels = std::move(labels);
    return true;
  }
  return false;
}

}  // namespace

void reserve_names_of(const Store& store, const Service& removed, uint64_t index,
                      std::vector<Change>& changes) {
  const std::string project = project_of(removed.spec.labels);
  if (project.empty()) return;
  for (const Service* other : store.services()) {
    if (other->id == removed.id || project_of(other->spec.labels) != project) continue;
    Service after = *other;
    if (!add_reserved_names(after.spec, removed.spec)) continue;
    if (after.previous) add_reserved_names(*after.previous, removed.spec);
    if (after.earlier) add_reserved_names(*after.earlier, removed.spec);
    after.version = index;
    changes.push_back({std::move(after), false});
  }
}

}  // namespace shoal::manager
