// Lists and inspects tasks.
#include <strings.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/docker/services/handlers.h"
#include "api/docker/services/network_directory.h"
#include "api/view/network_view.h"
#include "api/view/service_view.h"
#include "api/view/spec_form.h"
#include "base/types/error_reason.h"
#include "model/settings/spec_schema.h"

namespace shoal::api::docker::swarm_services {
namespace {

// Swarm's numbers for the states of a task.
constexpr uint32_t kPending = 64;
constexpr uint32_t kRunning = 512;
constexpr uint32_t kComplete = 576;
constexpr uint32_t kShutdown = 640;
constexpr uint32_t kOrphaned = 832;

// Docker wants a job's task to complete, and any other task that has ended to be shut down.
std::string desired_state(const services::Task& task, bool job) {
  const uint32_t state = task.status().state();
  if (task.desired() > kRunning) return cli::state_name(task.desired());
  if (job && state <= kComplete) return cli::state_name(kComplete);
  return cli::state_name(state <= kRunning ? task.desired() : kShutdown);
}

Result<std::set<std::string>> parse_desired_states(const std::vector<std::string>& values) {
  std::set<std::string> out;
  for (const std::string& value : values) {
    // The numbers of all states are multiples of 32.
    uint32_t state = 0;
    while (state <= kOrphaned && strcasecmp(value.c_str(), cli::state_name(state).c_str()) != 0) {
      state += 32;
    }
    if (state > kOrphaned) {
      return invalid_argument("invalid filter \"desired-state=" + value.substr(0, 64) +
                              "\": expected a task state such as running or shutdown");
    }
    out.insert(cli::state_name(state));
  }
  return out;
}

// The managers know neither process IDs nor the host ports that a node allocated. This node adds
// them for its own tasks, unless its container runtime does not answer.
class LocalContainers {
 public:
  explicit LocalContainers(Exchange& exchange) : exchange_(exchange) {}

  // Traefik lists the few tasks of each service in turn, so all containers are listed only when a
  // list turns out to be long.
  const containers::ContainerStatus* find(const std::string& id) {
    constexpr size_t kMaxInspections = 8;
    if (++lookups_ <= kMaxInspections) {
      containers::InspectRequest request;
      request.set_container(id);
      auto found = exchange_.call(rpc::kInspectContainer, std::move(request), deadline_);
      if (found) add(*found->mutable_container());
    } else if (lookups_ == kMaxInspections + 1) {
      if (auto list = exchange_.call(rpc::kListContainers, {}, deadline_)) {
        for (containers::Container& container : *list->mutable_containers()) add(container);
      }
    }
    const auto found = known_.find(id);
    return found == known_.end() ? nullptr : &found->second;
  }

 private:
  void add(containers::Container& container) {
    known_[container.id()] = std::move(*container.mutable_status());
  }

  Exchange& exchange_;
  const rpc::Deadline deadline_ = std::chrono::system_clock::now() + std::chrono::seconds(2);
  size_t lookups_ = 0;
  std::map<std::string, containers::ContainerStatus> known_;
};

// Builds the documents of the tasks in one list. It translates each revision of a service once.
class TaskDocuments {
 public:
  TaskDocuments(Exchange& exchange, const control::ListTasksResponse& list)
      : containers_(exchange), networks_(exchange) {
    for (const services::Service& service : list.services()) services_[service.id()] = &service;
  }

  const services::Service* service_of(const services::Task& task) const {
    const auto found = services_.find(task.service_id());
    return found == services_.end() ? nullptr : found->second;
  }

  bool is_job_task(const services::Task& task) const {
    const services::Service* const service = service_of(task);
    return service != nullptr && is_job(service->spec());
  }

