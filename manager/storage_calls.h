// Translates the calls of control::MoveSteps to and from proto/agent_storage.proto.
#pragma once

#include <string>

#include "manager/control/move_steps.h"
#include "proto/control_cluster.pb.h"

namespace shoal::manager {

// The store must be the one from which the call was decided.
shoal::control::CallNodeRequest storage_request(const Store& store,
                                                const control::StorageCall& call);
Result<control::StorageAnswer> storage_answer(const control::StorageCall& call,
                                              const Result<std::string>& response);

}  // namespace shoal::manager
