#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/types/error_reason.h"
#include "manager/store/earlier_spec.h"
#include "manager/store/file_versions.h"
#include "manager/store/name_holder.h"
#include "manager/store/release_records.h"
#include "manager/store/reserved_names.h"
#include "manager/store/store.h"
#include "model/bound_port.h"
#include "model/cluster_version.h"
#include "model/registry.h"
#include "model/rules/rules.h"
#include "model/rules/service_rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

// Ports that are drawn, as Docker's.
constexpr uint16_t kFirstDrawn = 30000;
constexpr uint16_t kLastDrawn = 32767;

// An updated service keeps the published port of an earlier port with the same key.
using PortKey = std::tuple<uint16_t, Protocol, PublishMode>;
PortKey port_key(const ServicePort& port) { return {port.target, port.protocol, port.mode}; }

// The revision of `spec`: the present one, a former one that it is equal to, or a new one.
void set_task(Service& service, const TaskSpec& spec, bool always_new) {
  if (spec == service.spec.task && !always_new) return;
  const uint64_t newest = service.former.empty()
                              ? service.revision
                              : std::max(service.revision, service.former.rbegin()->first);
  service.former.emplace(service.revision, service.spec.task);
  const auto known =
      std::find_if(service.former.begin(), service.former.end(),
                   [&](const auto& item) { return !always_new && item.second == spec; });
  service.revision = known == service.former.end() ? newest + 1 : known->first;
  if (known != service.former.end()) service.former.erase(known);
}

// `after` has its new spec and revision.
std::optional<ScheduleState> updated_schedule(const Service& before, const Service& after,
                                              ScheduleStep step, WallTime now) {
  if (step == ScheduleStep::kNone) return std::nullopt;
  ScheduleState state = before.schedule.value_or(ScheduleState{.through = now, .running = true});
  state.running = state.running && after.revision == before.revision;
  const auto expression = [](const Service& service) {
    const auto label = service.spec.labels.find(kScheduleLabel);
    return label == service.spec.labels.end() ? std::string() : label->second;
  };
  // A new expression has missed no times.
  if (expression(before) != expression(after)) state.through = std::max(state.through, now);
  if (step == ScheduleStep::kRequest) {
    state.requested = true;
    if (state.through > now + kMaxScheduleLead) state.through = now;
  }
  return state;
}

// A run changes neither the spec's version nor the previous spec, so it cannot disturb a deployment
// or a rollback. The check of the version keeps a repeated proposal from starting a second run.
Result<Service> with_run_step(const Store& store, const Service& before, const UpdateService& op) {
  if (op.decided_on != before.version) return conflict("the job has changed since it was planned");
  Service after = before;
  ScheduleState& state =
      after.schedule.emplace(before.schedule.value_or(ScheduleState{.through = op.decided_at}));
  state.running = op.schedule == ScheduleStep::kStart;
  if (!state.running) return after;
  state.through = std::max(state.through, op.decided_at);
  state.last_run = op.decided_at;
  state.requested = false;
  TaskSpec task = before.spec.task;
  pin_files(store, &before, task, true);
  set_task(after, task, true);
  after.spec.task = std::move(task);
  note_pins(store, after);
  std::set<uint64_t> used;
  for (const Task* each : store.tasks_of(before.id)) used.insert(each->revision);
  std::erase_if(after.former, [&](const auto& item) { return !used.contains(item.first); });
  return after;
}

// Like a run, a stop or a start leaves the spec's version and the previous spec alone.
Service with_run_state(const Store& store, Service service, RunState state, WallTime now) {
  service.stopped = state == RunState::kStop || state == RunState::kStopAndUpdate;
  if (service.stopped) {
    if (service.schedule) service.schedule->running = false;
    return service;
  }
  service.started_at = now;
  if (state != RunState::kStart || !service.is_job() || service.schedule) return service;
  std::set<uint64_t> used;
  for (const Task* task : store.tasks_of(service.id)) {
    if (task->desired <= TaskState::kRunning && !task->is_over()) return service;
    used.insert(task->revision);
  }
  set_task(service, service.spec.task, true);
  std::erase_if(service.former, [&](const auto& item) { return !used.contains(item.first); });
  return service;
}

