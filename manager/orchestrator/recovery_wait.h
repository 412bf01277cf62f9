// A restored or forced cluster does not know which tasks its nodes run. A service whose slots would
// wait for a failed node therefore starts no task until every node has reported, and none still
// runs a task of it that the managers do not know (Node::recovery).
//
// Every node counts, because the lost changes may include constraints and availabilities. The wait
// follows from the store alone, so it survives elections, and time does not end it. The operator
// ends it by removing the silent nodes, or with the label shoal.release. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager {

// With this entry in shoal.release, a service no longer waits for nodes that cannot report. Each
// recovery has another one, so a label that stays releases nothing later.
std::string recovery_token(const Store& store);
bool has_recovery_token(const Store& store, const Service& service);

// Returns true for a replicated service whose slots wait for their nodes (SlotHomes::waits()).
bool has_waiting_slots(const Store& store, const Service& service,
                       const SummarizeContainer& summarize);

// Returns why a service with waiting slots must start no task now, or nothing.
std::optional<HealthWarning> recovery_warning(const Store& store, const Service& service);

// Reports name the addresses that the lost changes gave out, so no task is placed before they have
// arrived. Unlike the wait of a service, this one ends with time.
inline constexpr Duration kMaxReportWait = std::chrono::seconds(10);
// Returns true while that wait lasts for a node that is up.
bool awaits_reports(const Store& store, WallTime now);

// RecoveryWaits keeps the result of recovery_warning() for all services.
class RecoveryWaits {
 public:
  RecoveryWaits(const Store& store, SummarizeContainer summarize)
      : store_(store), summarize_(std::move(summarize)) {}

  void load();
  // Returns the existing services whose warning has changed.
  std::vector<ServiceId> applied(const std::vector<Change>& changes);
  // Returns null if the service may start tasks.
  const HealthWarning* of(const ServiceId& service) const;

 private:
  // Returns true if the service's warning has changed.
  bool review(const Service& service);

  const Store& store_;
  const SummarizeContainer summarize_;
  std::map<ServiceId, HealthWarning> warnings_;
};

}  // namespace shoal::manager
