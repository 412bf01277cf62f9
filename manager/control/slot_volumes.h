// The requests that read or change where the slots' data is: the label shoal.data-nodes, a node's
// prune, and the removal of a volume. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/session_messages.h"

namespace shoal::manager::control {

// Adds slot records to a CreateService or UpdateService that sets or changes shoal.data-nodes. A
// rollback adds none, because the previous spec's label is older than the records. With
// `repeats_label`, the operator has set the label by name, and it acts even with the same value.
Status declare_data_nodes(const Store& store, const SummarizeContainer& summarize, Command& command,
                          bool repeats_label = false);

// Maps each local volume that an existing service needs on the node to that service's name.
std::map<std::string, std::string> needed_volumes(const Store& store, const Node& node,
                                                  const SummarizeContainer& summarize);

// Returns a service that mounts the volume on any node, or null.
const Service* service_mounting(const Store& store, const std::string& volume,
                                const SummarizeContainer& summarize);

// Returns the node on which a slot last used each of these volumes. Released homes do not count.
std::map<std::string, NodeId> locate_volumes(const Store& store,
                                             const std::set<std::string>& volumes);

// Returns the records of a Compose project's services, including removed ones. If they do not all
// fit into one answer, those of the highest slots are left out.
std::vector<const SlotRecord*> project_records(const Store& store, const std::string& project);

// A slot outlasts its service. Names the anonymous volumes that a new service takes over.
std::vector<std::string> inherited_volume_warnings(const Store& store, const Service& service,
                                                   const SummarizeContainer& summarize);

// Returns whether the anonymous volumes of the service's tasks belong to their slot by now.
bool slots_keep_volumes(const Store& store, const Service& service);

// Sets the hostname of the task's slot, its anonymous volumes, and the paths at which the slot has
// data on the task's node.
void add_slot_settings(const Store& store, const Service& service, AssignedTask& assigned);

// Returns the records that change because the node has removed these volumes, as many as one
// command can carry. A home ends with its last volume.
RecordSlots forget_volumes(const Store& store, const NodeId& node,
                           const std::set<std::string>& removed);

}  // namespace shoal::manager::control