// New credentials replace no task. They resume a paused update, which may have failed without them.
Service with_credentials(Service service, const RegistryCredentials& credentials, WallTime now,
                         uint64_t index) {
  update_credentials(service, credentials);
  service.updated_at = now;
  service.version = index;
  if (service.update.state == UpdateState::kPaused) {
    service.update = {UpdateState::kUpdating, now, {}, "update in progress"};
  } else if (service.update.state == UpdateState::kRollbackPaused) {
    service.update = {UpdateState::kRollingBack, now, {}, "rollback in progress"};
  }
  return service;
}

// The networks of the result are those on which the service is to have a virtual IP.
Service with_ingress(Service service, const NetworkId& ingress) {
  if (service.has_ingress() && !ingress.empty()) {
    service.spec.task.networks.push_back({ingress, {}, {}});
  }
  return service;
}

// `outdated`: a live task has another revision than `after`.
UpdateStatus first_status(const UpdateService& op, const Service& after, bool outdated,
                          WallTime now) {
  if (!op.rollback) {
    if (!outdated || after.is_job()) return {};
    return {UpdateState::kUpdating, now, {}, "update in progress", {}};
  }
  // As in Swarm, the orchestrator ends such a rollback, after it has watched the restored tasks.
  if (!op.rollback_message.empty() && !after.is_job()) {
    return {UpdateState::kRollingBack, now, {}, op.rollback_message, {}, op.rollback_message};
  }
  if (outdated && !after.is_job()) {
    return {UpdateState::kRollingBack, now, {}, "rollback in progress", {}};
  }
  // No task of the other revision is left: the update that failed began with none.
  return {UpdateState::kRolledBack, now, now, "rollback completed", {}};
}

enum class Relocation { kPlain, kOfMove, kOfFollower };

Result<Service> relocated_service(const Store& store, const ServiceRelocation& wanted,
                                  Relocation kind, WallTime now) {
  const Service* before = store.service(wanted.id);
  if (before == nullptr) return not_found("no such service: " + printable(wanted.id.str()));
  SHOAL_TRY(
      check_sequence(wanted.version, before->version, "service \"" + before->spec.name + "\""));
  Service after = *before;
  // A move may start a service again, so that its slots without a task get one.
  if (wanted.stopped != after.stopped || (kind == Relocation::kOfMove && !wanted.stopped)) {
    const RunState state = wanted.stopped ? RunState::kStop : RunState::kStart;
    after = with_run_state(store, std::move(after), state, now);
  }
  TaskSpec task = after.spec.task;
  task.placement.constraints = wanted.constraints;
  if (kind == Relocation::kOfFollower && !after.is_job()) {
    ++task.force;
    after.previous = before->spec;
    after.update = {};
    if (!std::ranges::all_of(store.tasks_of(after.id), &Task::is_over)) {
      after.update = {UpdateState::kUpdating, now, {}, "update in progress", {}};
    }
  }
  set_task(after, task, false);
  after.spec.task = std::move(task);
  after.spec.labels = wanted.labels;
  SHOAL_TRY(check_service_spec(after.spec));
  after.spec_version_before_files = 0;
  return after;
}

}  // namespace

Status Store::check_networks(const ServiceSpec& spec) const {
  for (const NetworkUse& use : spec.task.networks) {
    const Network* found = network(use.network);
    if (found == nullptr || found->is_removed()) {
      return not_found("no such network: " + printable(use.network.str()));
    }
    if (!found->spec.ingress) continue;
    return invalid_argument("network \"" + found->spec.name +
                            "\" is the ingress network, and a service cannot be attached to it "
                            "explicitly: publish a port, or choose another network");
  }
  return ok_status();
}

