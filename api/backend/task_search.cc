#include "api/backend/task_search.h"

#include <algorithm>
#include <map>
#include <memory>

namespace shoal::api {
namespace {

using TaskList = control::ListTasksResponse;

struct TaskQuery {
  Predicate<control::ListedTask> task;
  Predicate<control::ServiceState> labels;
  std::vector<std::string> services;  // names and ID prefixes
  bool has_labels = false;
  bool up_to_date = false;

  bool needs_services() const { return has_labels || up_to_date || !services.empty(); }
};

Result<TaskQuery> parse_task_query(const Filters& filters) {
  if (filters.size() > kMaxFilters) return task_filter(filters).error();
  TaskQuery query;
  Filters of_tasks;
  Filters labels;
  for (const resources::Filter& filter : filters) {
    const std::string& key = filter.key();
    if (key == "service") {
      query.services.push_back(filter.value());
    } else if (key == "label") {
      *labels.Add() = filter;
    } else if (key == "_up-to-date") {
      query.up_to_date = true;
    } else if (key == "desired-state" || key == "id" || key == "name" || key == "node") {
      *of_tasks.Add() = filter;
    } else {
      return invalid_argument("invalid filter \"" + key.substr(0, 64) +
                              "\"; valid keys: desired-state, id, label, name, node, service");
    }
  }
  query.task = SHOAL_TRY(task_filter(of_tasks));
  query.labels = SHOAL_TRY(service_filter(labels));
  query.has_labels = !labels.empty();
  return query;
}

bool is_selected(const services::Service& service, const TaskQuery& query) {
  // A name such as "a" must not match the beginning of another service's ID.
  constexpr size_t kMinIdPrefix = 12;
  const auto names_it = [&service](const std::string& text) {
    return service.spec().name() == text ||
           (text.size() >= kMinIdPrefix && service.id().starts_with(text));
  };
  if (!query.services.empty() && std::ranges::none_of(query.services, names_it)) return false;
  if (!query.has_labels) return true;
  control::ServiceState state;
  *state.mutable_service()->mutable_spec()->mutable_labels() = service.spec().labels();
  return query.labels(state);
}

void select_tasks(const TaskQuery& query, TaskList& list) {
  std::map<std::string, uint64_t> revisions;  // of the selected services
  for (const services::Service& service : list.services()) {
    if (is_selected(service, query)) revisions.emplace(service.id(), service.revision());
  }
  const auto is_unwanted = [&](const control::ListedTask& listed) {
    if (!query.task(listed)) return true;
    if (!query.needs_services()) return false;
    const auto found = revisions.find(listed.task().service_id());
    return found == revisions.end() ||
           (query.up_to_date && found->second != listed.task().revision());
  };
  auto& tasks = *list.mutable_tasks();
  tasks.erase(std::remove_if(tasks.begin(), tasks.end(), is_unwanted), tasks.end());
}

void add_endpoints_to_tasks(const control::ListEndpointsResponse& endpoints, TaskList& list) {
  std::map<std::string, control::ListedTask*> tasks;
  for (control::ListedTask& each : *list.mutable_tasks()) tasks.emplace(each.task().id(), &each);
  for (const common::Endpoint& endpoint : endpoints.endpoints()) {
    const auto found = tasks.find(endpoint.task_id());
    if (found != tasks.end()) *found->second->add_endpoints() = endpoint;
  }
}

// Collects the details that a 0.1.0 leader does not include in its list.
void fetch_task_details(rpc::Handler& backend, const std::shared_ptr<TaskList>& list,
                        rpc::Deadline deadline, const std::function<void(const Status&)>& done) {
  const auto take_endpoints = [list, done](const Result<control::ListEndpointsResponse>& all,
                                           const std::string&) {
    if (!all) return done(all.error());
    add_endpoints_to_tasks(*all, *list);
    list->set_details(true);
    done(ok_status());
  };
  backend.call(rpc::kListServices, {}, deadline,
               [&backend, list, deadline, done, take_endpoints](
                   const Result<control::ListServicesResponse>& all, const std::string&) {
                 if (!all) return done(all.error());
                 for (const auto& state : all->services()) *list->add_services() = state.service();
                 backend.call(rpc::kListEndpoints, {}, deadline, take_endpoints);
               });
}

}  // namespace

void search_tasks(rpc::Handler& backend, control::ListTasksRequest list, const Filters& filters,
                  const Reply<TaskList>& reply) {
  Result<TaskQuery> query = parse_task_query(filters);
  if (!query) return reply(query.error());
  // The leader has an index for one service, and reports a service that does not exist.
  if (query->services.size() == 1 && list.service().empty()) {
    list.set_service(query->services.front());
    query->services.clear();
  }
  const bool details = list.details() || query->needs_services();
  list.set_details(details);
  const auto listed = [&backend, details, reply, query = std::move(*query)](
                          Result<TaskList> result, const std::string& notice) {
    if (!result) return reply(result.error(), notice);
    const auto tasks = std::make_shared<TaskList>(std::move(*result));
    const auto finish = [tasks, query, reply, notice](const Status& status) {
      if (!status) return reply(status.error());
      select_tasks(query, *tasks);
      reply(std::move(*tasks), notice);
    };
    if (!details || tasks->details()) return finish(ok_status());
    fetch_task_details(backend, tasks, reply.deadline(), finish);
  };
  backend.call(rpc::kListTasks, std::move(list), reply.deadline(), listed);
}

}  // namespace shoal::api
