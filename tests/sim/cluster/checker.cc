#include "tests/sim/cluster/checker.h"

#include <algorithm>
#include <utility>

#include "model/node_conditions.h"
#include "tests/sim/cluster/clients.h"

namespace shoal::cluster_sim {
namespace {

// The cluster is at rest when nothing is wrong and nothing is written for this long.
constexpr Duration kQuietTime = 20s;
constexpr size_t kMaxViolations = 10;

// Keeps `last` at Instant::max() while a condition holds, and at the time when it ended otherwise.
void track(Instant& last, bool holds, Instant now) {
  if (holds) {
    last = Instant::max();
  } else if (last == Instant::max()) {
    last = now;
  }
}

std::string name_of(const Container& container) { return container.record.container.spec().name(); }

// Returns "SERVICE.SLOT".
std::string slot_of(const Container& container) {
  const std::string name = name_of(container);
  return name.substr(0, name.rfind('.'));
}

}  // namespace

Checker::Checker(Cluster& cluster)
    : cluster_(cluster), faulty_until_(cluster.size(), Instant() - kAftermath) {
  cluster.watch_store(std::bind_front(&Checker::applied, this));
  for (HostIndex host = 0; host < cluster.size(); ++host) {
    cluster.machine(host).containerd.observer = {std::bind_front(&Checker::starting, this, host),
                                                 std::bind_front(&Checker::stopping, this, host)};
  }
}

void Checker::note_fault(HostIndex host, Instant until) {
  faulty_until_.at(host) = std::max(faulty_until_.at(host), until);
}

void Checker::violation(const std::string& text) {
  cluster_.world().trace("VIOLATION", text);
  if (violations_.size() < kMaxViolations) violations_.push_back(text);
}

void Checker::applied(raft::Index index, const std::vector<manager::Change>& changes) {
  if (index <= applied_) return;
  applied_ = index;
  for (const manager::Change& change : changes) {
    if (const auto* task = std::get_if<manager::Task>(&change.object)) {
      note(*task);
    } else if (const auto* service = std::get_if<manager::Service>(&change.object)) {
      note(*service, change.removed);
    } else if (const auto* node = std::get_if<manager::Node>(&change.object)) {
      note(*node);
    } else if (const auto* endpoint = std::get_if<manager::Endpoint>(&change.object)) {
      note(*endpoint, change.removed);
    }
  }
}

void Checker::note(const manager::Task& task) {
  const Instant now = cluster_.world().now();
  const SlotId slot(task.service_id, task.slot, task.slot == 0 ? task.node_id : NodeId());
  TaskFacts& facts =
      tasks_.try_emplace(task.id, TaskFacts{task.service_id, slot, {}, task.revision, now})
          .first->second;
  if (task.desired > manager::TaskState::kRunning) {
    facts.told_to_stop = std::min(facts.told_to_stop, now);
    return;
  }
  if (std::exchange(facts.told_to_stop, Instant::max()) != Instant::max()) {
    ++seen_["an eviction is undone"];
  }
  facts.reported = task.status.state == manager::TaskState::kRunning;
  const bool starts = task.desired == manager::TaskState::kRunning &&
                      task.status.state != manager::TaskState::kPending;
  if (!starts || !facts.node.empty()) return;
  facts.node = task.node_id;
  facts.extra = std::ranges::any_of(started_[slot], [this](const TaskFacts* other) {
    return other->told_to_stop == Instant::max() && nodes_.at(other->node).held == Instant::max();
  });
  started_[slot].push_back(&facts);
}

void Checker::note(const manager::Service& service, bool removed) {
  ServiceFacts& facts = services_.try_emplace(service.id, ServiceFacts{service}).first->second;
  if (removed) facts.shrunk = Instant::max();
  if (service.spec.replicas < facts.current.spec.replicas) facts.shrunk = cluster_.world().now();
  facts.ever_start_first |= service.spec.update.order == manager::UpdateOrder::kStartFirst;
  facts.current = service;
}

void Checker::note(const manager::Node& node) {
  NodeFacts& facts = nodes_[node.id];
  const bool down = node.status.state == manager::NodeState::kDown;
  if (down != (facts.down == Instant::max())) {
    cluster_.world().trace("store", node.description.hostname +
                                        (down ? " is down: " + node.status.message : " is ready"));
    ++seen_[down ? "a node is declared down" : "a node returns"];
  }
  if (is_held(node) && facts.held != Instant::max()) ++seen_["a node is held"];
  track(facts.held, is_held(node), cluster_.world().now());
  track(facts.down, down, cluster_.world().now());
  track(facts.drained, node.spec.availability == manager::Availability::kDrain,
        cluster_.world().now());
}

void Checker::note(const manager::Endpoint& endpoint, bool removed) {
  for (const Prefix& address : endpoint.addresses) {
    const auto owner = owners_.try_emplace({endpoint.network_id, address.ip}, endpoint.id).first;
    if (owner->second != endpoint.id) {
      violation("the store gives " + address.ip.str() + " to two endpoints");
    }
    if (removed) owners_.erase(owner);
  }
}

void Checker::starting(HostIndex host, const Container& container) {
  ++seen_["a task starts"];
  const bool stop_first = !services_.at(tasks_.at(container.task).service).ever_start_first;
  for (HostIndex other = 0; other < cluster_.size(); ++other) {
    const Machine& machine = cluster_.machine(other);
    for (const auto& [id, rival] : machine.containerd.containers) {
      if (!rival.runs()) continue;
      const auto both = [&, &old = rival] {
        return name_of(old) + " on " + host_name(other) + " and " + name_of(container) + " on " +
               host_name(host);
      };
      if (std::ranges::find_first_of(rival.addresses, container.addresses) !=
          rival.addresses.end()) {
        violation("two running containers have one address: " + both());
      }
      const TaskFacts& old = tasks_.at(rival.task);
      const bool same_service = old.service == tasks_.at(container.task).service;
      if (!stop_first || !same_service || slot_of(rival) != slot_of(container)) continue;
      // A node that resumes may start a task before it learns that the task has moved.
      const TaskFacts& own = tasks_.at(container.task);
      const bool moved = own.told_to_stop != Instant::max() &&
                         nodes_.at(cluster_.machine(host).node.id).down >= own.created;
      if (moved || nodes_.at(machine.node.id).down >= old.created) {
        ++seen_["a slot also runs on a lost node"];
      } else {
        violation("a stop-first slot runs twice: " + both());
      }
    }
  }
}

const char* Checker::reason_to_stop(HostIndex host, const TaskFacts& task) const {
  const ServiceFacts& service = services_.at(task.service);
  const NodeFacts& node = nodes_.at(cluster_.machine(host).node.id);
  if (task.revision != service.current.revision) return "an update";
  if (service.shrunk >= task.created) return "fewer replicas";
  if (node.drained >= task.created) return "a drain";
  if (task.extra) return "being extra";
  if (task.told_to_stop == Instant::max()) return nullptr;
  if (!task.reported && node.down >= task.created) return "a start that was never reported";
  if (started_.at(task.slot).back() == &task) return nullptr;
  if (node.held >= task.created && service.current.spec.replicas == 1) return "its extra task";
  const bool unheard = faulty_until_.at(host) >= task.told_to_stop - kAftermath;
  return unheard ? "a fault of its node" : nullptr;
}

void Checker::stopping(HostIndex host, const Container& container) {
  const TaskFacts& task = tasks_.at(container.task);
  // A task may still start after the managers have canceled it.
  if (!container.serves(std::min(task.told_to_stop, cluster_.world().now()))) return;
  const char* const reason = reason_to_stop(host, task);
  if (reason == nullptr) {
    return violation("a serving task is stopped without a reason: " + name_of(container) + " on " +
                     host_name(host));
  }
  ++seen_[std::string("a task is stopped for ") + reason];
}

std::string Checker::unrest_of(const manager::Store& store, const manager::Service& service) {
  const std::string& name = service.spec.name;
  const auto running = cluster_.running(name);
  const size_t wanted = service.is_global() ? cluster_.size() : service.spec.replicas;
  if (running.size() != wanted) {
    return name + " runs " + std::to_string(running.size()) + " of " + std::to_string(wanted) +
           " tasks";
  }
  for (const auto& [host, container] : running) {
    const manager::Task* const task = store.task(container->task);
    if (task == nullptr || task->desired != manager::TaskState::kRunning ||
        task->status.state != manager::TaskState::kRunning) {
      return "the managers do not know that " + name_of(*container) + " runs";
    }
  }
  const manager::UpdateState update = service.update.state;
  if (update == manager::UpdateState::kUpdating || update == manager::UpdateState::kRollingBack) {
    return "the update of " + name + " has not ended";
  }
  for (HostIndex host = 0; host < cluster_.size() && wanted > 0; ++host) {
    const uint16_t port = service.ports.front().published;
    if (std::string failure = send_request(cluster_, host, port); !failure.empty()) {
      return failure.append(", so a request to ")
          .append(name)
          .append(" fails on " + host_name(host));
    }
    const std::vector<Ip> backends = cluster_.machine(host).kernel.backends(port);
    if (std::set(backends.begin(), backends.end()).size() != wanted) {
      return host_name(host) + " does not use every task of " + name;
    }
  }
  return "";
}

std::string Checker::unrest() {
  if (!cluster_.all_ready()) return "not every node is ready";
  const manager::Store& store = cluster_.leader()->store();
  for (const manager::Service* service : store.services()) {
    if (std::string why = unrest_of(store, *service); !why.empty()) return why;
  }
  for (HostIndex host = 0; host < cluster_.size(); ++host) {
    const ManagerDaemon* const other = cluster_.manager(host);
    if (other != nullptr && other->store().applied_index() != store.applied_index()) {
      return "the manager on " + host_name(host) + " is behind";
    }
    for (const auto& [id, container] : cluster_.machine(host).containerd.containers) {
      if (store.task(container.task) == nullptr) return name_of(container) + " is left over";
    }
  }
  return "";
}

void Checker::expect_rest(Duration timeout) {
  World& world = cluster_.world();
  Instant quiet_since = world.now();
  raft::Index applied = applied_;
  std::string last_unrest;
  const bool rests = world.run_until(timeout + kQuietTime, [&] {
    std::string why = unrest();
    if (std::exchange(applied, applied_) != applied_ && why.empty())
      why = "the store still changes";
    if (why.empty()) return world.now() - quiet_since >= kQuietTime;
    quiet_since = world.now();
    last_unrest = std::move(why);
    return false;
  });
  if (!rests) violation("the cluster does not come to rest: " + last_unrest);
}

}  // namespace shoal::cluster_sim
