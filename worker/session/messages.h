// What a leader tells a worker: the plain values of manager/dispatcher, under the worker's roof.
#pragma once

#include "model/session_messages.h"

namespace shoal::worker {

using manager::AssignedTask;
using manager::Assignments;
using manager::BackendEdit;
using manager::ClusterInfo;
using manager::EndpointIdentity;
using manager::ReadLogs;
using manager::Registered;
using manager::ServiceId;
using manager::ServiceView;
using manager::TaskId;

}  // namespace shoal::worker
