#include "manager/scheduler/scheduler.h"

#include <algorithm>

#include "base/types/format.h"
#include "model/command.h"
#include "model/node_conditions.h"
#include "model/placement/platform.h"
#include "model/placement/runtime.h"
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

size_t Scheduler::Load::active_tasks(const ServiceId& service) const {
  const auto all = of_service.find(service);
  if (all == of_service.end()) return 0;
  const auto leaving = stopping.find(service);
  return all->second - (leaving == stopping.end() ? 0 : std::min(leaving->second, all->second));
}

std::optional<WallTime> Scheduler::Load::failing_until(const ServiceId& service,
                                                       WallTime now) const {
  const auto found = failures.find(service);
  if (found == failures.end() || found->second.size() < kMostFailures) return std::nullopt;
  const WallTime until = found->second.front() + kFailuresWithin;
  return until >= now ? std::optional(until) : std::nullopt;
}

void Scheduler::note_change(Load& load) {
  const Node& node = load.node;
  changes_.erase(load.changed_at);
  load.changed_at = ++sequence_;
  changes_.emplace_hint(changes_.end(), load.changed_at, node.id);
  if (load.rank) least_loaded_.erase(*load.rank);
  load.rank.reset();
  if (node.status.state != NodeState::kReady || node.spec.availability != Availability::kActive ||
      is_impaired(node)) {
    return;
  }
  load.rank.emplace(load.tasks - load.stopping_tasks, node.id);
  least_loaded_.insert(*load.rank);
}

void Scheduler::set_node(const Node& node, const Resources& capacity) {
  Load& load = loads_[node.id];
  load.node = node;
  load.capacity = capacity;
  note_change(load);
}

void Scheduler::remove_node(const NodeId& id) {
  const auto removed = loads_.extract(id);
  if (removed.empty()) return;
  changes_.erase(removed.mapped().changed_at);
  if (removed.mapped().rank) least_loaded_.erase(*removed.mapped().rank);
  rankings_.clear();
  uses_.clear();
}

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
  note_change(load);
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
  note_change(load);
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
  note_change(found->second);
}

void Scheduler::note_failure(const NodeId& node, const ServiceId& service, WallTime now) {
  const auto found = loads_.find(node);
  if (found == loads_.end()) return;
  std::vector<WallTime>& times = found->second.failures[service];
  std::erase_if(times, [&](WallTime time) { return time + kFailuresWithin < now; });
  if (times.size() == kMostFailures) times.erase(times.begin());
  times.push_back(now);
  note_change(found->second);
}

