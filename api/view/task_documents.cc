#include "api/view/task_documents.h"

#include "api/view/network_view.h"
#include "api/view/service_documents.h"
#include "api/view/service_view.h"
#include "api/view/spec_form.h"
#include "api/view/values.h"
#include "model/released_sentences.h"
#include "model/settings/generic_resource_codec.h"
#include "model/settings/service_ports.h"
#include "model/settings/spec_schema.h"
#include "model/spec/host_ports.h"
#include "model/task_conditions.h"
#include "model/wire/service_wire.h"

namespace shoal::cli {
namespace {

using manager::TaskState;

// The managers keep such a task as rejected, because it has never used its volumes. Swarm calls it
// failed.
bool failed_to_start(const services::TaskStatus& status) {
  return static_cast<TaskState>(status.state()) == TaskState::kRejected &&
         !status.container().empty();
}

// Swarm's message names the last step that the task took, also after a failure.
std::string last_step(const services::TaskStatus& status) {
  switch (static_cast<TaskState>(status.state())) {
    case TaskState::kPending:
      return "pending task scheduling";
    case TaskState::kAssigned:
      return "scheduler assigned task to node";
    case TaskState::kReady:
      return "prepared";
    case TaskState::kRunning:
      return "started";
    case TaskState::kComplete:
      return "finished";
    case TaskState::kFailed:
      return status.running_at() != 0 ? "started" : "starting";
    case TaskState::kRejected:
      return failed_to_start(status) ? "starting" : "preparing";
    default:
      return state_name(status.state());
  }
}

// Tools read the exit code from Swarm's words. The node's explanation follows them.
std::string task_error(const services::TaskStatus& status) {
  if (failed_to_start(status)) return "starting container failed: " + status.message();
  if (status.state() <= kTaskShutdown || status.exit_code() <= 0) return status.message();
  return "task: non-zero exit (" + std::to_string(status.exit_code()) +
         "): " + manager::without_exit_code(status.message(), status.exit_code());
}

Value port_status(const control::ListedTask& listed, const containers::ContainerStatus* local) {
  Value::Array ports;
  if (local != nullptr) {
    for (const manager::ServicePort& port : host_ports_of(*local)) {
      ports.push_back(settings::service_port_value(manager::wire::to_wire(port)));
    }
  }
  if (ports.empty() && listed.task().status().state() == kTaskRunning) {
    for (const auto& port : listed.ports()) ports.push_back(settings::service_port_value(port));
  }
  return ports.empty() ? Value::object({}) : Value::object({{"Ports", ports}});
}

Value task_status(const control::ListedTask& listed, const containers::ContainerStatus* local) {
  const services::TaskStatus& status = listed.task().status();
  const uint32_t state = status.state();
  // A running task has a message only if something is wrong, and `service ps` shows only Err.
  const bool is_error = !status.message().empty() &&
                        (state == kTaskPending || state == kTaskRunning || state > kTaskShutdown);
  const bool explained = !is_error && !status.message().empty();
  Value out = Value::object({{"Timestamp", to_rfc3339({status.at()})},
                             {"State", failed_to_start(status) ? "failed" : state_name(state)},
                             {"Message", explained ? status.message() : last_step(status)}});
  if (is_error) out.set("Err", task_error(status));
  if (static_cast<TaskState>(state) >= TaskState::kStarting) {
    const int64_t pid = local == nullptr ? int64_t{status.pid()} : int64_t{local->pid()};
    const bool exited = status.exit_code() != manager::kStoppingExitCode;
    out.set("ContainerStatus", Value::object({{"ContainerID", status.container()},
                                              {"PID", pid},
                                              {"ExitCode", exited ? status.exit_code() : 0}}));
  }
  out.set("PortStatus", port_status(listed, local));
  return out;
}

Value task_attachment(const common::Endpoint& endpoint, const common::Network* network) {
  // Docker's ingress network has no IPv6. Traefik would use the last address, and Prometheus
  // would scrape each task twice.
  const bool only_ipv4 = network != nullptr && network->spec().ingress();
  Value addresses = Value::array();
  for (const std::string& address : endpoint.addresses()) {
    if (!only_ipv4 || address.find(':') == std::string::npos) addresses.push(address);
  }
  Value attachment;
  attachment.set("Network", network == nullptr ? Value::object({{"ID", endpoint.network_id()}})
                                               : swarm_network_document(*network));
  attachment.set("Addresses", std::move(addresses));
  return attachment;
}

}  // namespace

Value docker_task(const control::ListedTask& listed, TaskDetails details) {
  const services::Task& task = listed.task();
  Value out = swarm_object(task.id(), task.version(), task.created_at(), task.status().at());
  out.set("Labels", Value::object({}));
  out.set("Spec", std::move(details.spec));
  out.set("ServiceID", task.service_id());
  // Docker numbers the slots of a job from 0.
  const uint32_t slot = details.is_job && task.slot() != 0 ? task.slot() - 1 : task.slot();
  if (slot != 0) out.set("Slot", slot);
  if (!task.node_id().empty()) out.set("NodeID", task.node_id());
  out.set("Status", task_status(listed, details.container));
  out.set("DesiredState", docker_desired_state(task, details.is_job));
  Value::Array attachments;
  for (const common::Endpoint& endpoint : listed.endpoints()) {
    attachments.push_back(task_attachment(endpoint, details.networks[attachments.size()]));
  }
  for (const common::Network* network : details.networks_without_address) {
    attachments.push_back(Value::object({{"Network", swarm_network_document(*network)}}));
  }
  if (!attachments.empty()) out.set("NetworksAttachments", std::move(attachments));
  if (!task.generic_resources().empty()) {
    out.set("GenericResources", settings::generic_resources_value(task.generic_resources()));
  }
  if (details.is_job) out.set("JobIteration", job_iteration(task.revision()));
  out.set("Volumes", Value());
  return out;
}

Value docker_task_spec(const services::Service* service, const control::ListedTask& listed) {
  const services::TaskSpec* const stored =
      service == nullptr ? nullptr : task_spec_of(*service, listed.task().revision());
  if (stored == nullptr) {
    return Value::object(
        {{"ContainerSpec", Value::object({{"Image", listed.image()}})}, {"ForceUpdate", 0}});
  }
  const services::ServiceSpec& current = service->spec();
  services::ServiceSpec spec;
  *spec.mutable_task() = *stored;
  spec.set_docker_form(current.docker_form());
  // The offset is known only for the current revision.
  if (stored == &current.task()) spec.set_force_offset(current.force_offset());
  Value restored = restore_spec(spec);
  Value out = settings::take_member(&restored, "TaskTemplate");
  settings::take_member(&out, "Runtime");
  return out;
}

std::string docker_desired_state(const services::Task& task, bool is_job) {
  const uint32_t state = task.status().state();
  if (task.desired() > kTaskRunning) return state_name(task.desired());
  const bool started = task.desired() == kTaskRunning;
  if (is_job && started && state <= kTaskComplete) return state_name(kTaskComplete);
  return state_name(state <= kTaskRunning ? task.desired() : kTaskShutdown);
}

const services::TaskSpec* task_spec_of(const services::Service& service, uint64_t revision) {
  if (revision == service.revision()) return &service.spec().task();
  for (const services::Service::Former& former : service.former()) {
    if (former.revision() == revision) return &former.task();
  }
  return nullptr;
}

}  // namespace shoal::cli
