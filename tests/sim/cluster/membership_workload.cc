#include "tests/sim/cluster/membership_workload.h"

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <stdexcept>
#include <tuple>
#include <utility>

#include "manager/orchestrator/recovery_wait.h"
#include "model/settings/service_labels.h"
#include "tests/sim/cluster/judge/data_lasts.h"
#include "tests/sim/cluster/manager_calls.h"

namespace shoal::cluster_sim {
namespace {

using manager::Role;

constexpr Duration kPoll = 200ms;
constexpr Duration kCommandTimeout = 90s;
constexpr Duration kPatience = 60s;
// The judge expects a member back before the operator helps it.
constexpr Duration kTimeToReturn = 100s;
constexpr Duration kReboot = 3s;
constexpr int kAttempts = 3;

// Returns the entries of all `--label-add shoal.release=...` in the text.
std::set<std::string> released_by(const std::string& text) {
  const std::string key = std::string(manager::kReleaseLabel) + '=';
  std::set<std::string> entries;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (!word.starts_with(key)) continue;
    std::istringstream list(word.substr(key.size()));
    for (std::string entry; std::getline(list, entry, ',');) entries.insert(entry);
  }
  return entries;
}

}  // namespace

// Its methods block the thread of one step.
class MembershipWorkload::Procedure {
 public:
  Procedure(MembershipWorkload& owner, BlockingThread& thread)
      : owner_(owner), cluster_(owner.run_.cluster), user_(owner.run_.user), thread_(thread) {}

  Status perform(const Step& step, HostIndex host) {
    fails_at_ = step.fails_at;
    variant_ = step.variant;
    switch (step.action) {
      case Action::kLeave:
        return leave(host);
      case Action::kJoinAgain:
        return join(host, variant_ % 4 == 0 ? Role::kManager : Role::kWorker);
      case Action::kMove:
        cluster_.network().move(host);
        return ok_status();
      case Action::kReplaceManagers:
        return replace_managers(host);
      case Action::kBackup:
        return wait(user_.back_up([&kept = owner_.backup_](auto made) { kept = std::move(made); }));
      case Action::kDestroyManagers:
      case Action::kDamageManagers:
      case Action::kManagersAway:
        return lose_managers(step);
      case Action::kRestore:
        return restore(host);
      case Action::kForceNewCluster:
        return force_new_cluster();
      case Action::kSettleSplit:
        return settle_split();
      case Action::kRemoveLostNodes:
        return remove_lost_nodes();
      case Action::kReleaseSlots:
        return release_slots();
      default:
        throw std::logic_error("not a step of the membership: " + describe(step));
    }
  }

  // The judge finds out afterwards whether these commands have had their effect.
  void wind_up() {
    if (!wait_for_leader() && owner_.managers_lost_ && !force_new_cluster() && !restore(0)) {
      // A former manager that the cluster has rejected refuses a restore until it has left.
      for (const HostIndex host : hosts_where(&Procedure::lacks_state)) {
        if (cluster_.leader() == nullptr && leave(host)) std::ignore = restore(host);
      }
    }
    if (!wait_for_leader()) return;
    if (!thread_.poll(kPatience, 1s, [this] { return !former_leader(); }) && !settle_split()) {
      // The two sides have never met, so the operator ends the former one.
      for (const HostIndex host : hosts_where(&Procedure::is_former_manager)) {
        std::ignore = leave(host);
      }
    }
    forget_split();
    for (const HostIndex host : hosts_where(&Procedure::is_unknown)) {
      if (leave(host)) std::ignore = join(host, Role::kWorker);
    }
    const auto all_back = [this] { return hosts_where(&Procedure::is_away).empty(); };
    if (owner_.has_steps_ && !thread_.poll(kTimeToReturn, 1s, all_back)) {
      for (const HostIndex host : hosts_where(&Procedure::is_away)) {
        std::ignore = join(host, Role::kWorker);
      }
    }
    std::ignore = remove_lost_nodes();
    if (!owner_.has_steps_) return;
    // The release of a recovery's wait may bring out a slot that waits for its node.
    for (int round = 0; round < kAttempts; ++round) {
      thread_.sleep(5s);
      std::ignore = release_slots();
    }
  }

