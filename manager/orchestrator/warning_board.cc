#include "manager/orchestrator/warning_board.h"

#include <utility>

#include "manager/orchestrator/service_warnings.h"

namespace shoal::manager {

void WarningBoard::load() {
  clear();
  unknown_names_.load(store_);
}

void WarningBoard::clear() {
  unknown_names_ = {};
  watchers_ = {};
  standing_.clear();
  shown_.clear();
  ++version_;
}

void WarningBoard::invalidate(Topic topic) {
  for (const ServiceId& service : watchers_.of(topic)) {
    standing_.erase(service);
    agenda_.wake(service);
  }
}

void WarningBoard::applied(const std::vector<Change>& changes) {
  if (unknown_names_.applied(store_, changes)) ++version_;
  for (const Change& change : changes) {
    if (std::holds_alternative<Network>(change.object)) return invalidate(Topic::kNetwork);
  }
}

std::vector<HealthWarning> WarningBoard::find_standing(const Service& service,
                                                       const SlotHomes& homes,
                                                       const ContainerSummary& container) {
  const ServiceLabels labels = parse_service_labels(service.spec);
  std::vector<Topic> topics;
  if (!labels.floating.empty() || homes.has_remote_home()) topics.push_back(Topic::kAnyNode);
  if (!labels.floating.empty() || !labels.policy.empty()) topics.push_back(Topic::kNetwork);
  watchers_.set(service.id, std::move(topics));

  std::vector<HealthWarning> out = service_warnings(store_, service, homes, container);
  if (const GenericResources ignored = unreserved_(service.spec.docker_form); !ignored.empty()) {
    out.push_back(unreserved_warning(service, ignored));
  }
  if (const std::string setting = unapplied_log_(service.spec); !setting.empty()) {
    out.push_back(unapplied_log_warning(service, setting));
  }
  return out;
}

void WarningBoard::update(const Service& service, const SlotHomes& homes,
                          const ContainerSummary& container, std::vector<HealthWarning> passing) {
  const auto [standing, fresh] = standing_.try_emplace(service.id);
  const bool follows_tasks = homes.has_remote_home();
  if (fresh || follows_tasks) standing->second = find_standing(service, homes, container);
  passing.insert(passing.begin(), standing->second.begin(), standing->second.end());
  if (auto warning = recovering_task_warning(store_, service))
    passing.push_back(*std::move(warning));
  if (follows_tasks) standing_.erase(standing);

  std::vector<HealthWarning>& shown = shown_[service.id];
  if (shown != passing) ++version_;
  shown = std::move(passing);
  if (shown.empty()) shown_.erase(service.id);
}

void WarningBoard::remove(const ServiceId& service) {
  watchers_.set(service, {});
  standing_.erase(service);
  version_ += shown_.erase(service);
}

std::vector<HealthWarning> WarningBoard::all() const {
  std::vector<HealthWarning> out = unknown_names_.warnings();
  for (const auto& [id, own] : shown_) out.insert(out.end(), own.begin(), own.end());
  return out;
}

}  // namespace shoal::manager
