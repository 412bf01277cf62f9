// Lists and inspects tasks.
#include <strings.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/docker/services/handlers.h"
#include "api/docker/services/network_directory.h"
#include "api/view/service_view.h"
#include "api/view/task_documents.h"
#include "base/types/error_reason.h"
#include "model/settings/service_codecs.h"

namespace shoal::api::docker::swarm_services {
namespace {

Result<std::set<std::string>> parse_desired_states(const std::vector<std::string>& values) {
  std::set<std::string> out;
  for (const std::string& value : values) {
    // The numbers of all states are multiples of 32.
    uint32_t state = 0;
    while (state <= cli::kTaskOrphaned &&
           strcasecmp(value.c_str(), cli::state_name(state).c_str()) != 0) {
      state += 32;
    }
    if (state > cli::kTaskOrphaned) {
      return invalid_argument("invalid filter \"desired-state=" + value.substr(0, 64) +
                              "\": expected a task state such as running or shutdown");
    }
    out.insert(cli::state_name(state));
  }
  return out;
}

// The managers lack the process ID of a task that started before an upgrade, and the host ports of
// a task that has very many. This node adds them for its own tasks, unless its container runtime
// does not answer.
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
    return service != nullptr && settings::is_job(service->spec());
  }

  Result<Value> document(const control::ListedTask& listed) {
    const services::Task& task = listed.task();
    const auto [spec, is_new] = specs_.try_emplace({task.service_id(), task.revision()});
    if (is_new) {
      spec->second = cli::docker_task_spec(service_of(task), listed);
      SHOAL_TRY(networks_.show_targets(spec->second));
    }
    cli::TaskDetails details{spec->second, is_job_task(task)};
    if (task.status().state() == cli::kTaskRunning && lacks_details(task)) {
      details.container = containers_.find(task.status().container());
    }
    for (const common::Endpoint& endpoint : listed.endpoints()) {
      details.networks.push_back(SHOAL_TRY(networks_.find(endpoint.network_id())));
    }
    if (const Value* const attachments = spec->second.find("Networks")) {
      for (const Value& attachment : *attachments->as_array()) {
        const common::Network* const network = SHOAL_TRY(networks_.find_target(attachment));
        if (network == nullptr || std::ranges::count(details.networks, network) != 0) continue;
        details.networks_without_address.push_back(network);
      }
    }
    return cli::docker_task(listed, std::move(details));
  }

 private:
  bool lacks_details(const services::Task& task) const {
    if (task.status().pid() == 0) return true;
    const services::Service* const service = service_of(task);
    return service != nullptr && task.status().ports().empty() &&
           std::ranges::count(service->ports(), services::HOST, &services::Port::mode) != 0;
  }

  LocalContainers containers_;
  NetworkDirectory networks_;
  std::map<std::string, const services::Service*> services_;
  std::map<std::pair<std::string, uint64_t>, Value> specs_;  // by service and revision
};

}  // namespace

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
  for (const control::ListedTask& listed : list->tasks()) {
    const std::string state =
        cli::docker_desired_state(listed.task(), documents.is_job_task(listed.task()));
    if (!containers || (!desired.empty() && !desired.contains(state))) continue;
    const Value document = SHOAL_TRY(documents.document(listed));
    SHOAL_TRY(exchange.add_list_item(document));
  }
  return exchange.end_list();
}

Status inspect_task(Exchange& exchange) {
  const control::ListTasksResponse list = SHOAL_TRY(find_task(exchange));
  const Value document = SHOAL_TRY(TaskDocuments(exchange, list).document(list.tasks(0)));
  return exchange.respond(200, document);
}

}  // namespace shoal::api::docker::swarm_services
