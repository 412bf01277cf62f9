#include "manager/scheduler/scheduler.h"

#include <algorithm>
#include <tuple>

#include "model/command.h"
#include "model/node_conditions.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

// With one more obstacle, a task's message still stays below the 1,024 bytes of a command.
constexpr size_t kMaxExplanation = 700;

std::string megabytes(int64_t bytes) {
  return std::to_string(bytes / (1 << 20)) + " MiB of memory";
}

std::string processors(int64_t nano) {
  std::string text = std::to_string(nano / 1'000'000'000);
  const auto hundredths = static_cast<int>(nano % 1'000'000'000 / 10'000'000);
  if (hundredths != 0) {
    text += '.';
    text += static_cast<char>('0' + hundredths / 10);
    if (hundredths % 10 != 0) text += static_cast<char>('0' + hundredths % 10);
  }
  return text + (text == "1" ? " CPU" : " CPUs");
}

}  // namespace

bool is_hung(const Node& node) {
  return std::ranges::any_of(kImpairments, [&node](const Impairment& each) {
    const std::string_view code = each.code;
    return node.status.message == each.message &&
           (code == kRuntimeHungCode || code == kDiskStalledCode);
  });
}

// Nodes with one value of a label, or all that are left under the innermost.
struct Scheduler::Branch {
  // The least is taken first. The flag is set if the node is not sound.
  using Place = std::tuple<bool, size_t, size_t, NodeId, Load*>;
  struct Choice {
    std::pair<bool, size_t> penalty;  // the place's flag, and how recently the slot failed there
    Branch* leaf = nullptr;           // null: no node is suitable
    std::set<Place>::iterator place;
  };

  Branch* parent = nullptr;
  size_t tasks = 0;  // of the service
  std::map<std::string, Branch> values;
  std::set<Place> places;

  // Returns the place with the least penalty. Among equal ones, the spread decides.
  Choice choose(std::span<const NodeId> avoided) {
    Choice best;
    for (auto place = places.begin(); place != places.end(); ++place) {
      const auto newer = std::ranges::find(avoided.rbegin(), avoided.rend(), std::get<3>(*place));
      const std::pair penalty(std::get<bool>(*place), static_cast<size_t>(avoided.rend() - newer));
      if (best.leaf == nullptr || penalty < best.penalty) best = {penalty, this, place};
      if (penalty.second == 0) break;
    }
    size_t fewest = 0;
    for (auto& [value, branch] : values) {
      const Choice choice = branch.choose(avoided);
      if (choice.leaf == nullptr) continue;
      if (best.leaf == nullptr ||
          std::tie(choice.penalty, branch.tasks) < std::tie(best.penalty, fewest)) {
        best = choice;
        fewest = branch.tasks;
      }
    }
    return best;
  }
};

size_t Scheduler::Load::active_tasks(const ServiceId& service) const {
  const auto all = of_service.find(service);
  if (all == of_service.end()) return 0;
  const auto leaving = stopping.find(service);
  return all->second - (leaving == stopping.end() ? 0 : std::min(leaving->second, all->second));
}

void Scheduler::set_node(const Node& node, const Resources& capacity) {
  Load& load = loads_[node.id];
  load.node = node;
  load.capacity = capacity;
}

void Scheduler::remove_node(const NodeId& id) { loads_.erase(id); }

const Node* Scheduler::node(const NodeId& id) const {
  const auto found = loads_.find(id);
  return found == loads_.end() ? nullptr : &found->second.node;
}

void Scheduler::put(Load& load, const Service& service, const TaskSpec& spec) {
  ++load.tasks;
  ++load.of_service[service.id];
  load.reserved.nano_cpus += spec.reserved.nano_cpus;
  load.reserved.memory += spec.reserved.memory;
  load.generic.add(spec.reserved.generic);
  for (const ServicePort& port : service.spec.ports) {
    if (port.mode == PublishMode::kHost && port.published != 0) {
      load.ports.emplace(port.protocol, port.published);
    }
  }
}

void Scheduler::set_uses_swarm_scope(const ServiceId& service, bool uses) {
  if (uses) {
    on_swarm_scope_.insert(service);
  } else {
    on_swarm_scope_.erase(service);
  }
}

void Scheduler::add_task(const NodeId& node, const Service& service, const TaskSpec& spec) {
  const auto found = loads_.find(node);
  if (found != loads_.end()) put(found->second, service, spec);
}

void Scheduler::remove_task(const NodeId& node, const Service& service, const TaskSpec& spec) {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return;
  Load& load = found->second;
  const auto count = load.of_service.find(service.id);
  if (count == load.of_service.end()) return;
  --load.tasks;
  if (--count->second == 0) load.of_service.erase(count);
  load.reserved.nano_cpus -= spec.reserved.nano_cpus;
  load.reserved.memory -= spec.reserved.memory;
  load.generic.remove(spec.reserved.generic);
  for (const ServicePort& port : service.spec.ports) {
    const auto held = load.ports.find({port.protocol, port.published});
    if (port.mode == PublishMode::kHost && held != load.ports.end()) load.ports.erase(held);
  }
}

void Scheduler::count_stopping(const NodeId& node, const ServiceId& service, bool stopping) {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return;
  std::map<ServiceId, size_t>& counts = found->second.stopping;
  if (stopping) {
    ++counts[service];
    ++found->second.stopping_tasks;
  } else if (const auto count = counts.find(service); count != counts.end()) {
    --found->second.stopping_tasks;
    if (--count->second == 0) counts.erase(count);
  }
}

void Scheduler::note_failure(const NodeId& node, const ServiceId& service, WallTime now) {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return;
  std::vector<WallTime>& times = found->second.failures[service];
  std::erase_if(times, [&](WallTime time) { return time + kFailuresWithin < now; });
  if (times.size() == kMostFailures) times.erase(times.begin());
  times.push_back(now);
}

std::optional<Scheduler::Obstacle> Scheduler::lacks_resources(const Load& load,
                                                              const Resources& wanted) {
  const Resources& has = load.capacity;
  const auto lacks = [](const std::string& amount) {
    return Obstacle{"less than " + amount + " left to reserve", "reserve less or add a node"};
  };
  if (has.memory != 0 && load.reserved.memory + wanted.memory > has.memory) {
    return lacks(megabytes(wanted.memory));
  }
  if (has.nano_cpus != 0 && load.reserved.nano_cpus + wanted.nano_cpus > has.nano_cpus) {
    return lacks(processors(wanted.nano_cpus));
  }
  const GenericResources& offered = load.node.description.generic_resources;
  for (const GenericResource& request : wanted.generic) {
    const std::string name = "generic resource " + printable(request.kind);
    if (std::ranges::count(offered, request.kind, &GenericResource::kind) == 0) {
      return Obstacle{name + " not offered", "add it to node-generic-resources on a node"};
    }
    if (request.count > 0 && load.generic.free_units(offered, request.kind) < request.count) {
      return lacks(std::to_string(request.count) + " of " + name);
    }
  }
  return std::nullopt;
}

std::optional<GenericResources> Scheduler::assign(const NodeId& node, const TaskSpec& spec) const {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return std::nullopt;
  const Load& load = found->second;
  return load.generic.choose(load.node.description.generic_resources, spec.reserved.generic);
}

std::optional<Scheduler::Obstacle> Scheduler::why_not(const Load& load, const Service& service,
                                                      const TaskSpec& spec) const {
  const Node& node = load.node;
  if (is_daemon_down(node)) return Obstacle{"shoald is down", "see `shoal node ls`"};
  if (is_cut_off(node)) return Obstacle{"no session with the managers", "see `shoal node ls`"};
  if (node.status.state != NodeState::kReady) return Obstacle{"status is not ready", ""};
  if (is_shutting_down(node)) return Obstacle{kShuttingDownMessage, ""};
  if (node.spec.availability == Availability::kPause) return Obstacle{"availability is pause", ""};
  if (node.spec.availability == Availability::kDrain) return Obstacle{"availability is drain", ""};
  if (!spec.files.empty() && node.description.state_version < kFilesVersion) {
    return Obstacle{"shoald is too old for secrets and configs", "upgrade shoald"};
  }
  if (node.description.state_version < kTemplatedFilesVersion &&
      std::ranges::any_of(spec.files, &FileUse::templated)) {
    return Obstacle{"shoald is too old for templated secrets and configs", "upgrade shoald"};
  }
  for (const std::string& text : spec.placement.constraints) {
    const auto constraint = Constraint::parse(text);
    if (constraint && constraint->allows(node)) continue;
    return Obstacle{"constraint " + printable(text) + " not satisfied",
                    "change the constraint or the node"};
  }
  if (!supports_platform(node.description, spec.placement.platforms)) {
    return Obstacle{"unsupported platform", "use an image that is built for the node's platform"};
  }
  if (auto obstacle = lacks_resources(load, spec.reserved)) return obstacle;
  const auto own = load.of_service.find(service.id);
  const uint32_t limit = spec.placement.most_per_node;
  if (limit != 0 && own != load.of_service.end() && own->second >= limit) {
    return Obstacle{"replica limit of " + std::to_string(limit) + " reached",
                    "raise --replicas-max-per-node or add a node"};
  }
  if (node.description.state_version < kStableSlotsVersion &&
      on_swarm_scope_.contains(service.id)) {
    return Obstacle{"shoald is too old for swarm-scoped local networks", "upgrade shoald"};
  }
  const auto& features = node.description.features;  // none: not known
  const bool sctp = features.empty() ||
                    std::find(features.begin(), features.end(), kSctpFeature) != features.end();
  for (const ServicePort& port : service.spec.ports) {
    if (port.protocol == Protocol::kSctp && !sctp) {
      return Obstacle{"SCTP is unavailable", "load the sctp module and restart shoald"};
    }
    if (port.mode == PublishMode::kHost && load.ports.contains({port.protocol, port.published})) {
      return Obstacle{"host-mode port " + std::to_string(port.published) + " already in use",
                      "publish another port or add a node"};
    }
  }
  // This comes last, so that it means that the task fits once the node has recovered.
  if (is_hung(node)) return Obstacle{node.status.message, "see `shoal status` on the node"};
  return std::nullopt;
}

std::string Scheduler::explain(const std::map<Obstacle, size_t>& obstacles) {
  if (obstacles.empty()) return "the cluster has no nodes";
  std::string reasons;
  std::string remedies;
  for (const auto& [obstacle, nodes] : obstacles) {
    if (!reasons.empty()) reasons += "; ";
    if (reasons.size() + remedies.size() > kMaxExplanation) {
      reasons += "...";
      break;
    }
    reasons += obstacle.reason + " on " + std::to_string(nodes) + (nodes == 1 ? " node" : " nodes");
    if (remedies.find(obstacle.remedy) != std::string::npos) continue;
    remedies += (remedies.empty() ? ": " : "; ") + obstacle.remedy;
  }
  return "no suitable node (" + reasons + ")" + remedies;
}

std::string Scheduler::refuses(const NodeId& node, const Service& service,
                               const TaskSpec& spec) const {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return "(the node is unknown)";
  const std::optional<Obstacle> obstacle = why_not(found->second, service, spec);
  if (!obstacle) return "";
  return "(" + obstacle->reason + ")" + (obstacle->remedy.empty() ? "" : ": " + obstacle->remedy);
}

std::string Scheduler::obstacle_on(const NodeId& node, const Service& service,
                                   const TaskSpec& spec) const {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return "removed from the cluster";
  return why_not(found->second, service, spec).value_or(Obstacle()).reason;
}

Scheduler::Placed Scheduler::place(const Service& service, const TaskSpec& spec, size_t count,
                                   WallTime now, std::span<const Avoided> avoided) {
  std::vector<NodeLabel> labels;
  for (const std::string& text : spec.placement.spread) {
    if (auto label = spread_label(text)) labels.push_back(*std::move(label));
  }
  const auto place_of = [&](Load& load) {
    const auto failures = load.failures.find(service.id);
    const bool failing = failures != load.failures.end() &&
                         failures->second.size() == kMostFailures &&
                         failures->second.front() + kFailuresWithin >= now;
    return Branch::Place(failing || is_impaired(load.node), load.active_tasks(service.id),
                         load.tasks - load.stopping_tasks, load.node.id, &load);
  };

  Branch root;
  std::map<Obstacle, size_t> obstacles;
  for (auto& [id, load] : loads_) {
    const Branch::Place place = place_of(load);
    Branch* branch = &root;
    for (const NodeLabel& label : labels) {
      Branch& inner = branch->values[label.group_of(load.node)];
      inner.parent = branch;
      inner.tasks += std::get<1>(place);
      branch = &inner;
    }
    if (const auto obstacle = why_not(load, service, spec)) {
      ++obstacles[*obstacle];
    } else {
      branch->places.insert(place);
    }
  }

  Placed placed;
  for (size_t i = 0; i < count; ++i) {
    const Branch::Choice choice =
        root.choose(avoided.empty() ? std::span<const NodeId>() : std::span(avoided[i]));
    if (choice.leaf == nullptr) break;
    std::set<Branch::Place>& places = choice.leaf->places;
    Load& load = *std::get<Load*>(*choice.place);
    places.erase(choice.place);
    put(load, service, spec);
    placed.nodes.push_back(load.node.id);
    for (Branch* branch = choice.leaf; branch != nullptr; branch = branch->parent) ++branch->tasks;
    if (const auto obstacle = why_not(load, service, spec)) {
      ++obstacles[*obstacle];
    } else {
      places.insert(place_of(load));
    }
  }
  if (placed.nodes.size() < count) placed.refusal = explain(obstacles);
  return placed;
}

}  // namespace shoal::manager