// A shared port is refused while a stored node is older than 0.4.0. Entries that were refused for
// this reason must be refused again when the log is replayed.
Status Store::check_port_free(const ServicePort& port, const ServiceId& self) const {
  const auto found = published_.find({port.protocol, port.published});
  if (found == published_.end()) return ok_status();
  const auto in_use = [&](const ServiceId& other, const std::string& remedy) {
    return conflict("port " + text_of(port) + " is already in use by service \"" +
                    service(other)->spec.name + "\": " + remedy)
        .because(ErrorReason::kPortInUse);
  };
  constexpr char kChoose[] = "choose another published port, or omit it to have one assigned";
  const auto& [ingress, host] = found->second;
  const bool meshed = port.mode == PublishMode::kIngress;
  const std::optional<Ip> address = meshed ? single_address(port.address) : std::nullopt;
  for (const auto& [id, theirs] : ingress) {
    if (id != self && (!address || !theirs || address == theirs)) return in_use(id, kChoose);
  }
  for (const ServiceId& id : host) {
    if (meshed && id != self) return in_use(id, kChoose);
  }
  if (ingress.empty() || ingress.contains(self)) return ok_status();
  for (const auto& [id, node] : nodes_) {
    if (node.description.state_version >= kSharedPortsVersion) continue;
    return in_use(ingress.begin()->first,
                  "to use it at another address, upgrade node " + node_name(id));
  }
  return ok_status();
}

// With a port for each that is to be drawn. Refused when another service has one of them.
Result<std::vector<ServicePort>> Store::publish(const ServiceSpec& spec,
                                                const Service* before) const {
  std::vector<ServicePort> ports = spec.ports;
  std::set<std::pair<Protocol, uint16_t>> taken;
  const ServiceId self = before == nullptr ? ServiceId() : before->id;
  for (const ServicePort& port : with_port_labels(ports, parse_service_labels(spec))) {
    if (port.published == 0) continue;
    taken.emplace(port.protocol, port.published);
    SHOAL_TRY(check_port_free(port, self));
  }
  std::multimap<PortKey, uint16_t> earlier;
  if (before != nullptr) {
    for (const ServicePort& old : before->ports) earlier.emplace(port_key(old), old.published);
  }
  std::map<Protocol, uint16_t> cursors;  // every number below a protocol's cursor is in use
  for (ServicePort& port : ports) {
    if (port.published != 0 || port.mode == PublishMode::kHost) continue;
    for (auto [old, end] = earlier.equal_range(port_key(port)); old != end && port.published == 0;
         old = earlier.erase(old)) {
      if (!taken.contains({port.protocol, old->second})) port.published = old->second;
    }
    uint16_t& number = cursors.try_emplace(port.protocol, kFirstDrawn).first->second;
    for (; port.published == 0 && number <= kLastDrawn; ++number) {
      const std::pair key(port.protocol, number);
      if (!taken.contains(key) && !published_.contains(key)) port.published = number;
    }
    if (port.published == 0) {
      return resource_exhausted(
          "no port from 30000 to 32767 is free for service \"" + spec.name +
          "\": specify a published port outside this range, or remove unused published ports");
    }
    taken.emplace(port.protocol, port.published);
  }
  return ports;
}

// One on each of its networks, unless its name has the addresses of the tasks.
Status Store::plan_vips(const Service& service, const Context& context, Plan& plan) const {
  std::set<NetworkId> wanted;
  if (service.spec.endpoint_mode == EndpointMode::kVip && !service.is_job()) {
    for (const NetworkUse& use : service.spec.task.networks) {
      if (!network(use.network)->spec.swarm_scope) wanted.insert(use.network);
    }
  }
  for (const Endpoint* vip : vips_of(service.id)) {
    if (wanted.erase(vip->network_id) == 0) plan_release(*vip, context.now, plan.changes);
  }
  SeededRng rng(context.seed);
  for (const NetworkId& id : wanted) {
    const NetworkState& state = *find_state(id);
    // Published ports work without a virtual IP, so the lack of one is no reason to refuse.
    const bool optional = id == ingress_;
    const auto any = [](const Endpoint&) { return true; };
    if (const Endpoint* const other = name_holder(state, service.spec.name, any)) {
      if (optional) continue;
      return already_exists(
          "endpoint \"" + other->spec.name + "\" already exists on network \"" +
          state.network.spec.name + "\" (" + place_of(*other) +
          "): choose another name for the service, or detach that endpoint first");
    }
    Endpoint vip;
    std::array<uint8_t, 16> random;
    rng.fill(random);
    vip.id = EndpointId::from_random(random);
    vip.network_id = id;
    vip.service_id = service.id;
    vip.spec.name = service.spec.name;
    const auto leased = lease(state, std::move(vip), rng, context, plan.changes);
    if (!leased && !optional) return leased.error();
  }
  return ok_status();
}

