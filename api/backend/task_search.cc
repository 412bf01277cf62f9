#include "api/backend/task_search.h"

#include <algorithm>
#include <map>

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
  if (query->needs_services()) list.set_details(true);
  const auto listed = [reply, query = std::move(*query)](Result<TaskList> result,
                                                         const std::string& notice) {
    if (result) select_tasks(query, *result);
    reply(std::move(result), notice);
  };
  backend.call(rpc::kListTasks, std::move(list), reply.deadline(), listed);
}

}  // namespace shoal::api
