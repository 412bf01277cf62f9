#include "manager/control/services.h"

#include <algorithm>
#include <set>

#include "manager/control/port_totals.h"
#include "manager/control/queries.h"
#include "manager/orchestrator/plan_tasks.h"
#include "manager/store/file_versions.h"
#include "model/container/driver_options.h"
#include "model/generic_resources.h"
#include "model/placement/constraint.h"
#include "model/registry.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

constexpr size_t kMadeUpName = 12;             // characters of the id
constexpr int64_t kLeastNanoCpus = 1'000'000;  // as Docker's: a thousandth of a processor
constexpr int64_t kLeastMemory = 4 << 20;      // as Docker's: nothing runs in less

Status check_job(const ServiceSpec& spec) {
  const bool job = spec.mode == ServiceMode::kReplicatedJob || spec.mode == ServiceMode::kGlobalJob;
  if (spec.most_concurrent != 0 && spec.mode != ServiceMode::kReplicatedJob) {
    return invalid_argument(
        "--max-concurrent can only be used with a replicated job: remove it, or use --mode "
        "replicated-job");
  }
  if (job && spec.endpoint_mode == EndpointMode::kDnsRoundRobin) {
    return invalid_argument(
        "cannot set an endpoint mode for a job, because a job has no DNS name: remove "
        "--endpoint-mode");
  }
  return ok_status();
}

Status check_resources(const Resources& reserved) {
  if (reserved.nano_cpus != 0 && reserved.nano_cpus < kLeastNanoCpus) {
    return invalid_argument("the CPU reservation is too low: the minimum is 0.001 CPUs");
  }
  if (reserved.memory != 0 && reserved.memory < kLeastMemory) {
    return invalid_argument("the memory reservation is too low: the minimum is 4 MiB");
  }
  return check_requested(reserved.generic);
}

bool may_have_task(const Node& node, const std::vector<Constraint>& constraints) {
  return node.status.state != NodeState::kDown && node.spec.availability == Availability::kActive &&
         std::all_of(constraints.begin(), constraints.end(),
                     [&](const Constraint& constraint) { return constraint.allows(node); });
}

// Nodes that a global service is to have a task on.
std::set<NodeId> nodes_of(const Store& store, const Service& service) {
  std::vector<Constraint> constraints;
  for (const std::string& text : service.spec.task.placement.constraints) {
    if (auto constraint = Constraint::parse(text)) constraints.push_back(std::move(*constraint));
  }
  std::set<NodeId> out;
  for (const Node* node : store.nodes()) {
    if (may_have_task(*node, constraints)) out.insert(node->id);
  }
  return out;
}

// Whether the restart policy allows no further task of a job that has no live task.
bool has_ended(const Store& store, const Service& job, const std::set<NodeId>& eligible) {
  Surroundings around;
  around.keeps = [](const NodeId&, uint64_t) { return true; };
  around.phase = [](const NodeId&) { return NodePhase::kWorking; };
  around.eligible.assign(eligible.begin(), eligible.end());
  // The time does not matter: a restart is either due now, or the plan looks again later.
  const ServicePlan plan = plan_tasks(job, store.tasks_of(job.id), around, WallTime());
  return plan.create.empty() && !plan.look_again;
}

bool is_on_live_node(const Store& store, const Task& task) {
  const Node* node = store.node(task.node_id);
  return node != nullptr && node->status.state != NodeState::kDown;
}

ServiceView view_of(const Store& store, const Service& service) {
  ServiceView out;
  out.service = service;
  std::set<NodeId> nodes;
  if (service.is_global()) nodes = nodes_of(store, service);
  bool idle = true;
  std::set<std::pair<uint32_t, NodeId>> slots_of_run;
  for (const Task* task : store.tasks_of(service.id)) {
    const bool current = task->revision == service.revision;
    const bool completed = current && task->status.state == TaskState::kComplete;
    const bool live = is_wanted(*task) && !task->is_over();
    idle = idle && task->is_over();
    if (completed) ++out.completed;
    if (current && service.schedule)
      slots_of_run.emplace(task->slot, service.is_global() ? task->node_id : NodeId());
    // A task stays on a paused node, and a completion counts after its node was drained.
    const bool counts = live || (completed && service.is_job());
    if (counts && service.is_global() && !task->node_id.empty()) nodes.insert(task->node_id);
    if (task->status.state != TaskState::kRunning || (service.is_job() && !current)) continue;
    if (live && is_serving(task->status)) {
      ++out.running;
      if (current) ++out.current;
    } else if (is_on_live_node(store, *task)) {
      ++out.stopping;
    }
  }
  out.wanted = service.is_global() ? static_cast<uint32_t>(nodes.size()) : service.spec.replicas;
  if (service.schedule && !service.schedule->running) {
    out.wanted = static_cast<uint32_t>(slots_of_run.size());
  }
  if (service.stopped) out.wanted = service.is_job() ? out.completed : 0;
  if (service.is_job() && idle && out.completed < out.wanted && has_ended(store, service, nodes)) {
    out.given_up = out.wanted - out.completed;
  }
  return out;
}