Result<Store::Plan> Store::plan(const CreateService& op, const Context& context) const {
  SHOAL_TRY(ServiceId::parse(op.id.str()));
  if (const Service* made = service(op.id)) return Plan{*made, {}};
  SHOAL_TRY(check_service_spec(op.spec));
  if (service_names_.contains(op.spec.name)) {
    return already_exists("service \"" + op.spec.name + "\" already exists")
        .because(ErrorReason::kNameInUse, op.spec.name);
  }
  SHOAL_TRY(check_networks(op.spec));
  SHOAL_TRY(check_files(op.spec));
  Service made;
  made.id = op.id;
  made.spec = op.spec;
  pin_files(*this, nullptr, made.spec.task);
  note_pins(*this, made);
  update_credentials(made, op.registry_credentials);
  made.ports = SHOAL_TRY(publish(op.spec, nullptr));
  made.created_at = made.updated_at = context.now;
  if (op.scheduled) made.schedule = {.through = context.now};
  made.stopped = op.stopped;
  made.version = made.spec_version = context.index;
  Plan result;
  SHOAL_TRY(plan_vips(op.ingress_vip ? with_ingress(made, ingress_) : made, context, result));
  plan_slots(op.slots, context, result);
  result.changes.push_back({made, false});
  result.answer = std::move(made);
  return result;
}

Result<Store::Plan> Store::plan(const UpdateService& op, const Context& context) const {
  const Service* before = service(op.id);
  if (before == nullptr)
    return not_found("no such service: " + printable(op.id.str()))
        .because(ErrorReason::kNoSuchService);
  if (op.schedule >= ScheduleStep::kStart) {
    Service after = SHOAL_TRY(with_run_step(*this, *before, op));
    after.version = context.index;
    return Plan{after, {{after, false}}};
  }
  // Each update that an operator makes to a stopped service has one of these.
  if (op.run_state != RunState::kKeep || !op.slots.empty()) SHOAL_TRY(check_not_moving(*before));
  Plan same_spec{*before, {}};
  Service switched;
  if (op.run_state != RunState::kKeep) {
    switched = with_run_state(*this, *before, op.run_state, context.now);
    switched.version = context.index;
    same_spec = Plan{switched, {{switched, false}}};
    if (op.run_state < RunState::kStartAndUpdate) return same_spec;
    before = &switched;
  }
  const std::string name = "service \"" + before->spec.name + "\"";
  if (op.spec_version != 0 && op.spec_version != before->spec_version &&
      !joins_file_update(*before, op)) {
    return conflict("update out of sequence: " + name +
                    " was changed by another request; inspect it and try again")
        .because(ErrorReason::kOutOfSequence);
  }
  if (op.rollback) SHOAL_TRY(check_rollback_target(*before, op.to_earlier));
  ServiceSpec spec = op.rollback && !op.adapted ? *before->rollback_target(op.to_earlier) : op.spec;
  if (!op.rollback) pin_files(*this, before, spec.task, op.new_revision);
  if (spec == before->spec && !op.new_revision && !op.automatic) {
    const auto& given = op.registry_credentials;
    // Earlier entries have no choice, and their records had no effect here.
    const bool chooses = !op.slots.empty() && !op.slots.front().homes.empty() &&
                         op.slots.front().homes.front().chosen_at != WallTime();
    if (chooses) plan_slots(op.slots, context, same_spec);
    if (chooses || !given || given == credentials_for(*before, spec.task.image)) return same_spec;
    const Service after = with_credentials(*before, *given, context.now, context.index);
    return Plan{after, {{after, false}}};
  }
  SHOAL_TRY(check_service_spec(spec));
  if (spec.name != before->spec.name) {
    return invalid_argument(name + " cannot be renamed: create a new service and remove this one");
  }
  if (spec.mode != before->spec.mode) {
    return invalid_argument("the mode of " + name +
                            " cannot be changed: create a new service and remove this one");
  }
  SHOAL_TRY(check_networks(spec));
  SHOAL_TRY(check_files(spec));

  Service after = *before;
  after.ports = SHOAL_TRY(publish(spec, before));
  set_task(after, spec.task, op.new_revision);
  after.previous = before->spec;
  // The stored version is the same on every manager and in every replay.
  const bool skips_secrets = cluster_->cluster_version >= std::to_underlying(ClusterVersion::k0_7);
  after.earlier = earlier_spec_after(*before, op, spec, skips_secrets);
  after.spec = spec;
  after.schedule = updated_schedule(*before, after, op.schedule, context.now);
  note_pins(*this, *before, op, after);
  if (op.automatic) after.previous.reset();
  after.updated_at = context.now;
  after.version = after.spec_version = context.index;
  std::set<uint64_t> used;
  bool outdated = false;
  for (const Task* task : tasks_of(op.id)) {
    used.insert(task->revision);
    outdated = outdated || (task->revision != after.revision && !task->is_over());
  }
  std::erase_if(after.former, [&](const auto& item) { return !used.contains(item.first); });
  update_credentials(after, op.registry_credentials);
  after.update = first_status(op, after, outdated, context.now);
  Plan result;
  SHOAL_TRY(plan_vips(op.ingress_vip ? with_ingress(after, ingress_) : after, context, result));
  plan_slots(op.slots, context, result);
  for (const ServiceRelocation& wanted : op.followers) {
    Service follower =
        SHOAL_TRY(relocated_service(*this, wanted, Relocation::kOfFollower, context.now));
    SHOAL_TRY(check_not_moving(follower));
    follower.version = follower.spec_version = context.index;
    result.changes.push_back({std::move(follower), false});
  }
  if (auto forgotten = forget_replaced_secrets(*this, before->spec, spec, context.index)) {
    result.changes.push_back(*std::move(forgotten));
  }
  result.changes.push_back({after, false});
  result.answer = std::move(after);
  return result;
}

