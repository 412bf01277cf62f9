// Turns the task template of a service into the spec of one task's container. A worker runs the
// result. The leader validates the result for a sample task before it accepts the service.
#pragma once

#include <string>

#include "base/template/value.h"
#include "base/types/result.h"
#include "model/container_summary.h"
#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal {

// The values that templates such as {{.Task.Slot}} refer to.
struct TaskContext {
  const manager::Task& task;
  const std::string& service_name;
  const manager::Labels& service_labels;
  const NodeId& node;
  const std::string& hostname;
  const std::string& os;
  const std::string& architecture;  // as the kernel names it: "x86_64"
};

// Returns the same fields as in swarmkit's template context. `name` is that of the task.
gotemplate::Value template_data(const TaskContext& context, const std::string& name);

// Returns the container without networks. Returns kInvalidArgument for an invalid template.
Result<containers::ContainerSpec> expand_task_spec(const manager::TaskSpec& task,
                                                   const TaskContext& context);

// 0.2.0 kept a service's log driver and most options only in the form that Docker's clients read.
// Returns a phrase for such a setting, as in "log driver syslog", or an empty string.
std::string unapplied_log_setting(const manager::ServiceSpec& spec);

// Returns the path of a bind, or of a local volume that binds a directory. Otherwise it returns "".
std::string bound_host_path(const containers::Mount& mount);

// Returns an empty summary for a container that cannot be parsed.
manager::ContainerSummary summarize_container(const manager::TaskSpec& task);

// Returns kInvalidArgument if every node would reject the tasks of `spec`. Raft's apply must not
// call this function, because older versions have committed specs that fail the check.
Status check_tasks_can_run(const manager::ServiceSpec& spec);

// Returns the serialized container spec with `hostname`, unless it has its own or uses the host's.
// The node does not create the sources of the binds at `existing_paths` if they are missing. It
// rejects the task unless the binds at `shared_paths` lie on a network file system.
std::string with_slot_settings(const std::string& container, const std::string& hostname,
                               const std::vector<std::string>& existing_paths,
                               const std::vector<std::string>& shared_paths = {});

// Takes two serialized container specs. Returns the earlier one with the writable volumes and binds
// of the current one, as model/data_ties.h describes.
std::string with_data_of(const std::string& earlier, const std::string& current);

}  // namespace shoal
