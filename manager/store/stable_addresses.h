// The leader decides here whether a service's tasks pass their addresses on. The decision travels
// in the commands, so apply() never reads a label.
#pragma once

#include "manager/store/store.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

inline bool has_stable_addresses(const Store& store, const ServiceId& id) {
  const Service* service = store.service(id);
  return service != nullptr && parse_slot_labels(service->spec).stable;
}

// Fills in ReportTasks::keep_addresses.
inline void keep_stable_addresses(const Store& store, ReportTasks& command) {
  for (const TaskReport& report : command.reports) {
    if (report.status.state <= TaskState::kRunning) continue;
    const Task* task = store.task(report.id);
    if (task != nullptr && has_stable_addresses(store, task->service_id)) {
      command.keep_addresses.push_back(report.id);
    }
  }
}

}  // namespace shoal::manager
