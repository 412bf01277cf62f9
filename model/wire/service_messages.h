// What sessions say of services and tasks <-> proto/dispatch.proto, for both ends of them, by the
// rules of model/wire/common_wire.h.
#pragma once

#include "base/types/result.h"
#include "model/assignment_parts.h"
#include "model/session_messages.h"
#include "proto/dispatch.pb.h"

namespace shoal::manager::wire {

inline constexpr size_t kMaxBackends = 1U << 16;  // of one service

dispatch::AssignedTask to_wire(const AssignedTask& task);
Result<AssignedTask> from_wire(const dispatch::AssignedTask& task);
dispatch::ServiceView to_wire(const ServiceView& service);
Result<ServiceView> from_wire(const dispatch::ServiceView& service);
dispatch::BackendEdit to_wire(const BackendEdit& edit);
Result<BackendEdit> from_wire(const dispatch::BackendEdit& edit);
dispatch::Identity to_wire(const EndpointIdentity& identity);
Result<EndpointIdentity> from_wire(const dispatch::Identity& identity);
dispatch::TaskReports to_wire(const std::vector<TaskReport>& reports);
Result<std::vector<TaskReport>> from_wire(const dispatch::TaskReports& reports);
// It shortens a list or a text that exceeds the limits of from_wire().
dispatch::NetworkProgress to_wire(const NetworkProgress& progress);
Result<NetworkProgress> from_wire(const dispatch::NetworkProgress& progress);
services::LogPosition to_wire(const LogPosition& position);
Result<LogPosition> from_wire(const services::LogPosition& position);
dispatch::ReadLogs to_wire(const ReadLogs& read);
Result<ReadLogs> from_wire(const dispatch::ReadLogs& read);
// It omits the members of a task that only the leader has.
dispatch::Assignments assignments_to_wire(const Assignments& message);
// Equal messages yield equal parts.
PartPtr to_part(const dispatch::ManagerMessage& message);

}  // namespace shoal::manager::wire
