#include "manager/orchestrator/warning_board.h"

#include <algorithm>
#include <utility>

#include "manager/orchestrator/service_warnings.h"

namespace shoal::manager {
namespace {

// A warning may name such a node as the reason why a setting has no effect.
bool lacks_a_feature(const Node* node) {
  return node != nullptr && node->description.state_version <
                                std::max({kPolicyVersion, kStableSlotsVersion, kLogDriversVersion});
}

}  // namespace

void WarningBoard::load() {
  clear();
  unknown_names_.load(store_);
  older_nodes_ = static_cast<size_t>(std::ranges::count_if(store_.nodes(), lacks_a_feature));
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

void WarningBoard::note_node(const Node* before, const Node* after) {
  invalidate(Topic::kAnyNode);
  if (lacks_a_feature(before)) --older_nodes_;
  if (lacks_a_feature(after)) ++older_nodes_;
  if (lacks_a_feature(before) || lacks_a_feature(after)) invalidate(Topic::kOlderNode);
}

std::vector<HealthWarning> WarningBoard::find_standing(const Service& service,
                                                       const SlotHomes& homes,
                                                       const ContainerSummary& container) {
  const ServiceLabels labels = parse_service_labels(service.spec);
  const bool has_network_label = !first_label_for_newer_nodes(labels).empty();
  std::vector<Topic> topics;
  if (!labels.floating.empty() || homes.has_remote_home()) topics.push_back(Topic::kAnyNode);
  if (has_network_label || homes.stable() || has_log_settings(container)) {
    topics.push_back(Topic::kOlderNode);
  }
  if (has_network_label) topics.push_back(Topic::kNetwork);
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
  const bool follows_tasks =
      homes.has_remote_home() || (older_nodes_ != 0 && has_log_settings(container));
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
