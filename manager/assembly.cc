#include "manager/assembly.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "manager/dispatcher/withdrawn_tasks.h"
#include "manager/recovery/verdict.h"
#include "manager/voter_health.h"
#include "model/spec/task_spec.h"

namespace shoal::manager {
namespace {

constexpr Duration kHousekeeping = std::chrono::seconds(2);
// A learner becomes a voter soon after it has caught up.
constexpr Duration kHousekeepingOfLearners = std::chrono::milliseconds(200);

}  // namespace

Assembly::Assembly(NodeId self, Ports ports, Hooks hooks)
    : self_(self),
      ports_(std::move(ports)),
      hooks_(std::move(hooks)),
      raft_timer_(ports_.strand.make_timer()),
      housekeeping_timer_(ports_.strand.make_timer()),
      calls_(ports_.strand, *this, ports_.connect),
      members_(*this),
      dispatcher_(ports_.strand, ports_.clock, *this, ports_.life_signs, ports_.leader_link),
      gossip_keys_(ports_.clock, *this, dispatcher_.core(), ports_.life_signs),
      network_updater_(ports_.strand, ports_.clock, *this, dispatcher_.core()),
      data_mover_(ports_.strand, ports_.clock, *this, dispatcher_),
      copy_marker_(ports_.strand, ports_.clock, *this, dispatcher_),
      inviter_(ports_.store, dispatcher_.core(), self_, ports_.life_signs),
      orchestrator_(
          ports_.strand, ports_.clock, *this, LeaderTime{[this](WallTime) {
            return dispatcher_.core().liveness().memory().time_with_leader(ports_.clock.now());
          }}),
      log_calls_(ports_.strand, *this, calls_, dispatcher_.logs()),
      api_(ports_.strand, *this, calls_, members_, log_calls_) {
  gossip_keys_.store_changed();
  api_.set_health_source([this](const Node& node) { return dispatcher_.core().health_of(node); });
  api_.set_tunnel_source(std::bind_front(&DispatcherServer::tunnel_of, &dispatcher_));
  api_.set_node_relay(std::bind_front(&DispatcherServer::call_node, &dispatcher_));
  api_.set_exec_ports(
      {[this](const NodeId& node) { return dispatcher_.core().stream_of(node).has_value(); },
       std::bind_front(&DispatcherServer::call_node, &dispatcher_),
       std::bind_front(&DispatcherServer::emit_service_event, &dispatcher_),
       std::bind_front(&DispatcherServer::emit_node_event, &dispatcher_)});
  api_.set_split_commands(hooks_.yield, hooks_.forget);
  api_.set_network_updater(std::bind_front(&NetworkUpdater::serve, &network_updater_));
  api_.set_data_mover(std::bind_front(&DataMover::serve, &data_mover_));
  dispatcher_.set_progress_sink(std::bind_front(&NetworkUpdater::reported, &network_updater_));
  dispatcher_.set_copy_sink(std::bind_front(&OrchestratorLoop::copies_reported, &orchestrator_));
  orchestrator_.set_copy_asker(std::bind_front(&DispatcherServer::ask_for_copies, &dispatcher_));
}

raft::Driver& Assembly::make_driver(raft::RaftId id, std::vector<raft::Member> peers,
                                    raft::Transport& transport) {
  raft_id_ = id;
  raft::DriverConfig config = driver_config(id, std::move(peers));
  config.tables_wait = ports_.tables_wait;
  raft::Observer& observer = *this;
  driver_ = std::make_unique<raft::Driver>(std::move(config), ports_.log, transport, ports_.machine,
                                           ports_.clock, *raft_timer_, ports_.rng, observer);
  proposer_ = std::make_unique<Proposer>(ports_.strand, *this, *driver_, ports_.last_answer);
  follow_raft_settings();
  members_.attach(driver_.get());
  return *driver_;
}

void Assembly::stop() {
  if (std::exchange(stopped_, true)) return;
  housekeeping_timer_->cancel();
  network_updater_.stop();
  data_mover_.stop();
  copy_marker_.stop();
  orchestrator_.stop();
  log_calls_.stop();
  dispatcher_.stop();
  // The driver answers the calls that are under way, so it stops before them.
  if (driver_) driver_->stop();
  calls_.stop();
}

void Assembly::receive(raft::Message message) {
  const auto recovering = [this] {
    return driver_->core() != nullptr && driver_->core()->recovery().active();
  };
  const bool was_recovering = recovering();
  driver_->receive(std::move(message));
  if (driver_->core() == nullptr || recovering() == was_recovering) return;
  const raft::Index last_index = driver_->core()->log().last_index();
  if (was_recovering) {
    log::info("manager", "recovered from the rollback, voting again last_index={}", last_index);
  } else {
    log::warn("manager",
              "this manager was rolled back, and does not vote until it has caught up "
              "last_index={}",
              last_index);
  }
}

void Assembly::applied(const std::vector<Change>& changes) {
  gossip_keys_.store_changed();
  for (const Change& change : changes) {
    if (std::holds_alternative<Cluster>(change.object)) follow_raft_settings();
  }
  dispatcher_.applied(changes);
  network_updater_.store_changed();
  data_mover_.store_changed();
  copy_marker_.applied(changes);
  orchestrator_.applied(changes);
}

void Assembly::store_replaced() {
  gossip_keys_.store_changed();
  follow_raft_settings();
  dispatcher_.store_replaced();
  network_updater_.store_changed();
  data_mover_.store_changed();
  orchestrator_.store_replaced();
}

void Assembly::follow_raft_settings() {
  const Cluster* cluster = store().cluster();
  if (cluster == nullptr || !driver_) return;
  const raft::DriverConfig defaults;
  driver_->set_compaction(cluster->settings.snapshot_interval.value_or(defaults.snapshot_entries),
                          cluster->settings.kept_log_entries.value_or(defaults.keep_entries));
}

void Assembly::on_leader_change(raft::RaftId leader, raft::Term term, bool is_self) {
  if (stopped_) return;
  log::info("manager", "raft leader changed leader={} term={} self={}", leader, term, is_self);
  hooks_.leader_changing(leader, is_self);
  const raft::RaftStatus raft = driver_->status();
  if (!raft.error.empty()) {
    log::error("manager", "this manager has stopped participating in raft error={}", raft.error);
  } else if (leader == 0 && (raft.log_stalled || raft.tables_stalled)) {
    log::warn("manager", "a disk write is overdue, so another manager should lead write={}",
              raft.log_stalled ? "log" : "tables");
  }
  // The driver is the caller, and the parts may call it again.
  ports_.strand.post([this, alive = lifetime_.watch()] {
    if (alive.ended() || stopped_) return;
    dispatcher_.leader_changed();
    gossip_keys_.leader_changed();
    network_updater_.leader_changed();
    data_mover_.leader_changed();
    copy_marker_.leader_changed();
    orchestrator_.leader_changed();
    calls_.leader_changed();
    log_calls_.leader_changed();
    hooks_.leader_changed();
    if (is_leader()) housekeeping();
  });
}

void Assembly::on_members(const std::vector<raft::Member>& members) {
  const bool member = std::any_of(members.begin(), members.end(), [this](const auto& candidate) {
    return candidate.id == raft_id_;
  });
  ports_.strand.post([this, gone = was_member_ && !member, alive = lifetime_.watch()] {
    if (alive.ended() || stopped_) return;
    calls_.leader_changed();  // The leader may have a new address.
    if (gone) hooks_.removed();
    if (!gone && is_leader()) housekeeping();  // There may be a learner.
  });
  was_member_ = member;
}

void Assembly::housekeeping() {
  if (stopped_ || !is_leader()) return housekeeping_timer_->cancel();
  const bool learners = members_.tick();
  gossip_keys_.tick();
  report_withdrawals();
  const Instant now = ports_.clock.now();
  const bool behind = dispatcher_.core().load().is_behind(now);
  if (std::exchange(was_behind_, behind) != behind) {
    log::info("manager", "the leader {} with its sessions", behind ? "is behind" : "has caught up");
  }
  std::function<bool(const Task&)> is_queued;
  if (behind || dispatcher_.core().queued_sessions() != 0) {
    is_queued = [this](const Task& task) { return dispatcher_.core().delays_stop(task); };
  }
  orchestrator_.pause_stops(is_queued);
  inviter_.tick(now);
  housekeeping_timer_->wake_at(
      ports_.clock.now() + (learners ? kHousekeepingOfLearners : kHousekeeping),
      lifetime_.guard([this] { housekeeping(); }));
}

void Assembly::report_withdrawals() {
  const Withdrawals* const all =
      ports_.life_signs != nullptr ? ports_.life_signs->withdrawals() : nullptr;
  if (all == nullptr || withdrawal_proposals_ != 0 || !dispatcher_.core().leading()) return;
  const Instant now = ports_.clock.now();
  const Liveness& liveness = dispatcher_.core().liveness();
  const std::map<NodeId, Instant> earlier = std::exchange(probed_, {});
  const auto fails_probe = [&](const NodeId& node) {
    if (!liveness.watches(node)) return false;
    const auto found = earlier.find(node);
    const bool open = found != earlier.end() && liveness.last_message(node) < found->second;
    probed_[node] = open ? found->second : now;
    return open && now - found->second >= kHousekeeping;
  };
  const SessionEvidence sessions{[&](const NodeId& node) { return liveness.is_excused(node, now); },
                                 fails_probe};
  std::vector<ReportTasks> ends =
      report_withdrawn_tasks(store(), *all, summarize_container, wall(), sessions);
  for (const auto& [node, when] : probed_) {
    if (when == now) dispatcher_.probe_session(node);
  }
  for (ReportTasks& reports : ends) {
    ++withdrawal_proposals_;
    propose({wall(), rng().next(), std::move(reports)},
            lifetime_.guard([this](const Result<Answer>&) { --withdrawal_proposals_; }));
  }
}

bool Assembly::has_joined() const {
  const Node* node = store().node(self_);
  if (!driver_ || node == nullptr || node->raft_id != raft_id_) return false;
  const auto members = driver_->members();
  return std::any_of(members.begin(), members.end(), [this](const raft::Member& member) {
    return member.id == raft_id_ && !member.learner;
  });
}

std::vector<HealthWarning> Assembly::raft_warnings(const raft::RaftStatus& status) const {
  std::vector<HealthWarning> out;
  if (auto own = own_raft_warning(status, store().node_name(self_))) out.push_back(std::move(*own));
  for (const raft::MemberStatus& member : status.members) {
    if (!member.health || member.reachable) continue;
    for (const Node* node : store().nodes()) {
      if (node->raft_id != member.member.id) continue;
      const bool explained = std::ranges::any_of(
          dispatcher_.core().health_of(*node), [](const HealthWarning& warning) {
            return warning.code == Code::kManagerLocked || warning.code == Code::kManagerDisk ||
                   warning.code == Code::kManagerHalted;
          });
      auto warning = member_warning(member, store().node_name(node->id),
                                    !explained && state_of(*node) == NodeState::kReady);
      if (warning) out.push_back(std::move(*warning));
    }
  }
  return out;
}

std::optional<HostPort> Assembly::leader_address() const {
  const uint64_t leader = leader_raft_id();
  if (leader == 0 || leader == raft_id_) return std::nullopt;
  for (const raft::Member& member : driver_->members()) {
    if (member.id != leader) continue;
    const auto address = HostPort::parse(member.address);
    if (address) return *address;
  }
  return std::nullopt;
}

void Assembly::propose(Command command, AnswerDone done) {
  if (!driver_ || stopped_) return done(unavailable("raft is not running on this manager"));
  if (!is_undated_change(command.operation)) {
    return proposer_->propose(std::move(command), std::move(done));
  }
  proposer_->propose(std::move(command), [this, alive = lifetime_.watch(),
                                          done = std::move(done)](Result<Answer> answer) {
    if (answer && !alive.ended()) last_undated_change_ = wall();
    done(std::move(answer));
  });
}

std::optional<Instant> Assembly::last_message(const NodeId& node) const {
  const Liveness& liveness = dispatcher_.core().liveness();
  if (!dispatcher_.core().stream_of(node) || !liveness.watches(node)) return std::nullopt;
  return liveness.last_message(node);
}

void Assembly::read(StatusDone done) {
  if (!driver_ || stopped_) return done(unavailable("raft is not running on this manager"));
  driver_->read_index(std::move(done));
}

bool Assembly::reachable(uint64_t raft_id) const {
  if (!driver_) return false;
  if (raft_id == raft_id_ && !is_leader()) return true;
  const auto status = driver_->status();
  return std::any_of(status.members.begin(), status.members.end(), [&](const auto& member) {
    return member.member.id == raft_id && member.reachable;
  });
}

std::vector<Replica::Peer> Assembly::peers() const {
  std::vector<Peer> out;
  if (!driver_) return out;
  for (const raft::Member& member : driver_->members()) {
    const auto address = HostPort::parse(member.address);
    if (member.id != raft_id_ && address) out.push_back({member.id, *address});
  }
  return out;
}

}  // namespace shoal::manager
