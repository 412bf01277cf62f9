#include "manager/scheduler/scheduler.h"

#include <algorithm>
#include <tuple>

#include "manager/scheduler/constraint.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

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
  return text + (text == "1" ? " processor" : " processors");
}

}  // namespace

// Nodes with one value of a label, or all that are left under the innermost.
struct Scheduler::Branch {
  using Place = std::tuple<bool, size_t, size_t, NodeId, Load*>;  // the least is taken first

  size_t tasks = 0;  // of the service
  std::map<std::string, Branch> values;
  std::set<Place> places;

  bool empty() const { return values.empty() && places.empty(); }

  Branch* lightest() {
    const auto found = std::min_element(
        values.begin(), values.end(),
        [](const auto& a, const auto& b) { return a.second.tasks < b.second.tasks; });
    return found == values.end() ? nullptr : &found->second;
  }
};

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
  for (const ServicePort& port : service.spec.ports) {
    if (port.mode == PublishMode::kHost && port.published != 0) {
      load.ports.emplace(port.protocol, port.published);
    }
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
  for (const ServicePort& port : service.spec.ports) {
    if (port.mode == PublishMode::kHost) load.ports.erase({port.protocol, port.published});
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

// A short reason that many nodes can share, or nothing.
std::string Scheduler::why_not(const Load& load, const Service& service, const TaskSpec& spec) {
  const Node& node = load.node;
  if (node.status.state != NodeState::kReady) return "not ready";
  if (node.spec.availability == Availability::kPause) return "paused";
  if (node.spec.availability == Availability::kDrain) return "drained";
  if (!spec.files.empty() && node.description.state_version < kFilesVersion) {
    return "of an older shoald, which knows no secrets and configs: upgrade it";
  }
  for (const std::string& text : spec.placement.constraints) {
    const auto constraint = Constraint::parse(text);
    if (!constraint || !constraint->allows(node))
      return "not " + printable(text) + " (change the constraint, or the node)";
  }
  const Resources& wanted = spec.reserved;
  const Resources& has = load.capacity;
  if (has.memory != 0 && load.reserved.memory + wanted.memory > has.memory) {
    return "without " + megabytes(wanted.memory) + " to reserve (reserve less, or add a node)";
  }
  if (has.nano_cpus != 0 && load.reserved.nano_cpus + wanted.nano_cpus > has.nano_cpus) {
    return "without " + processors(wanted.nano_cpus) + " to reserve (reserve less, or add a node)";
  }
  const auto own = load.of_service.find(service.id);
  if (spec.placement.most_per_node != 0 && own != load.of_service.end() &&
      own->second >= spec.placement.most_per_node) {
    return "full: " + std::to_string(spec.placement.most_per_node) +
           " tasks of it are the most (raise --replicas-max-per-node, or add a node)";
  }
  const auto& features = node.description.features;  // none: not known
  const bool sctp = features.empty() ||
                    std::find(features.begin(), features.end(), kSctpFeature) != features.end();
  for (const ServicePort& port : service.spec.ports) {
    if (port.protocol == Protocol::kSctp && !sctp) {
      return "without SCTP (load the module sctp and start shoald again)";
    }
    if (port.mode == PublishMode::kHost && load.ports.contains({port.protocol, port.published})) {
      return "without port " + std::to_string(port.published) +
             ", which another task holds (publish another, or add a node)";
    }
  }
  return "";
}

std::string Scheduler::refuses(const NodeId& node, const Service& service,
                               const TaskSpec& spec) const {
  const auto found = loads_.find(node);
  return found == loads_.end() ? "not known" : why_not(found->second, service, spec);
}

Scheduler::Placed Scheduler::place(const Service& service, const TaskSpec& spec, size_t count,
                                   WallTime now) {
  std::vector<std::string> labels;
  for (const std::string& text : spec.placement.spread) {
    if (auto label = spread_label(text)) labels.push_back(*std::move(label));
  }
  const auto place_of = [&](Load& load) {
    const auto own = load.of_service.find(service.id);
    const auto failures = load.failures.find(service.id);
    const bool failing = failures != load.failures.end() &&
                         failures->second.size() == kMostFailures &&
                         failures->second.front() + kFailuresWithin >= now;
    return Branch::Place(failing, own == load.of_service.end() ? 0 : own->second, load.tasks,
                         load.node.id, &load);
  };

  Branch root;
  std::map<std::string, size_t> reasons;
  for (auto& [id, load] : loads_) {
    if (const std::string reason = why_not(load, service, spec); !reason.empty()) {
      ++reasons[reason];
      continue;
    }
    const Branch::Place place = place_of(load);
    Branch* branch = &root;
    for (const std::string& label : labels) {
      const auto value = load.node.spec.labels.find(label);
      branch = &branch->values[value == load.node.spec.labels.end() ? "" : value->second];
      branch->tasks += std::get<1>(place);
    }
    branch->places.insert(place);
  }

  Placed placed;
  while (placed.nodes.size() < count && !root.empty()) {
    std::vector<Branch*> way = {&root};
    while (Branch* next = way.back()->lightest()) way.push_back(next);
    std::set<Branch::Place>& places = way.back()->places;
    Load& load = *std::get<Load*>(*places.begin());
    places.erase(places.begin());
    put(load, service, spec);
    placed.nodes.push_back(load.node.id);
    for (Branch* branch : way) ++branch->tasks;
    if (const std::string reason = why_not(load, service, spec); reason.empty()) {
      places.insert(place_of(load));
    } else {
      ++reasons[reason];
    }
    for (size_t i = way.size(); i-- > 1 && way[i]->empty();) {
      std::erase_if(way[i - 1]->values, [&](const auto& value) { return &value.second == way[i]; });
    }
  }
  if (placed.nodes.size() == count) return placed;
  placed.refusal = loads_.empty() ? "the cluster has no nodes" : "no node can take it:";
  for (const auto& [reason, nodes] : reasons) {
    placed.refusal += (placed.refusal.back() == ':' ? " " : "; ") + std::to_string(nodes) +
                      (nodes == 1 ? " is " : " are ") + reason;
  }
  return placed;
}

}  // namespace shoal::manager
