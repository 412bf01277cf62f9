// The parts of requests that depend on a service's `shoal.*` labels and on the homes of its slots.
#pragma once

#include <vector>

#include "base/types/result.h"
#include "manager/control/services.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

// `before` is null for a new service. A problem that the stored service already has is no reason
// to refuse another change.
Status check_service_labels(const Store& store, const ServiceSpec& spec, const Service* before,
                            const SummarizeContainer& summarize);
// The part of that check that depends on the cluster's nodes and networks. These may have changed
// since a spec was accepted, so a rollback needs it too.
Status check_network_labels(const Store& store, const ServiceSpec& spec, const Service* before,
                            const SummarizeContainer& summarize);

// Removing a node ends the wait for its tasks on shared storage, so that needs --force. Returns an
// error if a slot waits for such a task on the node.
Status check_no_writer(const Store& store, const Node& node, const SummarizeContainer& summarize);

// Adds to the message of each current task where its slot has left data behind.
void note_left_data(const Store& store, const SummarizeContainer& summarize,
                    std::vector<TaskView>& views);

}  // namespace shoal::manager::control