  Result<Value> document(const control::ListedTask& listed) {
    const services::Task& task = listed.task();
    const bool job = is_job_task(task);
    Value out = Value::object({{"ID", task.id()},
                               {"Version", Value::object({{"Index", task.version()}})},
                               {"CreatedAt", to_rfc3339({task.created_at()})},
                               {"UpdatedAt", to_rfc3339({task.status().at()})},
                               {"Labels", Value::object({})}});
    out.set("Spec", *SHOAL_TRY(spec_of(listed)));
    out.set("ServiceID", task.service_id());
    // Docker numbers the slots of a job from 0.
    const uint32_t slot = job && task.slot() != 0 ? task.slot() - 1 : task.slot();
    if (slot != 0) out.set("Slot", slot);
    if (!task.node_id().empty()) out.set("NodeID", task.node_id());
    out.set("Status", status_of(listed));
    out.set("DesiredState", desired_state(task, job));
    if (!listed.endpoints().empty()) {
      Value attachments = SHOAL_TRY(attachments_of(listed));
      out.set("NetworksAttachments", std::move(attachments));
    }
    if (job) out.set("JobIteration", job_iteration(task.revision()));
    out.set("Volumes", Value());
    return out;
  }

 private:
  Result<const Value*> spec_of(const control::ListedTask& listed) {
    const services::Task& task = listed.task();
    const auto [entry, is_new] = specs_.try_emplace({task.service_id(), task.revision()});
    Value& out = entry->second;
    if (!is_new) return &out;
    const services::Service* const service = service_of(task);
    const services::TaskSpec* const stored =
        service == nullptr ? nullptr : task_spec_of(*service, task.revision());
    if (stored == nullptr) {
      out = Value::object(
          {{"ContainerSpec", Value::object({{"Image", listed.image()}})}, {"ForceUpdate", 0}});
      return &out;
    }
    const services::ServiceSpec& current = service->spec();
    services::ServiceSpec spec;
    *spec.mutable_task() = *stored;
    spec.set_docker_form(current.docker_form());
    // The offset is known only for the current revision.
    if (stored == &current.task()) spec.set_force_offset(current.force_offset());
    Value restored = restore_spec(spec);
    out = take_member(&restored, "TaskTemplate");
    take_member(&out, "Runtime");
    SHOAL_TRY(networks_.show_targets(member_of(&out, "Networks")));
    return &out;
  }

  Value status_of(const control::ListedTask& listed) {
    const services::TaskStatus& status = listed.task().status();
    const uint32_t state = status.state();
    // A running task has a message only if something is wrong, and `service ps` shows only Err.
    const bool is_error =
        !status.message().empty() && (state == kPending || state == kRunning || state > kShutdown);
    std::string message = is_error ? "" : status.message();
    if (message.empty()) {
      message = state == kRunning    ? "started"
                : state == kComplete ? "finished"
                                     : cli::state_name(state);
    }
    Value out = Value::object({{"Timestamp", to_rfc3339({status.at()})},
                               {"State", cli::state_name(state)},
                               {"Message", std::move(message)}});
    if (is_error) out.set("Err", status.message());
    const containers::ContainerStatus* const local =
        state == kRunning ? containers_.find(status.container()) : nullptr;
    if (!status.container().empty()) {
      out.set("ContainerStatus", Value::object({{"ContainerID", status.container()},
                                                {"PID", local == nullptr ? 0 : local->pid()},
                                                {"ExitCode", status.exit_code()}}));
    }
    std::vector<services::Port> published;
    if (local != nullptr) published = cli::host_ports_of(*local);
    if (published.empty()) published.assign(listed.ports().begin(), listed.ports().end());
    Value::Array ports;
    for (const services::Port& port : published) ports.push_back(cli::service_port_value(port));
    out.set("PortStatus", ports.empty() ? Value::object({}) : Value::object({{"Ports", ports}}));
    return out;
  }