Result<Store::Plan> Store::plan(const RelocateServices& op, const Context& context) const {
  Plan result;
  plan_slots(op.slots, context, result);
  if (op.move) SHOAL_TRY(plan_data_move(*op.move, context, result));
  for (const ServiceRelocation& wanted : op.services) {
    const Relocation kind = op.move ? Relocation::kOfMove : Relocation::kPlain;
    Service after = SHOAL_TRY(relocated_service(*this, wanted, kind, context.now));
    after.version = after.spec_version = context.index;
    result.changes.push_back({std::move(after), false});
  }
  return result;
}

Result<Store::Plan> Store::plan(const RecordRelease& op, const Context& context) const {
  std::vector<Change> changes = SHOAL_TRY(record_release(*this, op, context.now, context.index));
  return Plan{{}, std::move(changes)};
}

Result<Store::Plan> Store::plan(const RemoveService& op, const Context& context) const {
  const Service* found = service(op.id);
  if (found == nullptr)
    return not_found("no such service: " + printable(op.id.str()))
        .because(ErrorReason::kNoSuchService);
  Plan result{*found, {}};
  for (const Endpoint* vip : vips_of(op.id)) plan_release(*vip, context.now, result.changes);
  for (const Task* task : tasks_of(op.id)) {
    if (task->status.state == TaskState::kPending || task->is_over()) {
      // Only ReportTasks::keep_addresses leaves endpoints to such a task.
      for (const Endpoint* kept : endpoints_of_task(task->id)) {
        plan_release(*kept, context.now, result.changes);
      }
      result.changes.push_back({*task, true});
      continue;
    }
    Task going = *task;
    going.desired = TaskState::kRemove;
    going.revocable = false;
    going.version = context.index;
    result.changes.push_back({std::move(going), false});
  }
  if (auto ended = op.keeps_releases ? std::nullopt : end_releases(*this, *found)) {
    result.changes.push_back(*std::move(ended));
  }
  if (!op.releases_names && cluster_->cluster_version >= std::to_underlying(ClusterVersion::k0_7)) {
    reserve_names_of(*this, *found, context.index, result.changes);
  }
  result.changes.push_back({*found, true});
  remember_removal(context.request, NetworkId(op.id.str()), context.index, result.changes);
  return result;
}

}  // namespace shoal::manager