// What of its service's ports a task gets when it is made: those of its host, and whether it is on
// the ingress network.
std::pair<std::set<ServicePort>, bool> ports_of_tasks(const ServiceSpec& spec) {
  std::set<ServicePort> of_host;
  bool on_ingress = false;
  for (const ServicePort& port : with_port_labels(spec.ports, parse_service_labels(spec))) {
    if (port.mode == PublishMode::kHost) {
      of_host.insert(port);
    } else {
      on_ingress = true;
    }
  }
  return {of_host, on_ingress};
}

// TaskSpec::force of `spec`, such that tasks are replaced when their ports would be others. It
// never falls, so that the same change asked for again is none.
uint64_t force_of(const Service& before, const ServiceSpec& spec) {
  uint64_t force = std::max(spec.task.force, before.spec.task.force);
  if (force > before.spec.task.force) {
    // Or after a rollback it would be a revision that nodes have had, and pull nothing for.
    for (const auto& [revision, task] : before.former) force = std::max(force, task.force + 1);
  }
  if (ports_of_tasks(spec) == ports_of_tasks(before.spec)) return force;
  for (const auto& [revision, task] : before.former) force = std::max(force, task.force);
  return force + 1;
}

// Of all updates, only a forced one runs a scheduled job.
ScheduleStep schedule_step(const Service& before, const ServiceSpec& spec, bool rollback) {
  if (!parse_schedule(spec)) return ScheduleStep::kNone;
  const bool forced = !rollback && spec.task.force > before.spec.task.force;
  return forced ? ScheduleStep::kRequest : ScheduleStep::kKeep;
}

// A rollback never does, although it may change the scale.
bool starts_stopped_service(const Service& before, const ServiceChange& change) {
  return change.start || (change.spec && (change.spec->replicas != before.spec.replicas ||
                                          change.spec->task.force > before.spec.task.force));
}

Status check_image_digest(std::string_view digest) {
  constexpr std::string_view kPrefix = "sha256:";
  constexpr size_t kDigits = 64;
  const bool valid = digest.starts_with(kPrefix) && digest.size() == kPrefix.size() + kDigits &&
                     digest.find_first_not_of("0123456789abcdef", kPrefix.size()) == digest.npos;
  if (digest.empty() || valid) return ok_status();
  return invalid_argument("invalid image digest " + printable(digest) +
                          ": expected sha256: and 64 hexadecimal digits");
}

bool gets_ingress_vip(const ServiceSpec& spec) {
  return std::ranges::contains(spec.ports, PublishMode::kIngress, &ServicePort::mode);
}

// Credentials are stored under the registry of `image`, and are refused for any other registry.
Status bind_credentials(std::optional<RegistryCredentials>& credentials, const std::string& image) {
  if (!credentials) return ok_status();
  credentials->registry = server_registry(credentials->registry);
  if (credentials->registry == image_registry(image)) return ok_status();
  return invalid_argument("the credentials are for registry " + printable(credentials->registry) +
                          ", but the image is pulled from " + printable(image_registry(image)));
}

}  // namespace

Result<NetworkId> service_network(const Store& store, std::string_view network) {
  const auto found = store.find_network(network);
  if (found) return (*found)->id;
  if (found.error().code != ErrorClass::kNotFound) return found.error();
  return not_found("no such overlay network: " + printable(network) +
                   ": create it with `shoal network create -d overlay`");
}

Result<ServiceSpec> normalise(ServiceSpec spec) {
  for (const std::string& text : spec.task.placement.constraints) {
    SHOAL_TRY(Constraint::parse(text));
  }
  for (const NetworkUse& use : spec.task.networks) {
    SHOAL_TRY(check_driver_options(use.driver_options));
  }
  for (const std::string& label : spec.task.placement.spread) SHOAL_TRY(spread_label(label));
  const bool global = spec.mode == ServiceMode::kGlobal || spec.mode == ServiceMode::kGlobalJob;
  if (global && spec.task.placement.most_per_node != 0) {
    return invalid_argument(
        "a global service runs one task on each node: remove --replicas-max-per-node");
  }
  SHOAL_TRY(check_job(spec));
  SHOAL_TRY(check_image_digest(spec.task.image_digest));
  SHOAL_TRY(check_image_digest(spec.task.image_id));
  SHOAL_TRY(check_resources(spec.task.reserved));
  return spec;
}

