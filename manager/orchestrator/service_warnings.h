// The health warnings that the leader derives from the stored state of one service. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/orchestrator/slot_homes.h"

namespace shoal::manager {

// A warning names this many slots of a service. `service ps` shows all of them.
inline constexpr size_t kMaxSlotsInWarning = 3;

std::vector<HealthWarning> service_warnings(const Store& store, const Service& service,
                                            const SlotHomes& homes,
                                            const ContainerSummary& container);

// Reports the generic resources that release 0.2.0 stored with the service, and did not reserve.
HealthWarning unreserved_warning(const Service& service, const GenericResources& ignored);

// Reports a log driver or option that release 0.2.0 stored with the service, and did not apply.
HealthWarning unapplied_log_warning(const Service& service, const std::string& setting);

// Returns the remedy for the homes that a service's tasks have left.
std::string left_data_remedy(const SlotHomes& homes, std::span<const Home> left);

// Explains why a stable slot has no running task. `reason` is why its node is unsuitable.
HealthWarning waiting_slot_warning(const Store& store, const SlotHomes& homes, const Home& home,
                                   const std::string& reason);

// Explains why `task` keeps running on its drained node.
HealthWarning waiting_drain_warning(const Store& store, const Service& service, const Task& task);

// Explains that the successor of `task` waits, because the task's node cannot stop it.
HealthWarning waiting_stop_warning(const Store& store, const Service& service,
                                   const SlotHomes& homes, const Task& task);

// Returns the steps that let the node take tasks again, or "" if it takes them now.
std::string steps_to_reopen(const Store& store, const Node& node);

// Returns the hostname if a command takes it literally and finds only this node, or else the ID.
std::string node_argument(const Store& store, const Node& node);

// Returns a warning if a task is unhealthy, and is left to recover (model/project_data.h).
std::optional<HealthWarning> recovering_task_warning(const Store& store, const Service& service);

}  // namespace shoal::manager