 private:
  using Command = std::function<void(Daemon&, const Daemon::Done&)>;

  std::vector<HostIndex> hosts_where(bool (Procedure::*holds)(HostIndex) const) const {
    std::vector<HostIndex> found;
    for (HostIndex offset = 0; offset < cluster_.size(); ++offset) {
      const auto host = static_cast<HostIndex>((variant_ / 4 + offset) % cluster_.size());
      if ((this->*holds)(host)) found.push_back(host);
    }
    return found;
  }
  bool is_manager(HostIndex host) const {
    const std::optional<node::Identity>& identity = cluster_.machine(host).identity;
    return identity && identity->is_manager();
  }
  bool has_state(HostIndex host) const { return cluster_.machine(host).manager_files.raft_id != 0; }
  bool runs_manager(HostIndex host) const { return cluster_.manager(host) != nullptr; }
  bool lacks_state(HostIndex host) const {
    return is_manager(host) && !has_state(host) && cluster_.worker(host) != nullptr;
  }
  bool is_empty(HostIndex host) const {
    return !cluster_.has_joined(host) && cluster_.daemon(host) != nullptr;
  }
  bool is_former_manager(HostIndex host) const {
    return runs_manager(host) && cluster_.manager(host)->generation() < cluster_.generation();
  }
  // These three use the leader's list of nodes.
  bool is_unknown(HostIndex host) const {
    const ManagerDaemon* const leader = cluster_.leader();
    const NodeId& node = cluster_.machine(host).node.id;
    return leader != nullptr && cluster_.has_joined(host) &&
           leader->store().node(node) == nullptr && !leader->store().was_removed(node);
  }
  bool is_listed(HostIndex host, bool ready) const {
    const ManagerDaemon* const leader = cluster_.leader();
    if (leader == nullptr || !cluster_.has_joined(host)) return false;
    const manager::Node* const node = leader->store().node(cluster_.machine(host).node.id);
    return node != nullptr && ready == cluster_.has_session(host);
  }
  bool is_away(HostIndex host) const { return is_listed(host, false); }
  bool is_ready_worker(HostIndex host) const { return is_listed(host, true) && !is_manager(host); }

  std::optional<HostIndex> former_leader() const {
    for (const HostIndex host : hosts_where(&Procedure::is_former_manager)) {
      if (cluster_.manager(host)->is_leader()) return host;
    }
    return std::nullopt;
  }
  bool wait_for_leader() {
    return thread_.poll(kPatience, kPoll, [this] { return cluster_.leader() != nullptr; });
  }

  Status wait(const Operator::Outcome& outcome) {
    thread_.poll(2 * Operator::kDeadline, kPoll, [&outcome] { return outcome->has_value(); });
    return outcome->value_or(internal_error("a request outlived its deadline"));
  }

  // Runs a command on the host, and returns when it has ended or the host has booted again.
  Status run(HostIndex host, const std::string& what, const Command& command) {
    Daemon* const daemon = cluster_.daemon(host);
    if (daemon == nullptr) return conflict("no daemon runs on " + host_name(host));
    World& world = cluster_.world();
    world.trace("operator", what + " on " + host_name(host));
    const std::shared_ptr<Process> process = cluster_.network().host(host).process;
    Machine& machine = cluster_.machine(host);
    const Job blow = [&owner = owner_, host] {
      owner.run_.world.trace("step", "power failure during a command host=" + host_name(host));
      owner.faults_.begin({.action = Action::kPowerFailure, .lasts = kReboot}, host, host);
    };
    machine.fuse = {std::exchange(fails_at_, 0), blow};
    const auto answer = std::make_shared<std::optional<Status>>();
    process->post([=, &machine] {
      command(*daemon, [answer, &machine](const Status& status) {
        *answer = status;
        machine.fuse = {};
      });
    });
    thread_.poll(kCommandTimeout, kPoll, [&] { return answer->has_value() || !process->alive(); });
    machine.fuse = {};
    if (!process->alive()) thread_.sleep(kReboot + 3s);
    Status status = answer->value_or(unavailable("the daemon did not answer"));
    if (!status) world.trace("operator", what + " failed: " + status.error().message);
    return status;
  }

