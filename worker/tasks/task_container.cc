#include "worker/tasks/task_container.h"

#include <chrono>

#include "base/types/format.h"
#include "model/container/name_rules.h"
#include "model/container/project.h"
#include "model/generic_resources.h"
#include "model/port.h"
#include "model/project_services.h"
#include "model/rules/rules.h"
#include "model/spec/host_ports.h"
#include "worker/tasks/anonymous_volumes.h"

namespace shoal::worker {
namespace {

constexpr char kDefaultNetwork[] = "bridge";

// Returns the task's attachments in the order of the service's networks. The ingress network, which
// the service does not name, is last.
std::vector<containers::Attachment> task_attachments(const AssignedTask& task,
                                                     const Catalogue& catalogue) {
  std::vector<containers::Attachment> out;
  const auto add = [&out](const NetworkId& network, const manager::Labels& options) {
    out.emplace_back().set_network(network.str());
    out.back().mutable_spec()->mutable_driver_options()->insert(options.begin(), options.end());
  };
  for (const auto& [id, endpoint] : catalogue.endpoints()) {
    if (endpoint.task_id != task.task.id) continue;
    add(endpoint.network_id, endpoint.spec.driver_options);
    out.back().set_endpoint_id(id.str());
  }
  const auto& uses = task.spec.networks;
  for (const manager::NetworkUse& use : uses) {
    const auto network = catalogue.networks().find(use.network);
    if (network == catalogue.networks().end() || !network->second->spec.swarm_scope) continue;
    // This node allocates the endpoint, and only its own containers resolve the names.
    add(use.network, use.driver_options);
    auto& aliases = *out.back().mutable_spec()->mutable_aliases();
    aliases.Assign(use.aliases.begin(), use.aliases.end());
    const bool has_room = use.aliases.size() < manager::kMaxAliases;
    if (has_room && std::ranges::count(use.aliases, task.service_name) == 0) {
      *aliases.Add() = task.service_name;
    }
  }
  std::ranges::sort(out, {}, [&uses](const containers::Attachment& each) {
    return std::ranges::find(uses, NetworkId(each.network()), &manager::NetworkUse::network);
  });
  return out;
}

void add_networks(containers::ContainerSpec& spec, const AssignedTask& task,
                  const Catalogue& catalogue) {
  if (!spec.network_mode().empty()) return;
  const auto publishes = [](const manager::NetworkSpec& network) {
    return !network.internal && (!network.swarm_scope || network.driver == "bridge");
  };
  containers::Attachment* outward = nullptr;  // that ports are published by
  for (containers::Attachment& each : task_attachments(task, catalogue)) {
    containers::Attachment& attachment = *spec.add_networks() = std::move(each);
    const auto network = catalogue.networks().find(NetworkId(attachment.network()));
    const bool leads_out =
        network != catalogue.networks().end() && publishes(network->second->spec);
    if (outward == nullptr && leads_out) outward = &attachment;
  }
  if (spec.networks().empty()) {
    outward = spec.add_networks();
    outward->set_network(kDefaultNetwork);
  }
  // Where none leads out, the refusal says so.
  if (outward == nullptr) outward = spec.mutable_networks(0);
  for (const std::string& mapping : port_spec_texts(task.host_ports)) {
    outward->mutable_spec()->add_ports(mapping);
  }
  *spec.mutable_networks(0)->mutable_spec()->mutable_names() = spec.names();
}

// As in Compose, the names of a project's service resolve to the task itself inside that task. It
// can therefore listen on them, and its health check never tests another task. With the endpoint
// mode dnsrr, the names keep listing all replicas.
void link_own_names(containers::ContainerSpec& spec, const AssignedTask& task,
                    const Catalogue& catalogue) {
  if (!manager::is_of_project(task.service_labels)) return;
  const ServiceView* const view = catalogue.service(task.task.service_id);
  if (view != nullptr && (view->networks.empty() || view->networks.front().vips.empty())) return;
  for (containers::Attachment& attachment : *spec.mutable_networks()) {
    if (attachment.endpoint_id().empty()) continue;
    const manager::Endpoint& own = catalogue.endpoints().at(EndpointId(attachment.endpoint_id()));
    std::vector<std::string> names = {task.service_name};
    for (const manager::NetworkUse& use : task.spec.networks) {
      if (use.network == own.network_id)
        names.insert(names.end(), use.aliases.begin(), use.aliases.end());
    }
    names.resize(std::min(names.size(), kMostNameSettings));
    for (const std::string& name : names) {
      const std::string link = own.spec.name + ":" + name;
      if (parse_link(link)) attachment.mutable_spec()->mutable_names()->add_links(link);
    }
  }
}

// Compose names a container PROJECT-SERVICE-NUMBER, and other containers may connect to that name.
void add_compose_name(containers::ContainerSpec& spec, const AssignedTask& task) {
  const manager::Labels& labels = task.service_labels;
  if (!manager::is_of_project(labels)) return;
  const std::string& project = labels.at(kComposeProjectLabel);
  if (!task.service_name.starts_with(project + "_")) return;
  const std::string name = project + "-" + task.service_name.substr(project.size() + 1) + "-" +
                           std::to_string(task.task.slot);
  if (task.task.slot == 0 || !is_host_name(name)) return;
  for (containers::Attachment& attachment : *spec.mutable_networks()) {
    if (attachment.endpoint_id().empty()) continue;
    const bool is_declared = std::ranges::count(task.spec.networks, NetworkId(attachment.network()),
                                                &manager::NetworkUse::network) != 0;
    if (is_declared) attachment.mutable_spec()->add_aliases(name);
  }
}

// They replace the service's variables of the same names.
void add_resource_variables(containers::ContainerSpec& spec,
                            const manager::GenericResources& assigned) {
  auto& env = *spec.mutable_env();
  for (const std::string& variable : manager::resource_variables(assigned)) {
    const std::string prefix = variable.substr(0, variable.find('=') + 1);
    const auto is_replaced = [&prefix](const std::string& old) { return old.starts_with(prefix); };
    env.erase(std::remove_if(env.begin(), env.end(), is_replaced), env.end());
    spec.add_env(variable);
  }
}

TaskContainer::Health health_of(const std::string& text) {
  if (text == "starting") return TaskContainer::Health::kStarting;
  if (text == "healthy") return TaskContainer::Health::kHealthy;
  if (text == "unhealthy") return TaskContainer::Health::kUnhealthy;
  return TaskContainer::Health::kUnchecked;
}

// See TaskContainer::failed_check.
std::string failed_check_of(const containers::ContainerStatus& status) {
  constexpr size_t kMaxOutput = 300;  // bytes; the rest of a task's message must fit too
  if (status.health_log().empty()) return "";
  const containers::HealthCheckResult& check = *status.health_log().rbegin();
  if (check.exit_code() == 0) return "";
  std::string text = check.output().substr(0, check.output().find_last_not_of(" \t\r\n") + 1);
  if (text.size() > kMaxOutput) text = text.substr(0, kMaxOutput) + "...";
  if (check.exit_code() < 0) return " (" + text + ")";
  return " (exit code " + std::to_string(check.exit_code()) + (text.empty() ? "" : ": ") + text +
         ")";
}

std::string why_unready(const containers::Health& health, uint32_t failures,
                        const std::string& failed_check) {
  if (failures > 0) {
    return "health check failed " + std::to_string(failures) + " of " +
           std::to_string(health.retries()) + " times" + failed_check +
           ": test the command with `shoal exec`, or increase --health-start-period";
  }
  return format(
      "health check has not passed yet{}: the next check runs within {:g} s; wait, or reduce "
      "--health-interval",
      failed_check, std::chrono::duration<double>(Duration(health.interval())).count());
}

}  // namespace

TaskContext context_of(const AssignedTask& task, const TaskPlace& place) {
  return {task.task,      task.service_name, task.service_labels, place.node,
          place.hostname, place.os,          place.architecture};
}

Result<containers::ContainerSpec> container_of_task(const AssignedTask& task,
                                                    const Catalogue& catalogue,
                                                    const TaskPlace& place) {
  containers::ContainerSpec spec = SHOAL_TRY(expand_task_spec(task.spec, context_of(task, place)));
  add_resource_variables(spec, task.task.generic_resources);
  // The container has Docker's name. Its DNS name is shorter if that does not fit into one label.
  const std::string slot = task.task.slot != 0 ? std::to_string(task.task.slot) : place.node.str();
  spec.set_name(task.service_name + "." + slot + "." + task.task.id.str());
  auto& labels = *spec.mutable_labels();
  labels["com.docker.swarm.task"] = "";
  labels[kTaskLabel] = task.task.id.str();
  labels["com.docker.swarm.task.name"] = spec.name();
  labels["com.docker.swarm.service.id"] = task.task.service_id.str();
  labels["com.docker.swarm.service.name"] = task.service_name;
  labels["com.docker.swarm.node.id"] = place.node.str();
  // A task resolves names as a member of its service's project.
  for (const char* key : {kStackLabel, kComposeProjectLabel}) {
    const auto label = task.service_labels.find(key);
    if (label != task.service_labels.end()) labels.insert({label->first, label->second});
  }
  // A node withdraws an unhealthy task without its assignments, so the container has to tell.
  if (manager::is_non_server(task.service_labels)) labels[manager::kServerLabel] = "false";
  spec.clear_slot_volumes();
  if (task.keeps_volumes) {
    containers::SlotVolumes& volumes = *spec.mutable_slot_volumes();
    volumes.mutable_names()->insert(task.slot_volumes.begin(), task.slot_volumes.end());
    volumes.set_last_container(task.last_container);
  }
  add_networks(spec, task, catalogue);
  link_own_names(spec, task, catalogue);
  add_compose_name(spec, task);
  return spec;
}

std::optional<std::pair<TaskId, TaskContainer>> task_of(const ContainerNews& news) {
  const auto& labels = news.container.spec().labels();
  const auto label = labels.find(kTaskLabel);
  if (label == labels.end()) return std::nullopt;
  const auto task = TaskId::parse(label->second);
  if (!task) return std::nullopt;
  const containers::ContainerStatus& status = news.container.status();
  TaskContainer out;
  out.id = news.container.id();
  out.health = health_of(status.health());
  out.failed_check = failed_check_of(status);
  out.oom_killed = status.oom_killed();
  out.stopped = status.stopped();
  out.serves_unhealthy = labels.contains(manager::kServerLabel);
  if (out.health == TaskContainer::Health::kStarting) {
    out.unready =
        why_unready(news.container.spec().health(), status.failing_streak(), out.failed_check);
  }
  out.exit_code = status.exit_code();
  out.number = news.number;
  const std::string& name = news.container.spec().name();
  out.slot = name.substr(0, name.rfind('.'));
  out.has_mounts = !news.container.spec().mounts().empty();
  out.pid = static_cast<uint32_t>(status.pid());
  out.ports = host_ports_of(status);
  out.anonymous_volumes = anonymous_volumes_of(news.container.spec());
  const auto& shared_paths = news.container.spec().shared_paths();
  out.shared_paths.assign(shared_paths.begin(), shared_paths.end());
  if (news.gone) {
    out.state = TaskContainer::State::kGone;
  } else if (status.state() == containers::ContainerStatus::CREATED) {
    out.state = TaskContainer::State::kMade;
  } else {
    const bool ended = status.state() == containers::ContainerStatus::EXITED;
    out.state = ended ? TaskContainer::State::kEnded : TaskContainer::State::kRuns;
  }
  return std::make_pair(*task, std::move(out));
}

}  // namespace shoal::worker
