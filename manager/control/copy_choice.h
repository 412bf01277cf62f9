// Decides on which copy of its data a slot starts: the one that its record names, none after a
// release, or one that the operator has chosen. The node enforces it (model/copy_orders.h). Pure.
#pragma once

#include <string>
#include <vector>

#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/copy_orders.h"

namespace shoal::manager::control {

// The arguments of `shoal service use-copy`.
struct CopyChoice {
  std::string node;  // its hostname or ID
  uint32_t slot = 1;
  std::vector<std::string> copies{};  // They were set aside there, and are to come back.
};

// Checks the choice, and changes the constraints of `next` that name another node. Returns
// warnings.
Result<std::vector<std::string>> prepare_copy_choice(const Store& store, const Service& before,
                                                     const CopyChoice& choice,
                                                     const SummarizeContainer& summarize,
                                                     ServiceSpec& next);
// Adds the slot's record to the UpdateService with that spec, and the services that follow it
// because they have no other data.
Status record_copy_choice(const Store& store, const CopyChoice& choice,
                          const SummarizeContainer& summarize, Command& command);

// Moves the pin of a sole replica to the node that the label shoal.data-nodes now names.
void repin_declared(const Store& store, const Service& before, bool repeats_label,
                    ServiceSpec& next);
// Lets the declared home of `record` override the marks that its node has by now. The copy that the
// slot leaves becomes outdated.
void set_chosen(const Store& store, const ServiceSpec& spec, WallTime now, SlotRecord& record);

// Returns what the task expects of its storage, or nothing if it has already started.
std::vector<CopyOrder> orders_for_task(const Store& store, const Service& service, const Task& task,
                                       const SummarizeContainer& summarize);

}  // namespace shoal::manager::control