  // Repeats a command after a transient error, unless it has had its effect.
  Status insist(HostIndex host, const std::string& what, const Command& command,
                const std::function<bool()>& took_effect) {
    for (int attempt = 1;; ++attempt) {
      Status status = run(host, what, command);
      if (status || !is_transient(status.error()) || attempt == kAttempts) return status;
      if (took_effect()) return ok_status();
    }
  }

  Status leave(HostIndex host) {
    if (is_manager(host) && !owner_.backup_) return conflict("there is no backup");
    const auto gone = [this, host] { return !cluster_.has_joined(host); };
    const auto attempt = [&](bool force) {
      const bool manages = is_manager(host);
      const auto entry = owner_.run_.ledger.leaving.insert(host);
      Status status = insist(
          host, force ? "leave by force" : "leave",
          [force](Daemon& daemon, const auto& done) { daemon.leave(force, done); }, gone);
      owner_.run_.ledger.leaving.erase(entry);
      owner_.managers_lost_ |= manages;
      return status;
    };
    const uint32_t fails_at = fails_at_;
    if (attempt(false)) return ok_status();
    fails_at_ = fails_at;
    return attempt(true);
  }

  Status join(HostIndex host, Role role) {
    const auto command = [&user = user_, role](Daemon& daemon, const auto& done) {
      daemon.join(user.managers(), role, done);
    };
    return insist(host, "join", command, [this, host] { return is_listed(host, true); });
  }

  // A worker is promoted, or joins again as a manager. The others are demoted, and may leave.
  Status replace_managers(HostIndex away) {
    std::vector<HostIndex> workers = hosts_where(&Procedure::is_ready_worker);
    std::erase(workers, away);
    if (workers.empty()) return conflict("no worker can become a manager");
    const HostIndex next = workers.front();
    const std::vector<HostIndex> old = hosts_where(&Procedure::is_manager);
    if (variant_ % 2 == 0) {
      SHOAL_TRY(wait(user_.set_role(next, Role::kManager)));
    } else {
      SHOAL_TRY(leave(next));
      SHOAL_TRY(join(next, Role::kManager));
    }
    const auto votes = [&] {
      return runs_manager(next) && cluster_.manager(next)->assembly().has_joined();
    };
    if (!thread_.poll(kPatience, kPoll, votes)) return unavailable("the new manager does not vote");
    for (const HostIndex host : old) SHOAL_TRY(wait(user_.set_role(host, Role::kWorker)));
    thread_.sleep(3s);
    if (variant_ / 2 % 2 == 0) return ok_status();
    for (const HostIndex host : old) SHOAL_TRY(leave(host));
    return ok_status();
  }

  Status lose_managers(const Step& step) {
    if (!owner_.backup_) return conflict("there is no backup");
    std::vector<HostIndex> lost = hosts_where(&Procedure::is_manager);
    if (lost.size() <= step.amount) return conflict("there are too few managers");
    lost.resize(lost.size() - step.amount);
    owner_.managers_lost_ = true;
    Step fault{.action = Action::kPowerFailure, .lasts = step.lasts};
    if (step.action == Action::kDamageManagers) fault.action = Action::kDaemonCrash;
    if (step.action == Action::kManagersAway && variant_ % 4 == 0) {
      fault.action = Action::kIsolation;
    }
    for (const HostIndex host : lost) {
      if (step.action == Action::kDamageManagers) cluster_.reset_manager(host);
      owner_.faults_.begin(fault, host, host);
      if (step.action == Action::kDestroyManagers) cluster_.replace_disk(host);
    }
    thread_.sleep(step.lasts);
    return ok_status();
  }

