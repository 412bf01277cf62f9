#include "tests/sim/orchestrator/workload.h"

#include <array>
#include <chrono>
#include <sstream>

#include "manager/control/rebalance.h"
#include "manager/control/services.h"
#include "manager/store/store_fixture.h"
#include "model/settings/service_labels.h"
#include "tests/sim/orchestrator/fake_nodes.h"

namespace shoal::manager::service_sim {
namespace {

using std::chrono::seconds;

constexpr int64_t kGibibyte = int64_t{1} << 30;
constexpr size_t kMaxServices = 2;

template <typename Enum>
const char* word_for(Enum value, std::initializer_list<const char*> words) {
  return words.begin()[static_cast<size_t>(value)];
}

std::ostream& operator<<(std::ostream& out, const UpdateConfig& config) {
  return out << word_for(config.order, {"stop-first", "start-first"})
             << " parallelism=" << config.parallelism << " delay=" << config.delay / seconds(1)
             << " monitor=" << config.monitor / seconds(1) << " ratio=" << config.most_failures
             << " " << word_for(config.on_failure, {"pause", "continue", "rollback"});
}

// Returns one text for each setting, so that the history can show only the ones that changed.
std::vector<std::string> settings_of(const ServiceSpec& spec) {
  const TaskSpec& task = spec.task;
  std::ostringstream out;
  out << word_for(spec.mode, {"replicated", "global", "replicated-job", "global-job"})
      << "\nimage=" << task.image << "\nreplicas=" << spec.replicas
      << "\nconcurrent=" << spec.most_concurrent << "\nforce=" << task.force << "\nconstraint="
      << (task.placement.constraints.empty() ? "" : task.placement.constraints[0])
      << "\nspread=" << task.placement.spread.size()
      << "\nmax-per-node=" << task.placement.most_per_node << "\nvolume=" << task.container
      << "\nstable=" << (spec.labels.contains(kStableLabel) ? spec.labels.at(kStableLabel) : "")
      << "\nreserve=" << task.reserved.memory / kGibibyte
      << "\nhost-port=" << (spec.ports.empty() ? 0 : spec.ports[0].published) << "\nrestart=("
      << word_for(task.restart.condition, {"none", "on-failure", "any"})
      << " delay=" << task.restart.delay / seconds(1) << " attempts=" << task.restart.most_attempts
      << " window=" << task.restart.window / seconds(1) << ")\nupdate=(" << spec.update
      << ")\nrollback=(" << spec.rollback << ")";
  std::vector<std::string> settings;
  std::istringstream lines(out.str());
  for (std::string line; std::getline(lines, line);) settings.push_back(line);
  return settings;
}

std::string describe_change(const ServiceSpec& before, const ServiceSpec& after) {
  const std::vector<std::string> old_settings = settings_of(before);
  const std::vector<std::string> new_settings = settings_of(after);
  std::string text;
  for (size_t i = 0; i < new_settings.size(); ++i) {
    if (new_settings[i] != old_settings[i]) text += " " + new_settings[i];
  }
  return text;
}

}  // namespace

ContainerSummary summarize(const TaskSpec& task) {
  ContainerSummary summary;
  if (!task.container.empty()) summary.local_volumes = {task.container};
  summary.has_writable_mount = !task.container.empty();
  return summary;
}

std::vector<Operation> Workload::form_cluster() {
  std::vector<Operation> operations;
  const uint64_t count = 3 + rng_.below(2);
  for (uint64_t number = 1; number <= count; ++number) {
    Node node = test_node("h" + std::to_string(number));
    node.spec.labels["zone"] = number <= 2 ? "a" : "b";
    node.description.memory = 4 * kGibibyte;
    if (number == 1) {
      node.spec.role = Role::kManager;
      node.raft_id = 1;
      Cluster cluster = test_cluster();
      cluster.settings.task_history = pick<uint32_t>({1, 2, 5, 5});
      timeline_.report().log({timeline_.now(), "",
                              std::to_string(count) + " nodes with 4 GiB, h1 and h2 in zone a, " +
                                  "task history " + std::to_string(*cluster.settings.task_history),
                              true});
      operations.emplace_back(InitCluster{cluster, node});
    } else {
      operations.emplace_back(CreateNode{node});
    }
    UpdateNode ready;
    ready.id = node.id;
    ready.status = NodeStatus{NodeState::kReady, "", {}};
    operations.emplace_back(ready);
  }
  return operations;
}

control::Request Workload::request() {
  std::array<uint8_t, 16> random;
  rng_.fill(random);
  return {id_from_random(random)};
}

std::optional<Command> Workload::submit(Result<Command> command, const std::string& service,
                                        const std::string& text) {
  const std::string refusal = command ? "" : " (refused: " + command.error().message + ")";
  timeline_.report().log({timeline_.now(), service, text + refusal, true});
  if (!command) return std::nullopt;
  return *std::move(command);
}

std::string Workload::random_image(uint64_t percent_broken) {
  const auto choices =
      chance(percent_broken) ? images().subspan(kHealthyImages) : images().first(kHealthyImages);
  return std::string(choices[rng_.below(choices.size())].name);
}

UpdateConfig Workload::random_config() {
  UpdateConfig config;
  config.order = pick({UpdateOrder::kStopFirst, UpdateOrder::kStartFirst});
  config.parallelism = pick<uint32_t>({1, 1, 1, 2, 0});
  config.delay = seconds(pick({0, 0, 2, 9}));
  config.monitor = seconds(pick({1, 5, 5, 10}));
  config.on_failure =
      pick({FailureAction::kPause, FailureAction::kContinue, FailureAction::kRollback});
  config.most_failures = pick({0.0, 0.0, 0.0, 0.4});
  return config;
}

Restart Workload::random_restart() {
  Restart restart;
  if (chance(30)) restart.condition = pick({RestartCondition::kNone, RestartCondition::kOnFailure});
  restart.delay = seconds(pick({1, 3, 5, 5}));
  if (chance(30)) restart.most_attempts = pick<uint32_t>({1, 3});
  if (restart.most_attempts != 0 && chance(30)) restart.window = seconds(30);
  return restart;
}

void Workload::change_placement(ServiceSpec& spec) {
  Placement& placement = spec.task.placement;
  const bool global = spec.mode == ServiceMode::kGlobal || spec.mode == ServiceMode::kGlobalJob;
  if (!global && chance(35)) {
    placement.most_per_node = pick<uint32_t>({0, 1, 1, 2});
  } else if (chance(25)) {
    placement.spread.resize(placement.spread.empty() ? 1 : 0, "node.labels.zone");
  } else if (!placement.constraints.empty() && chance(50)) {
    placement.constraints.clear();
  } else {
    placement.constraints = {pick(
        {"node.labels.zone==a", "node.labels.zone!=c", "node.hostname!=h1", "node.hostname==h2"})};
  }
}

// No node can satisfy the largest reservation.
void Workload::change_needs(ServiceSpec& spec) {
  if (chance(50)) {
    spec.task.reserved.memory = kGibibyte * pick({0, 1, 1, 2, 3, 5});
    return;
  }
  spec.ports.clear();
  if (chance(25)) return;
  spec.ports.push_back(host_port(pick<uint16_t>({8080, 8081})));
}

void Workload::add_data(ServiceSpec& spec) {
  spec.task.container = "data-" + spec.name;  // Services with one volume would share a node.
  if (spec.mode != ServiceMode::kReplicated) return;
  const uint64_t kind = rng_.below(100);
  if (kind < 30) spec.labels[kStableLabel] = "false";
  if (kind < 60) return;
  spec.labels[kStableLabel] = "true";
  spec.update.order = spec.rollback.order = UpdateOrder::kStopFirst;
}

std::optional<Command> Workload::create() {
  ServiceSpec spec;
  spec.name = "s" + std::to_string(++created_);
  if (chance(45)) {
    spec.mode = pick({ServiceMode::kGlobal, ServiceMode::kGlobal, ServiceMode::kReplicatedJob,
                      ServiceMode::kGlobalJob});
  }
  if (spec.mode == ServiceMode::kReplicated || spec.mode == ServiceMode::kReplicatedJob) {
    spec.replicas = pick<uint32_t>({1, 2, 3, 3, 4, 5});
  }
  if (spec.mode == ServiceMode::kReplicatedJob) spec.most_concurrent = pick<uint32_t>({0, 1, 2});
  spec.task.image = random_image(15);
  spec.task.restart = random_restart();
  spec.update = random_config();
  spec.rollback = random_config();
  if (chance(30)) change_placement(spec);
  if (chance(30)) change_needs(spec);
  if (chance(25)) add_data(spec);
  return submit(control::create_service_once(timeline_.store(), request(), spec, draw()), spec.name,
                "create " + spec.name + describe_change({}, spec));
}

std::optional<Command> Workload::update(const ServiceRecord& service) {
  ServiceSpec spec = service.spec();
  const uint64_t kind = rng_.below(100);
  if (kind < 35) {
    spec.task.image = random_image(45);
    if (chance(30)) spec.update = random_config();
  } else if (kind < 45) {
    ++spec.task.force;
  } else if (kind < 63) {
    change_placement(spec);
  } else if (kind < 73) {
    change_needs(spec);
  } else if (kind < 77) {
    spec.task.restart = random_restart();
  } else if (kind < 82 || service.service.is_global()) {
    spec.update = random_config();
  } else {
    spec.replicas = static_cast<uint32_t>(rng_.below(7));
  }
  if (service.stable()) spec.update.order = UpdateOrder::kStopFirst;
  if (service.updating()) timeline_.report().saw("a change interrupts an update");
  const std::string text = "update " + spec.name + describe_change(service.spec(), spec);
  return submit(
      control::update_service_once(timeline_.store(), request(),
                                   {spec.name, service.service.spec_version, spec, {}}, draw()),
      spec.name, text);
}

std::optional<Command> Workload::roll_back(const ServiceRecord& service) {
  const std::string& name = service.spec().name;
  const std::optional<ServiceSpec>& previous = service.service.previous;
  std::optional<Command> command = submit(
      control::update_service_once(timeline_.store(), request(), {name, 0, {}, {}}, draw()), name,
      "roll back " + name + (previous ? describe_change(service.spec(), *previous) : ""));
  if (!service.failed_spec) return command;
  timeline_.report().saw("a user rolls back after an automatic rollback");
  if (command && previous == service.failed_spec) {
    timeline_.fail(service, "a rollback deploys the spec that has just failed", "");
  }
  return command;
}

std::optional<Command> Workload::rebalance() {
  const Result<control::RebalancePlan> plan =
      control::plan_rebalance(timeline_.store(), {}, summarize);
  MoveTasks request;
  for (const control::PlannedMove& move : plan->moves) {
    if (!move.in_progress) request.moves.push_back({move.task->id, move.to});
  }
  if (request.moves.empty()) return std::nullopt;
  return submit(control::propose(timeline_.store(), request, draw()), "", "rebalance");
}

std::optional<Command> Workload::remove(const ServiceRecord& service) {
  const std::string& name = service.spec().name;
  return submit(control::remove_service_once(timeline_.store(), request(), name, draw()), "",
                "remove " + name);
}

std::optional<Command> Workload::set_availability(const Node& node, Availability availability) {
  if (node.spec.availability == availability) return std::nullopt;
  control::NodeChange change;
  change.availability = availability;
  const char* verb = availability == Availability::kActive  ? "activate "
                     : availability == Availability::kPause ? "pause "
                                                            : "drain ";
  return submit(control::update_node(timeline_.store(), node.id.view(), {}, change, draw()), "",
                verb + node.description.hostname);
}

std::optional<Command> Workload::set_state(const Node& node, NodeState state) {
  if (node.status.state == state) return std::nullopt;
  UpdateNode change;
  change.id = node.id;
  change.status = NodeStatus{state, "", {}};
  return submit(control::propose(timeline_.store(), change, draw()), "",
                node.description.hostname + (state == NodeState::kDown ? " is down" : " is up"));
}

std::optional<Command> Workload::change_node() {
  const std::vector<const Node*> nodes = timeline_.store().nodes();
  const Node& node = *nodes[rng_.below(nodes.size())];
  if (node.status.state == NodeState::kDown) return set_state(node, NodeState::kReady);
  if (node.spec.availability != Availability::kActive && chance(70)) {
    return set_availability(node, Availability::kActive);
  }
  if (chance(30)) return set_state(node, NodeState::kDown);
  if (chance(85)) {
    return set_availability(node, chance(70) ? Availability::kDrain : Availability::kPause);
  }
  const std::string zone = node.spec.labels.at("zone") == "a" ? "b" : "a";
  control::NodeChange change;
  change.labels = Labels{{"zone", zone}};
  return submit(control::update_node(timeline_.store(), node.id.view(), {}, change, draw()), "",
                "move " + node.description.hostname + " to zone " + zone);
}

std::optional<Command> Workload::crash_task() {
  const TaskRecords& alive = timeline_.alive();
  if (alive.empty()) return std::nullopt;
  const TaskRecord& record = *alive[rng_.below(alive.size())];
  const Task& task = record.task;
  if (!record.serving() || !timeline_.reachable(task.node_id)) return std::nullopt;
  const ReportTasks report{
      task.node_id, {{task.id, status_of(task, TaskState::kFailed, timeline_.now())}}, {}};
  return submit(control::propose(timeline_.store(), report, draw()),
                timeline_.services().at(task.service_id).spec().name, "crash " + record.name);
}

std::optional<Command> Workload::random_operation() {
  const auto& services = timeline_.services();
  if (services.empty() || (services.size() < kMaxServices && chance(10))) return create();
  const auto index = static_cast<std::ptrdiff_t>(rng_.below(services.size()));
  const ServiceRecord& service = std::next(services.begin(), index)->second;
  if (chance(service.failed_spec ? 20 : 7)) return roll_back(service);
  const uint64_t kind = rng_.below(100);
  if (kind < 20) {
    if (std::optional<Command> command = rebalance()) return command;
  }
  if (kind < 55) return update(service);
  if (kind < 88) return change_node();
  if (kind < 97) return crash_task();
  return remove(service);
}

}  // namespace shoal::manager::service_sim