Result<Command> create_service_once(const Store& store, const Request& request, ServiceSpec spec,
                                    Draw draw, std::optional<RegistryCredentials> credentials,
                                    bool stopped) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  CreateService op{ServiceId(request.id), std::move(spec), std::move(credentials)};
  SHOAL_TRY(bind_credentials(op.registry_credentials, op.spec.task.image));
  Command command;
  if (before) {
    command = {draw.now, draw.rng.next(), std::move(op)};
  } else {
    if (op.spec.name.empty()) op.spec.name = request.id.substr(0, kMadeUpName);
    op.spec = SHOAL_TRY(normalise(std::move(op.spec)));
    SHOAL_TRY(check_port_totals(store, op.spec, nullptr));
    op.ingress_vip = gets_ingress_vip(op.spec);
    op.scheduled = parse_schedule(op.spec).has_value();
    op.stopped = stopped;
    command = SHOAL_TRY(propose(store, std::move(op), draw));
  }
  command.request = request.id;
  command.since = request.since;
  return command;
}

Result<Command> update_service_once(const Store& store, const Request& request,
                                    ServiceChange change, Draw draw) {
  const Service* found = SHOAL_TRY(store.find_service(change.service));
  UpdateService op{found->id, change.spec_version, {}, !change.spec};
  op.to_earlier = op.rollback && change.to_earlier;
  op.keeps_earlier = !op.rollback && found->previous;
  op.adapted = op.rollback && change.adapted_target;
  if (op.adapted) op.spec = *change.adapted_target;
  const std::optional<ServiceSpec>& back =
      op.adapted ? change.adapted_target : found->rollback_target(op.to_earlier);
  const std::optional<ServiceSpec>& target = change.spec ? change.spec : back;
  const ScheduleStep schedule =
      target ? schedule_step(*found, *target, op.rollback) : ScheduleStep::kNone;
  const bool starts = starts_stopped_service(*found, change);
  // Docker's clients ask for a run with each deployment.
  if (schedule != ScheduleStep::kNone) change.run_job_again = false;
  if (change.spec) {
    op.spec = SHOAL_TRY(normalise(std::move(*change.spec)));
    const uint64_t force = force_of(*found, op.spec);
    // A Docker client reads back the ForceUpdate that it sent.
    if (!op.spec.docker_form.empty()) op.spec.force_offset += force - op.spec.task.force;
    op.spec.task.force = force;
    pin_files(store, found, op.spec.task, found->is_job() && change.run_job_again);
  }
  const TaskSpec& task = op.rollback && back ? back->task : op.spec.task;
  // The tasks of earlier runs stay as history, so each run of a job needs its own revision.
  op.new_revision = found->is_job() && (change.run_job_again || task != found->spec.task);
  if (op.rollback) op.rollback_message = "manually requested rollback";
  const bool changed_since = request.since != 0 && found->spec_version > request.since;
  const UpdateState state = found->update.state;
  const bool went_back = state == UpdateState::kRollingBack || state == UpdateState::kRolledBack ||
                         state == UpdateState::kRollbackPaused;
  if (changed_since && (op.rollback ? went_back : op.spec == found->spec)) {
    // By the try before: the same again changes nothing, and is answered with the service.
    op = {found->id, 0, found->spec, false};
  }
  if (found->stopped) op.run_state = starts ? RunState::kStartAndUpdate : RunState::kStopAndUpdate;
  if (change.stopped) op.run_state = RunState::kStopAndUpdate;
  op.schedule = schedule;
  op.registry_credentials = std::move(change.credentials);
  const ServiceSpec& next = op.rollback && back ? *back : op.spec;
  op.ingress_vip = gets_ingress_vip(next);
  SHOAL_TRY(check_port_totals(store, next, found));
  SHOAL_TRY(bind_credentials(op.registry_credentials, next.task.image));
  return propose(store, std::move(op), draw);
}

Result<Command> set_run_state(const Store& store, std::string_view service, RunState state,
                              Draw draw) {
  const Service* found = SHOAL_TRY(store.find_service(service));
  return propose(store, UpdateService{.id = found->id, .spec = found->spec, .run_state = state},
                 draw);
}