  Status recover(HostIndex host, const std::string& what, const Command& command) {
    const uint64_t before = cluster_.generation();
    SHOAL_TRY(insist(host, what, command, [&] {
      return runs_manager(host) && cluster_.manager(host)->generation() > before;
    }));
    owner_.managers_lost_ = false;
    return ok_status();
  }

  // The operator prefers a manager that has lost its state, and then a host that is in no cluster.
  Status restore(HostIndex otherwise) {
    if (!owner_.backup_) return conflict("there is no backup");
    std::vector<HostIndex> hosts = hosts_where(&Procedure::lacks_state);
    if (hosts.empty()) hosts = hosts_where(&Procedure::is_empty);
    const HostIndex host = hosts.empty() ? otherwise : hosts.front();
    const ManagerDaemon* const leader = cluster_.leader();
    if (leader != nullptr &&
        cluster_.network().passes(host, leader->process().host(), kClusterPort)) {
      return conflict("the cluster has a leader");
    }
    if (hosts.empty()) SHOAL_TRY(leave(host));
    return recover(host, "restore", [backup = *owner_.backup_](Daemon& daemon, const auto& done) {
      daemon.restore(backup, done);
    });
  }

  Status force_on(HostIndex host) {
    return recover(host, "force a new cluster",
                   [](Daemon& daemon, const auto& done) { daemon.force_new_cluster(done); });
  }

  // The operator picks the manager whose log ends highest.
  Status force_new_cluster() {
    std::vector<HostIndex> hosts = hosts_where(&Procedure::runs_manager);
    std::ranges::stable_sort(hosts, std::greater(), [this](HostIndex host) {
      const ManagerDaemon& manager = *cluster_.manager(host);
      return std::tuple(!is_cut_off(host), manager.generation(), manager.raft_status().last_index);
    });
    if (hosts.empty()) hosts = hosts_where(&Procedure::lacks_state);
    if (hosts.empty()) return conflict("no manager is left");
    return force_on(hosts.front());
  }
  bool is_cut_off(HostIndex host) const {
    for (HostIndex other = 0; other < cluster_.size(); ++other) {
      if (other != host && cluster_.network().passes(host, other, kClusterPort)) return false;
    }
    return true;
  }

  Status settle_split() {
    const std::optional<HostIndex> host = former_leader();
    const auto warns = [this](HostIndex each) {
      return std::ranges::count(cluster_.manager(each)->process().warnings(),
                                WarningCode(Code::kClusterSplit), &HealthWarning::code) > 0;
    };
    if (!host || !warns(*host)) return conflict("no manager warns of a split");
    SHOAL_TRY(variant_ % 2 == 0 ? wait(user_.yield(*host)) : force_on(*host));
    thread_.poll(kPatience, 1s, [this] { return !former_leader(); });
    return ok_status();
  }

  // The former managers that paused the restored cluster may have ended without a word.
  void forget_split() {
    if (hosts_where(&Procedure::is_paused).empty()) return;
    thread_.sleep(10s);
    for (const HostIndex host : hosts_where(&Procedure::is_paused)) {
      std::ignore = run(host, "forget the split", [](Daemon& daemon, const auto& done) {
        ManagerDaemon* const own = daemon.manager();
        done(own != nullptr ? own->succession().forget() : ok_status());
      });
    }
  }
  bool is_paused(HostIndex host) const {
    return runs_manager(host) && cluster_.manager(host)->succession().is_paused();
  }

