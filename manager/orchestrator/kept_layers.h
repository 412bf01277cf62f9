// A project's task takes over the writable layer of its slot's previous container, while the
// settings and the node are the same. These rules find that container among the slot's tasks, and
// store nothing. containers/engine/layer_handover.h moves the files. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

bool keeps_layers(const Service& service);

// `tasks` are those of one slot, in any order. Returns the tasks whose containers may have the
// files for a task of `revision`, newest first. They are all on one node. Only that node knows
// which of them has started.
std::vector<const Task*> layer_holders(const Service& service, std::span<const Task* const> tasks,
                                       uint64_t revision);

// Returns true if the slot's history must keep `task`, because it is likely to have the files.
bool must_keep_layer(std::span<const Task* const> holders, const Task& task);

// Returns the task to whose node the slot's next task returns, or null. A slot leaves a node on
// which two tasks in a row have failed quickly, because the node may be the cause.
const Task* layer_to_return_to(const Service& service, std::span<const Task* const> tasks);

// Returns AssignedTask::earlier_containers.
std::vector<std::string> earlier_containers(const Store& store, const Service& service,
                                            const Task& task);

}  // namespace shoal::manager