Result<Command> remove_service_once(const Store& store, const Request& request,
                                    std::string_view service, Draw draw, bool keeps_releases,
                                    bool releases_names) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  Command command{draw.now, draw.rng.next(), RemoveService{}};
  if (!before) {
    const Service* found = SHOAL_TRY(store.find_service(service));
    command =
        SHOAL_TRY(propose(store, RemoveService{found->id, keeps_releases, releases_names}, draw));
  }
  command.request = request.id;
  command.since = request.since;
  return command;
}

bool needs_ingress(const Store& store, const Command& command) {
  const ServiceSpec* spec = nullptr;
  if (const auto* create = std::get_if<CreateService>(&command.operation)) spec = &create->spec;
  if (const auto* update = std::get_if<UpdateService>(&command.operation)) {
    const Service* service = store.service(update->id);
    const bool back =
        update->rollback && service != nullptr && service->rollback_target(update->to_earlier);
    spec = back ? &*service->rollback_target(update->to_earlier) : &update->spec;
  }
  return store.ingress() == nullptr && spec != nullptr &&
         std::any_of(spec->ports.begin(), spec->ports.end(),
                     [](const ServicePort& port) { return port.mode == PublishMode::kIngress; });
}

Result<Command> create_ingress(const Store& store, Draw draw) {
  NetworkSpec spec;
  spec.name = "ingress";
  spec.ingress = true;
  spec.ipv6 = true;  // a port answers at every address of a host
  return create_network(store, std::move(spec), host_routes(store), draw);
}

std::vector<ServiceView> list_services(const Store& store, bool with_previous) {
  std::vector<ServiceView> out;
  for (const Service* service : store.services()) {
    out.push_back(view_of(store, *service));
    out.back().service.former.clear();
    out.back().service.earlier.reset();
    if (!with_previous) out.back().service.previous.reset();
  }
  return out;
}

Result<ServiceView> inspect_service(const Store& store, std::string_view service) {
  return view_of(store, *SHOAL_TRY(store.find_service(service)));
}

const Service* service_of(const Store& store, const Task& task) {
  if (const Service* service = store.service(task.service_id)) return service;
  const auto removed = store.removed_services().find(task.service_id);
  return removed == store.removed_services().end() ? nullptr : &removed->second;
}

TaskView view_task(const Store& store, const Task& task) {
  TaskView out;
  out.task = task;
  if (!task.node_id.empty()) out.node = store.node_name(task.node_id);
  const Service* service = service_of(store, task);
  if (service == nullptr) {
    out.service = task.service_id.str();
    return out;
  }
  out.service = service->spec.name;
  if (const TaskSpec* spec = service->task_of(task.revision)) {
    out.image = spec->image;
    out.image_digest = spec->image_digest;
  }
  if (task.status.state < TaskState::kAssigned || task.is_over()) return out;
  out.ports = task.status.ports;
  // A ready task does not hold its ports yet.
  if (!out.ports.empty() || task.desired == TaskState::kReady) return out;
  for (const ServicePort& port : service->ports) {
    if (port.mode == PublishMode::kHost && port.published != 0) out.ports.push_back(port);
  }
  return out;
}

Result<std::vector<TaskView>> list_tasks(const Store& store, std::string_view service,
                                         std::string_view node, const NodeId& self,
                                         std::string_view id_prefix) {
  ServiceId only;
  if (!service.empty()) only = SHOAL_TRY(store.find_service(service))->id;
  std::vector<TaskView> out;
  const auto add = [&](const std::vector<const Task*>& tasks) {
    for (const Task* task : tasks) {
      // `docker stack rm --detach=false` can loop forever if an ended task is listed and then goes.
      if (!task->id.view().starts_with(id_prefix) || is_retired(*task)) continue;
      if (only.empty() || task->service_id == only) out.push_back(view_task(store, *task));
    }
  };
  if (!node.empty()) {
    add(store.tasks_of_node(SHOAL_TRY(inspect_node(store, node, self)).id));
  } else if (!only.empty()) {
    add(store.tasks_of(only));
  } else if (const auto id = TaskId::parse(id_prefix)) {
    if (const Task* task = store.task(*id)) add({task});
  } else {
    for (const Service* each : store.services()) add(store.tasks_of(each->id));
    for (const auto& [removed, each] : store.removed_services()) add(store.tasks_of(removed));
  }
  return out;
}

}  // namespace shoal::manager::control
