// Model <-> proto/services.proto, by the rules of common_wire.h.
#pragma once

#include "base/types/result.h"
#include "model/services.h"
#include "proto/services.pb.h"

namespace shoal::manager::wire {

inline constexpr size_t kMaxContainer = 512U << 10;  // a ContainerSpec, bytes
inline constexpr size_t kMaxFileData = 1U << 20;     // model/rules/file_rules.h allows less
inline constexpr size_t kMaxFormer = 4096;           // revisions that tasks still run

services::Port to_wire(const ServicePort& port);
Result<ServicePort> from_wire(const services::Port& port);
services::TaskSpec to_wire(const TaskSpec& spec);
Result<TaskSpec> from_wire(const services::TaskSpec& spec);
services::ServiceSpec to_wire(const ServiceSpec& spec);
Result<ServiceSpec> from_wire(const services::ServiceSpec& spec);
services::File to_wire(const TaskFile& file);
Result<TaskFile> from_wire(const services::File& file);  // an empty id is one that is not drawn yet
services::FileKind to_wire(FileKind kind);
Result<FileKind> from_wire(services::FileKind kind);
services::UpdateStatus to_wire(const UpdateStatus& status);
Result<UpdateStatus> from_wire(const services::UpdateStatus& status);
services::Service to_wire(const Service& service);
Result<Service> from_wire(const services::Service& service);
services::TaskStatus to_wire(const TaskStatus& status);
Result<TaskStatus> from_wire(const services::TaskStatus& status);
// Use this instead of the field, which older releases do not set.
TaskReason reason_of(const services::TaskStatus& status);
services::Task to_wire(const Task& task);
Result<Task> from_wire(const services::Task& task);

}  // namespace shoal::manager::wire