  Result<Value> attachments_of(const control::ListedTask& listed) {
    Value out = Value::array();
    for (const common::Endpoint& endpoint : listed.endpoints()) {
      const common::Network* const network = SHOAL_TRY(networks_.find(endpoint.network_id()));
      // Docker's ingress network has no IPv6. Traefik would use the last address, and Prometheus
      // would scrape each task twice.
      const bool only_ipv4 = network != nullptr && network->spec().ingress();
      Value addresses = Value::array();
      for (const std::string& address : endpoint.addresses()) {
        if (!only_ipv4 || address.find(':') == std::string::npos) addresses.push(address);
      }
      Value attachment;
      attachment.set("Network", network == nullptr ? Value::object({{"ID", endpoint.network_id()}})
                                                   : cli::swarm_network_document(*network));
      attachment.set("Addresses", std::move(addresses));
      out.push(std::move(attachment));
    }
    return out;
  }

  LocalContainers containers_;
  NetworkDirectory networks_;
  std::map<std::string, const services::Service*> services_;
  std::map<std::pair<std::string, uint64_t>, Value> specs_;  // by service and revision
};

}  // namespace

const services::TaskSpec* task_spec_of(const services::Service& service, uint64_t revision) {
  if (revision == service.revision()) return &service.spec().task();
  for (const services::Service::Former& former : service.former()) {
    if (former.revision() == revision) return &former.task();
  }
  return nullptr;
}

Result<control::ListTasksResponse> find_task(Exchange& exchange) {
  resources::FindTasksRequest request;
  request.mutable_list()->set_details(true);
  request.mutable_list()->set_id_prefix(exchange.id());
  resources::Filter& filter = *request.add_filters();
  filter.set_key("id");
  filter.set_value(exchange.id());
  control::ListTasksResponse list = SHOAL_TRY(exchange.call(rpc::kFindTasks, std::move(request)));
  if (list.tasks_size() == 1) return list;
  const std::string task = "task " + exchange.id().substr(0, 128);
  if (list.tasks().empty()) return not_found(task + " not found");
  return invalid_argument(task + " is ambiguous (" + std::to_string(list.tasks_size()) +
                          " matches found): use a longer ID");
}

Status list_tasks(Exchange& exchange) {
  resources::FindTasksRequest request;
  request.mutable_list()->set_details(true);
  FilterList& filters = *request.mutable_filters();
  SHOAL_TRY(exchange.filters(filters));
  const bool containers = take_runtime_filters(filters);
  // The backend would compare the desired states of `shoal service ps`, which differ for jobs.
  const std::set<std::string> desired =
      SHOAL_TRY(parse_desired_states(take_filters(filters, "desired-state")));
  const auto is_service = [](const resources::Filter& each) { return each.key() == "service"; };
  const auto service = std::ranges::find_if(filters, is_service);
  const std::string service_name = service == filters.end() ? "" : service->value().substr(0, 128);
  const auto list = exchange.call(rpc::kFindTasks, std::move(request));
  if (!list && list.error().reason == ErrorReason::kNoSuchService) {
    return not_found("service " + service_name + " not found");
  }
  if (!list) return list.error();
  TaskDocuments documents(exchange, *list);
  // Each task repeats its service's template, so the list is sent in chunks.
  constexpr size_t kChunkBytes = 256U << 10;
  std::string body = "[";
  const char* separator = "";
  for (const control::ListedTask& listed : list->tasks()) {
    const std::string state = desired_state(listed.task(), documents.is_job_task(listed.task()));
    if (!containers || (!desired.empty() && !desired.contains(state))) continue;
    const Value document = SHOAL_TRY(documents.document(listed));
    body.append(std::exchange(separator, ",")).append(document.json());
    if (body.size() < kChunkBytes) continue;
    if (!exchange.has_responded()) SHOAL_TRY(exchange.begin_stream("application/json"));
    SHOAL_TRY(exchange.write(body));
    body.clear();
  }
  body += "]\n";
  return exchange.has_responded() ? exchange.write(body)
                                  : exchange.respond(200, "application/json", body);
}

Status inspect_task(Exchange& exchange) {
  const control::ListTasksResponse list = SHOAL_TRY(find_task(exchange));
  const Value document = SHOAL_TRY(TaskDocuments(exchange, list).document(list.tasks(0)));
  return exchange.respond(200, document);
}

}  // namespace shoal::api::docker::swarm_services
