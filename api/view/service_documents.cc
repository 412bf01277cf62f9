#include "api/view/service_documents.h"

#include <algorithm>
#include <utility>

#include "api/view/service_view.h"
#include "api/view/spec_form.h"
#include "api/view/values.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_spec.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli {
namespace {

using settings::is_job;
using settings::put_at;

Value spec_as_sent(const services::ServiceSpec& spec) {
  Value out = restore_spec(spec);
  Value* const task = settings::member_of(&out, "TaskTemplate");
  if (has_top_level_networks(spec) && settings::member_of(task, "Networks") != nullptr) {
    settings::put_member(&out, "Networks", settings::take_member(task, "Networks"));
  }
  return out;
}

// Scripts depend on each of these differences (docs/reference/compatibility.md).
Value spec_as_released(const services::ServiceSpec& spec) {
  const containers::ContainerSpec container = readable_container(spec.task());
  Value out = settings::complete_spec_value(spec, container);
  put_at(out, "TaskTemplate.ContainerSpec.Hosts", list_value(container.names().hosts()));
  if (container.log_driver().empty()) put_at(out, "TaskTemplate.LogDriver.Name", "local");
  put_at(out, "TaskTemplate.ForceUpdate", spec.task().force());
  if (spec.mode() == services::REPLICATED_JOB) {
    put_at(out, "Mode.ReplicatedJob.MaxConcurrent", spec.most_concurrent());
  }
  if (spec.client_affinity()) put_at(out, "EndpointSpec.ClientAffinity", true);
  return out;
}

// `spec` is the document of the service's spec.
Value endpoint_document(const services::Service& service, const Value& spec,
                        const VirtualIps& vips) {
  const Value* const wanted = spec.find("EndpointSpec");
  Value out = Value::object({{"Spec", wanted == nullptr ? Value::object({}) : *wanted}});
  // The allocated ports are in the order of the spec's.
  if (const Value* const ports = wanted == nullptr ? nullptr : wanted->find("Ports")) {
    Value::Array allocated = *ports->as_array();
    for (size_t i = 0; i < allocated.size() && std::cmp_less(i, service.ports_size()); ++i) {
      const uint32_t published = service.ports(static_cast<int>(i)).published();
      if (published != 0) put_at(allocated[i], "PublishedPort", published);
    }
    out.set("Ports", std::move(allocated));
  }
  Value::Array addresses;
  for (const common::Endpoint& vip : vips) {
    for (const std::string& address : vip.addresses()) {
      addresses.push_back(Value::object({{"NetworkID", vip.network_id()}, {"Addr", address}}));
    }
  }
  if (!addresses.empty()) out.set("VirtualIPs", std::move(addresses));
  return out;
}

Value update_document(const services::UpdateStatus& update) {
  Value status = Value::object({{"State", update_state_text(update.state())},
                                {"StartedAt", to_rfc3339({update.started_at()})}});
  if (update.completed_at() != 0) status.set("CompletedAt", to_rfc3339({update.completed_at()}));
  status.set("Message", update.message());
  return status;
}

Value service_with(Value (*spec_value)(const services::ServiceSpec&),
                   const services::Service& service, const VirtualIps& vips) {
  Value spec = spec_value(service.spec());
  Value endpoint = endpoint_document(service, spec, vips);
  Value out = swarm_object(service.id(), service.spec_version(), service.created_at(),
                           service.updated_at());
  out.set("Spec", std::move(spec));
  if (service.has_previous()) out.set("PreviousSpec", spec_value(service.previous()));
  out.set("Endpoint", std::move(endpoint));
  if (service.update().state() != services::UpdateStatus::NONE) {
    out.set("UpdateStatus", update_document(service.update()));
  }
  if (is_job(service.spec())) {
    const int64_t last_run =
        service.has_schedule() ? service.schedule().last_run() : service.updated_at();
    out.set("JobStatus", Value::object({{"JobIteration", job_iteration(service.revision())},
                                        {"LastExecution", to_rfc3339({last_run})}}));
  }
  return out;
}

Value task_counts(uint32_t running, uint32_t desired, uint32_t completed) {
  return Value::object(
      {{"RunningTasks", running}, {"DesiredTasks", desired}, {"CompletedTasks", completed}});
}

}  // namespace

Value docker_service(const services::Service& service, const VirtualIps& vips) {
  return service_with(spec_as_sent, service, vips);
}

// Docker lists the ingress network first, and has no IPv6 there.
VirtualIps docker_vips(const control::ServiceState& state, const VirtualIps& others) {
  VirtualIps out;
  if (state.has_ingress_vip()) {
    common::Endpoint& vip = *out.Add();
    vip.set_network_id(state.ingress_vip().network_id());
    for (const std::string& address : state.ingress_vip().addresses()) {
      if (address.find(':') == std::string::npos) vip.add_addresses(address);
    }
  }
  out.MergeFrom(others);
  return out;
}

// For a job, DesiredTasks counts the tasks that may run at the same time.
Value docker_service_status(const control::ServiceState& state) {
  const services::ServiceSpec& spec = state.service().spec();
  const uint32_t completed = is_job(spec) ? state.completed() : 0;
  uint32_t desired = state.wanted();
  if (spec.mode() == services::GLOBAL_JOB) {
    desired -= std::min(desired, completed + state.given_up());
  }
  if (spec.most_concurrent() != 0) desired = spec.most_concurrent();
  return task_counts(state.running() + state.stopping(), desired, completed);
}

Value service_document(const control::InspectServiceResponse& response) {
  const control::ServiceState& state = response.service();
  Value out = service_with(spec_as_released, state.service(), response.vips());
  if (out.find("Endpoint")->find("VirtualIPs") == nullptr) {
    put_at(out, "Endpoint.VirtualIPs", Value::array());
  }
  out.set("ServiceStatus", task_counts(state.running(), state.wanted(), state.completed()));
  return out;
}

}  // namespace shoal::cli
