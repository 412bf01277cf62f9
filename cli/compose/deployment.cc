#include "cli/compose/deployment.h"

#include <algorithm>
#include <ranges>

#include "api/view/container_view.h"
#include "api/view/service_view.h"
#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/container/project.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_ports.h"
#include "model/task_conditions.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::compose {
namespace {

using control::ListedTask;

std::string label_of(const services::ServiceSpec& spec, const char* key) {
  return spec.labels().contains(key) ? spec.labels().at(key) : "";
}

// Sets State, Status and Health. `replaced` means that a successor waits to start.
void describe_state(const ListedTask& task, bool replaced, bool checked, WallTime now, Value& row) {
  const services::TaskStatus& status = task.task().status();
  const std::string age = rough_duration(now - WallTime{status.at()});
  const std::string exit = format(" ({}) {} ago", status.exit_code(), age);
  const auto set = [&row](const char* state, const std::string& text, const char* health = "") {
    put(row, "State", state);
    put(row, "Status", text);
    put(row, "Health", health);
  };
  const TaskState state = task_state(task);
  if (has_process(task) && !is_to_run(task)) return set("running", "Up " + age + " (stopping)");
  if (manager::runs_unhealthy(state, manager::wire::reason_of(status))) {
    return set("running", "Up " + age + " (unhealthy)", "unhealthy");
  }
  if (state == TaskState::kRunning) {
    return set("running", "Up " + age + (checked ? " (healthy)" : ""), checked ? "healthy" : "");
  }
  if (state == TaskState::kStarting && !waits_for_storage(task)) {
    return set("running", "Up " + age + " (health: starting)", "starting");
  }
  if (state < TaskState::kRunning || state == TaskState::kRejected) {
    const std::string reason =
        status.message().empty() ? state_name(status.state()) : status.message();
    return set("created", "Created (" + reason + ")");
  }
  set(replaced ? "restarting" : "exited", (replaced ? "Restarting" : "Exited") + exit);
}

void describe_ports(const Observation& seen, const ListedTask& task, Value& row) {
  auto ports = task.ports();
  for (const services::Port& port : seen.state.service().ports()) {
    if (port.mode() == services::INGRESS && has_process(task)) *ports.Add() = port;
  }
  Value publishers = Value::array();
  for (services::Port& port : ports) {
    const std::string bound =
        label_of(seen.state.service().spec(), deploy::bind_label(port.published()).c_str());
    if (port.address().empty()) port.set_address(bound.empty() ? "0.0.0.0" : bound);
    publishers.push(Value::object({{"URL", port.address()},
                                   {"TargetPort", port.target()},
                                   {"PublishedPort", port.published()},
                                   {"Protocol", settings::protocol_text(port.protocol())}}));
  }
  put(row, "Ports", ports_text(ports));
  put(row, "Publishers", std::move(publishers));
}

Value replica_row(const Observation& seen, const ListedTask& task, bool replaced, WallTime now) {
  const services::Service& service = seen.state.service();
  const containers::ContainerSpec container = readable_container(service.spec().task());
  // An empty entrypoint is an empty first word.
  const std::string command =
      join(container.command() | std::views::drop_while(&std::string::empty), " ");
  const WallTime created{task.task().created_at()};
  const bool current = task.image() == service.spec().task().image();
  Value row = Value::object(
      {{"ID", task.task().status().container()},
       {"Name", task_name(task)},
       {"Names", task_name(task)},
       {"Image", current ? label_of(service.spec(), manager::kImageLabel) : task.image()},
       {"Command", command},
       {"Project", deployed_project(service.spec())},
       {"Service", key_in_project(service.spec())},
       {"Node", task.node()},
       {"RunningFor", rough_duration(now - created) + " ago"},
       {"ExitCode", task.task().status().exit_code()}});
  describe_state(task, replaced, !container.health().test().empty(), now, row);
  describe_ports(seen, task, row);
  return row;
}

}  // namespace

std::string deployed_project(const services::ServiceSpec& spec) {
  const std::string project = label_of(spec, kComposeProjectLabel);
  return project == label_of(spec, kStackLabel) ? project : "";
}

std::string key_in_project(const services::ServiceSpec& spec) {
  if (spec.labels().contains(kServiceKeyLabel)) return label_of(spec, kServiceKeyLabel);
  const std::string prefix = deployed_project(spec) + "_";
  return spec.name().substr(spec.name().starts_with(prefix) ? prefix.size() : 0);
}

