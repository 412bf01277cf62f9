#include "worker/tasks/task_container.h"

#include <chrono>
#include <sstream>

#include "model/container/project.h"
#include "model/port.h"
#include "model/spec/host_ports.h"
#include "model/spec/task_spec.h"

namespace shoal::worker {
namespace {

constexpr char kDefaultNetwork[] = "bridge";

// In the order of the service's networks; the ingress network, which it does not name, is last.
std::vector<const manager::Endpoint*> endpoints_of(const AssignedTask& task,
                                                   const Catalogue& catalogue) {
  std::vector<const manager::Endpoint*> out;
  for (const auto& [id, endpoint] : catalogue.endpoints()) {
    if (endpoint.task_id == task.task.id) out.push_back(&endpoint);
  }
  const auto& uses = task.spec.networks;
  const auto place = [&](const manager::Endpoint* endpoint) {
    return std::find_if(uses.begin(), uses.end(), [&](const manager::NetworkUse& use) {
      return use.network == endpoint->network_id;
    });
  };
  std::sort(out.begin(), out.end(),
            [&](const auto* a, const auto* b) { return place(a) < place(b); });
  return out;
}

void add_networks(containers::ContainerSpec& spec, const AssignedTask& task,
                  const Catalogue& catalogue) {
  if (!spec.network_mode().empty()) return;
  containers::Attachment* outward = nullptr;  // that ports are published by
  for (const manager::Endpoint* endpoint : endpoints_of(task, catalogue)) {
    containers::Attachment& attachment = *spec.add_networks();
    attachment.set_network(endpoint->network_id.str());
    attachment.set_endpoint_id(endpoint->id.str());
    attachment.mutable_spec()->mutable_driver_options()->insert(
        endpoint->spec.driver_options.begin(), endpoint->spec.driver_options.end());
    const auto network = catalogue.networks().find(endpoint->network_id);
    const bool leads_out = network != catalogue.networks().end() && !network->second->spec.internal;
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
  std::ostringstream seconds;
  seconds << std::chrono::duration<double>(Duration(health.interval())).count();
  return "health check has not passed yet" + failed_check + ": the next check runs within " +
         seconds.str() + " s; wait, or reduce --health-interval";
}

}  // namespace

Result<containers::ContainerSpec> container_of_task(const AssignedTask& task,
                                                    const Catalogue& catalogue,
                                                    const TaskPlace& place) {
  const TaskContext context{task.task,      task.service_name, task.service_labels, place.node,
                            place.hostname, place.os,          place.architecture};
  containers::ContainerSpec spec = SHOAL_TRY(expand_task_spec(task.spec, context));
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
  add_networks(spec, task, catalogue);
  return spec;
}

Result<std::vector<GivenFile>> files_of_task(const AssignedTask& task, const Catalogue& catalogue) {
  std::vector<GivenFile> out;
  for (const manager::FileUse& use : task.spec.files) {
    const auto found = catalogue.files().find(use.file);
    if (found == catalogue.files().end()) {
      return unavailable(std::string(manager::noun_of(use.kind)) + " " + use.name +
                         " was not received from the managers: check that all managers run the "
                         "same Shoal version as this node");
    }
    const FilePtr& file = found->second;
    out.push_back({use.target, {file, &file->data}, use.uid, use.gid, use.mode});
  }
  return out;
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