std::optional<Obstacle> Scheduler::lacks_resources(const Load& load, const Resources& wanted) {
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

std::optional<Obstacle> Scheduler::excludes(const Node& node, const TaskSpec& spec) {
  if (is_daemon_down(node)) return Obstacle{"shoald is down", "see `shoal node ls`"};
  if (is_cut_off(node)) return Obstacle{"no session with the managers", "see `shoal node ls`"};
  if (node.status.state != NodeState::kReady) return Obstacle{"status is not ready", ""};
  if (is_shutting_down(node)) return Obstacle{"the host is shutting down", ""};
  if (node.spec.availability == Availability::kPause) return Obstacle{"availability is pause", ""};
  if (node.spec.availability == Availability::kDrain) return Obstacle{"availability is drain", ""};
  for (const std::string& text : spec.placement.constraints) {
    const auto constraint = Constraint::parse(text);
    if (constraint && constraint->allows(node)) continue;
    return Obstacle{"constraint " + printable(text) + " not satisfied",
                    "change the constraint or the node"};
  }
  if (!supports_platform(node.description, spec.placement.platforms)) {
    return Obstacle{"unsupported platform", "use an image that is built for the node's platform"};
  }
  if (!has_runtime(node.description, spec.runtime)) {
    return Obstacle{format("runtime {} not available", printable(spec.runtime)),
                    "install the runtime, add it to runtimes and restart shoald"};
  }
  return std::nullopt;
}

std::optional<Obstacle> Scheduler::why_not(const Load& load, const Service& service,
                                           const TaskSpec& spec) const {
  const Node& node = load.node;
  if (auto obstacle = excludes(node, spec)) return obstacle;
  if (auto obstacle = lacks_resources(load, spec.reserved)) return obstacle;
  const auto own = load.of_service.find(service.id);
  const uint32_t limit = spec.placement.most_per_node;
  if (limit != 0 && own != load.of_service.end() && own->second >= limit) {
    return Obstacle{"replica limit of " + std::to_string(limit) + " reached",
                    "raise --replicas-max-per-node or add a node"};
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
  if (is_hung(node)) return Obstacle{node.status.message, "see `shoal status` on the node", true};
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

bool Scheduler::only_hangs(const NodeId& node, const Service& service, const TaskSpec& spec) const {
  const auto found = loads_.find(node);
  return found != loads_.end() &&
         why_not(found->second, service, spec).value_or(Obstacle()).is_hang;
}

template <typename Test>
NodeId Scheduler::try_least_loaded(const Service& service, const TaskSpec& spec, const Test& test) {
  size_t tried = 0;
  for (const auto& [tasks, id] : least_loaded_) {
    if (++tried > kMaxTriedNodes) break;
    ++visited_nodes_;
    const Load& load = loads_.at(id);
    if (test(load) && !why_not(load, service, spec)) return id;
  }
  return {};
}

void Scheduler::drop_ranking(const ServiceId& service) {
  const auto dropped = rankings_.extract(service);
  if (!dropped.empty()) uses_.erase(dropped.mapped().used_at);
}

Scheduler::Ranked& Scheduler::ranked(const Service& service, const TaskSpec& spec) {
  const auto [found, fresh] = rankings_.try_emplace(service.id);
  Ranked& out = found->second;
  uses_.erase(out.used_at);
  if (fresh || out.spec != spec || out.ports != service.spec.ports) {
    out = {spec, service.spec.ports};
    for (const std::string& text : spec.placement.spread) {
      if (auto label = spread_label(text)) out.spread.push_back(*std::move(label));
    }
  }
  while (!uses_.empty() && rankings_.size() * loads_.size() > kMaxRankedNodes) {
    drop_ranking(uses_.begin()->second);
  }
  out.used_at = ++sequence_;
  uses_.emplace(out.used_at, service.id);
  return out;
}

const Ranking& Scheduler::update(Ranked& ranked, const Service& service, WallTime now) {
  const auto rank = [&](const NodeId& id) {
    ++visited_nodes_;
    const Load& load = loads_.at(id);
    const std::optional<WallTime> failing = load.failing_until(service.id, now);
    if (failing) ranked.failing.emplace(*failing, id);
    std::vector<std::string> groups;
    groups.reserve(ranked.spread.size());
    for (const NodeLabel& label : ranked.spread) groups.push_back(label.group_of(load.node));
    ranked.ranking.set({failing || is_impaired(load.node), load.active_tasks(service.id),
                        load.tasks - load.stopping_tasks, id},
                       std::move(groups), why_not(load, service, ranked.spec));
  };
  while (!ranked.failing.empty() && ranked.failing.begin()->first < now) {
    rank(ranked.failing.extract(ranked.failing.begin()).value().second);
  }
  for (auto change = changes_.upper_bound(ranked.ranked_at); change != changes_.end(); ++change) {
    rank(change->second);
  }
  ranked.ranked_at = sequence_;
  return ranked.ranking;
}

bool Scheduler::has_room(const Service& service, const TaskSpec& spec, WallTime now) {
  return !try_least_loaded(service, spec, [](const Load&) { return true; }).empty() ||
         update(ranked(service, spec), service, now).has_suitable_node();
}

Scheduler::Placed Scheduler::place(const Service& service, const TaskSpec& spec, size_t count,
                                   WallTime now, std::span<const Avoided> avoided) {
  Placed placed;
  Ranked* own = spec.placement.spread.empty() ? nullptr : &ranked(service, spec);
  for (size_t i = 0; i < count; ++i) {
    const auto failed_on = avoided.empty() ? std::span<const NodeId>() : std::span(avoided[i]);
    const auto cannot_be_beaten = [&](const Load& load) {
      return load.active_tasks(service.id) == 0 && !load.failing_until(service.id, now) &&
             std::ranges::count(failed_on, load.node.id) == 0;
    };
    NodeId node = own == nullptr ? try_least_loaded(service, spec, cannot_be_beaten) : NodeId();
    if (node.empty()) {
      if (own == nullptr) own = &ranked(service, spec);
      node = update(*own, service, now).best(failed_on);
    }
    if (node.empty()) {
      placed.refusal = explain(own->ranking.obstacles());
      break;
    }
    put(loads_.at(node), service, spec);
    placed.nodes.push_back(node);
  }
  return placed;
}

}  // namespace shoal::manager