Result<Names> Deployment::select(const Words& keys) const {
  Words known;
  for (const auto& service : services) known.push_back(service.first);
  for (const std::string& key : keys) {
    if (services.contains(key)) continue;
    return not_found(
        format("project {} has no deployed service \"{}\": choose from {}, or run `shoal deploy`",
               project.name, key, deploy::shortened(known)));
  }
  const Words& chosen = keys.empty() ? known : keys;
  return Names(chosen.begin(), chosen.end());
}

const Value& Deployment::dependencies(const std::string& key) const {
  return at(project.entry("services", key), "depends_on");
}

Names Deployment::with_dependencies(Names keys) const {
  for (size_t size = 0; std::exchange(size, keys.size()) != keys.size();) {
    for (const std::string& key : Names(keys)) {
      for (const auto& [other, how] : members_at(dependencies(key), "")) {
        if (services.contains(other)) keys.insert(other);
      }
    }
  }
  return keys;
}

Names Deployment::with_restarted_dependents(Names keys) const {
  for (size_t size = 0; std::exchange(size, keys.size()) != keys.size();) {
    for (const auto& [key, seen] : services) {
      for (const auto& [other, how] : members_at(dependencies(key), "")) {
        if (keys.contains(other) && flag_at(how, "restart")) keys.insert(key);
      }
    }
  }
  return keys;
}

std::vector<Names> Deployment::in_order(const Names& keys) const {
  std::vector<Names> groups;
  for (Names rest = keys; !rest.empty();) {
    Names group = rest;
    std::erase_if(group, [&](const std::string& key) {
      // Without the files, a job is assumed to need the servers.
      if (project.model.is_null()) return settings::is_job(services.at(key).state.service().spec());
      return std::ranges::any_of(with_dependencies({key}), [&](const std::string& other) {
        return other != key && rest.contains(other);
      });
    });
    groups.push_back(group.empty() ? rest : group);
    for (const std::string& key : groups.back()) rest.erase(key);
  }
  return groups;
}

bool waits_for_storage(const ListedTask& task) {
  return manager::wire::reason_of(task.task().status()) == manager::TaskReason::kStorageInUse;
}

std::vector<std::vector<const ListedTask*>> replicas_of(const Observation& seen) {
  std::map<std::pair<uint32_t, std::string>, std::vector<const ListedTask*>> slots;
  for (const ListedTask& each : seen.tasks) {
    const services::Task& task = each.task();
    slots[{task.slot(), task.slot() == 0 ? task.node_id() : ""}].push_back(&each);
  }
  std::vector<std::vector<const ListedTask*>> replicas;
  for (auto& [slot, tasks] : slots) {
    std::ranges::sort(tasks, std::greater(),
                      [](const auto* each) { return each->task().created_at(); });
    replicas.push_back(std::move(tasks));
  }
  return replicas;
}

const ListedTask* last_started(const std::vector<const ListedTask*>& tasks) {
  for (const ListedTask* task : tasks) {
    const services::TaskStatus& status = task->task().status();
    if (has_process(*task) || status.running_at() != 0 || status.exit_code() > 0 ||
        task_state(*task) == TaskState::kComplete) {
      return task;
    }
  }
  return nullptr;
}

Value::Array replica_rows(const Deployment& deployment, const std::string& key, bool all,
                          WallTime now) {
  const Observation& seen = deployment.services.at(key);
  const auto is_down = [&](const ListedTask* task) {
    return deployment.down_nodes.contains(task->task().node_id());
  };
  Value::Array rows;
  for (const auto& tasks : replicas_of(seen)) {
    std::vector<const ListedTask*> shown = tasks;
    std::erase_if(shown, [&](const auto* task) { return !has_process(*task) || is_down(task); });
    const bool waits = task_state(*tasks[0]) == TaskState::kReady && tasks.size() > 1;
    if (shown.empty()) shown = {tasks[waits ? 1 : 0]};
    for (const ListedTask* task : shown) {
      Value row = replica_row(seen, *task, waits, now);
      if (has_process(*task) && is_down(task)) {
        put(row, "State", "unknown");
        put(row, "Status", "Unknown (the node is down)");
        put(row, "Health", "");
      }
      if (all || text_at(row, "State") != "exited") rows.push_back(std::move(row));
    }
  }
  return rows;
}

}  // namespace shoal::cli::compose