  // These nodes have left, or their hosts have lost their disks.
  Status remove_lost_nodes() {
    const ManagerDaemon* const leader = cluster_.leader();
    if (leader == nullptr) return unavailable("there is no leader");
    std::vector<NodeId> lost;
    for (const manager::Node* node : leader->store().nodes()) {
      const std::optional<node::Identity>& identity =
          cluster_.machine(cluster_.network().host_of(node->id).value_or(0)).identity;
      if (!identity || identity->node != node->id) lost.push_back(node->id);
    }
    Status status = not_found("no node is lost");
    for (const NodeId& node : lost) status = wait(user_.remove_node(node));
    return status;
  }

  // The operator runs the commands that the warnings name, but first makes sure that each task of
  // the service that still runs is known to the managers. The database may start empty only if its
  // rows are lost.
  Status release_slots() {
    const ManagerDaemon* const leader = cluster_.leader();
    if (leader == nullptr) return unavailable("there is no leader");
    const manager::Store& store = leader->store();
    const auto is_known = [&store](const auto& each) {
      const manager::Task* const task = store.task(each.second->task);
      return task != nullptr && task->desired == manager::TaskState::kRunning &&
             task->status.state == manager::TaskState::kRunning &&
             store.node(task->node_id) != nullptr &&
             store.node(task->node_id)->status.state == manager::NodeState::kReady;
    };
    std::map<std::string, std::string> labels;
    for (const manager::Service* service : store.services()) {
      if (!std::ranges::all_of(cluster_.running(service->spec.name), is_known)) continue;
      std::string text;
      if (const auto warning = recovery_warning(store, *service)) text = warning->text() + ' ';
      for (const manager::Task* task : store.tasks_of(service->id)) {
        if (task->desired <= manager::TaskState::kRunning) text += task->status.message + ' ';
      }
      Rows& rows = owner_.run_.ledger.rows;
      const bool has_rows = rows.services.contains(service->spec.name);
      const bool keeps_data = has_rows && !judge::are_lost(rows, cluster_);
      std::string entries;
      for (const std::string& each : released_by(text)) {
        if (keeps_data && each != recovery_token(store)) continue;
        entries += (entries.empty() ? "" : ",") + each;
        rows.released |= has_rows && !keeps_data;
      }
      if (!entries.empty()) labels[service->spec.name] = entries;
    }
    Status status = not_found("no slot waits");
    for (const auto& [service, value] : labels) {
      status = wait(user_.update(service, "release " + value + " of",
                                 [value = value](manager::ServiceSpec& spec) {
                                   spec.labels[manager::kReleaseLabel] = value;
                                 }));
    }
    return status;
  }

  MembershipWorkload& owner_;
  Cluster& cluster_;
  Operator& user_;
  BlockingThread& thread_;
  uint32_t fails_at_ = 0;  // of the next command
  uint64_t variant_ = 0;
};

Operator::Outcome MembershipWorkload::begin(const std::function<Status(Procedure&)>& work) {
  World& world = run_.world;
  BlockingThread& thread =
      threads_.emplace_back(world, [&world](Job job) { world.after(0s, std::move(job)); });
  auto outcome = std::make_shared<std::optional<Status>>();
  thread.queue([this, &thread, work, outcome] {
    Procedure procedure(*this, thread);
    *outcome = work(procedure);
  });
  return outcome;
}

Operator::Outcome MembershipWorkload::perform(const Step& step, HostIndex host) {
  has_steps_ = true;
  return begin([step, host](Procedure& procedure) { return procedure.perform(step, host); });
}

void MembershipWorkload::wind_up() {
  const auto finish = [this] {
    const bool ended = run_.world.run_until(
        30min, [this] { return std::ranges::all_of(threads_, &BlockingThread::idle); });
    require(ended, "a procedure of the operator does not end");
  };
  finish();
  begin([](Procedure& procedure) {
    procedure.wind_up();
    return ok_status();
  });
  finish();
}

}  // namespace shoal::cluster_sim
