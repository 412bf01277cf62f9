#include "tests/sim/cluster/manager_daemon.h"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/fakes/manager_channel.h"
#include "tests/sim/cluster/manager_calls.h"

namespace shoal::cluster_sim {
namespace {

// This is ManagerImpl's.
constexpr Duration kNoLeaderPatience = 4s;

}  // namespace

ManagerDaemon::ManagerDaemon(const node::Identity& identity, Machine& machine, Network& network,
                             Process& process, manager::LifeSigns& life_signs, OnApplied on_applied,
                             Job on_removed)
    : machine_(machine),
      network_(network),
      process_(process),
      address_(identity.advertise),
      on_applied_(std::move(on_applied)),
      on_removed_(std::move(on_removed)),
      small_files_(std::in_place, machine.manager_dir(), machine.manager_files.small_files,
                   machine.disk),
      state_(machine.manager_files,
             {std::bind_front(&ManagerDaemon::applied, this), [this] { replaced(); }}),
      log_(std::make_unique<DiskLogStore>(machine.manager_files, machine.disk, process)),
      transport_(network, process),
      assembly_(identity.node, ports(life_signs), hooks()),
      succession_(process.strand(), process.world(), assembly_, machine.manager_dir(), address_,
                  succession_ports()) {
  guard_.rebuild(store());
  Network::Sockets& sockets = network_.host(machine.index);
  sockets.cluster_port = address_.port;
  sockets.manager = this;
  sockets.dispatcher = &assembly_.dispatcher();
}

// The operator calls the leader directly, so `connect` stays empty.
manager::Assembly::Ports ManagerDaemon::ports(manager::LifeSigns& life_signs) {
  return {.strand = process_.strand(),
          .clock = process_.world(),
          .rng = process_.world().rng(),
          .log = *log_,
          .machine = state_,
          .store = state_.store(),
          .last_answer = [this] { return state_.last_answer(); },
          .tables_wait = [] { return Duration::zero(); },
          .life_signs = &life_signs,
          .leader_link = fake_leader_link(network_, process_)};
}

manager::Assembly::Hooks ManagerDaemon::hooks() {
  manager::Assembly::Hooks out;
  out.leader_changing = [this](raft::RaftId leader, bool /*is_self*/) {
    if (leader != 0) return no_leader_since_.reset();
    if (!no_leader_since_) no_leader_since_ = process_.world().now();
  };
  out.removed = on_removed_;
  out.yield = [this] { return succession_.yield(); };
  out.check_writable = [this] { return succession_.check_writable(); };
  return out;
}

manager::Succession::Ports ManagerDaemon::succession_ports() {
  using Response = ca::CompareGenerationsResponse;
  manager::Succession::Ports out;
  out.quorum_without_leader = [this] { return quorum_without_leader(); };
  out.last_index = [this] { return raft_status().last_index; };
  out.applied_index = [this] { return raft_status().applied; };
  out.yield = [this] {
    assembly_.driver()->stop();
    on_removed_();
  };
  out.compare = [this](const std::string& address, const ca::CompareGenerationsRequest& request,
                       const manager::Succession::Compared& done) {
    const Serve serve = [request](ManagerDaemon& peer, const manager::Caller& caller,
                                  const CallDone& reply) {
      Response response;
      Status status = manager::authorize(caller, manager::Method::kRaft);
      if (status) status = peer.succession_.answer(caller, request, response);
      reply(status ? CallAnswer(std::any(response)) : CallAnswer(status.error()));
    };
    call_manager(network_, process_, *HostPort::parse(address),
                 manager::Succession::kCompareTimeout, serve, [done](const CallAnswer& answer) {
                   if (!answer) return done({grpc::UNAVAILABLE, answer.error().message}, {});
                   done(grpc::Status::OK, std::any_cast<const Response&>(*answer));
                 });
  };
  return out;
}

void ManagerDaemon::applied(const std::vector<manager::Change>& changes) {
  guard_.applied(changes, store());
  report(changes);
  assembly_.applied(changes);
}

void ManagerDaemon::replaced() {
  guard_.rebuild(store());
  report({});
  assembly_.store_replaced();
}

// Without a driver, a recovery replays entries that may never be committed.
void ManagerDaemon::report(const std::vector<manager::Change>& changes) {
  if (assembly_.driver() == nullptr || store().cluster() == nullptr) return;
  machine_.manager_files.unlock_key = store().cluster()->unlock_key;
  on_applied_(store(), changes);
}

Status ManagerDaemon::start_raft(const manager::RaftMemberFile& member) {
  raft::Driver& driver = assembly_.make_driver(member.raft_id, member.members, transport_);
  transport_.listen(member.raft_id, {std::bind_front(&manager::Assembly::receive, &assembly_),
                                     std::bind_front(&raft::Driver::report_snapshot, &driver),
                                     std::bind_front(&ManagerDaemon::admit, this),
                                     [this] { return guard_.generation(); },
                                     std::bind_front(&ManagerDaemon::refused_by, this)});
  no_leader_since_ = process_.world().now();
  succession_.start();
  if (!member.members.empty()) return driver.start();
  return driver.bootstrap({member.raft_id, address_.str(), false});
}

Result<manager::RaftMemberFile> ManagerDaemon::save_new_group(
    std::optional<manager::Restoration> from, manager::StatusDone saved) {
  const manager::Founder founder{assembly_.self(),
                                 address_,
                                 *log_,
                                 state_,
                                 store(),
                                 succession_,
                                 machine_.manager_files.raft_id};
  World& world = process_.world();
  manager::NewGroup group =
      SHOAL_TRY(plan_new_group(founder, std::move(from), world.wall(), world.rng()));
  log_->save(std::move(group.batch), std::move(saved));
  return group.member;
}

void ManagerDaemon::stop() {
  if (std::exchange(stopped_, true)) return;
  succession_.stop();
  assembly_.stop();
  transport_.close();
}

void ManagerDaemon::close() {
  if (!is_open()) return;
  network_.host(machine_.index).manager = nullptr;
  network_.host(machine_.index).dispatcher = nullptr;
  stop();
  small_files_.reset();
  log_.reset();  // A stopped driver no longer uses it.
}

std::optional<uint64_t> ManagerDaemon::generation() const {
  const manager::Cluster* const cluster = store().cluster();
  return cluster == nullptr ? std::nullopt : std::optional(cluster->generation);
}

raft::RaftStatus ManagerDaemon::raft_status() const {
  return assembly_.driver() != nullptr ? assembly_.driver()->status() : raft::RaftStatus{};
}

node::membership::Snapshot ManagerDaemon::backup() const {
  const raft::RaftStatus status = raft_status();
  return {store().objects(), std::max(status.applied, state_.applied_index()), status.term};
}

ManagerDaemon* ManagerDaemon::answering_peer(const raft::Member& member) const {
  const std::optional<HostIndex> host = network_.host_at(HostPort::parse(member.address)->ip);
  if (!host || !network_.passes(machine_.index, *host, kClusterPort) ||
      !network_.passes(*host, machine_.index, kClusterPort)) {
    return nullptr;
  }
  ManagerDaemon* const peer = network_.host(*host).manager;
  const bool answers = peer != nullptr && peer->runs_raft() && !peer->machine_.cpu.paused &&
                       peer->assembly_.raft_id() == member.id &&
                       manager::admit_status_reader(peer->assembly_, assembly_.self());
  return answers ? peer : nullptr;
}

std::optional<manager::QuorumView> ManagerDaemon::quorum_without_leader() const {
  if (!no_leader_since_ || process_.world().now() - *no_leader_since_ < kNoLeaderPatience) {
    return std::nullopt;
  }
  manager::QuorumView out;
  for (const raft::Member& member : assembly_.driver()->members()) {
    const bool is_self = member.id == assembly_.raft_id();
    const ManagerDaemon* peer = is_self ? this : answering_peer(member);
    if (succession_.has_moved_on(member.address)) peer = nullptr;
    const raft::RaftId leader = peer != nullptr ? peer->assembly_.leader_raft_id() : 0;
    if (leader != 0 && leader != assembly_.raft_id()) out.follower = member.address;
    if (member.learner) continue;
    ++out.voters;
    if (peer == nullptr) out.missing.push_back(member.address);
  }
  return out;
}

// A manager without a leader asks its peers whether a node that it refuses was promoted.
Status ManagerDaemon::admit(const manager::Caller& caller, raft::RaftId from) {
  if (no_leader_since_ && guard_.take_refusal()) {
    for (const raft::Member& member : assembly_.driver()->members()) {
      const ManagerDaemon* const peer = answering_peer(member);
      if (peer == nullptr) continue;
      std::vector<NodeId> members;
      for (const auto& [id, node] : peer->store().raft_members()) members.push_back(node);
      guard_.vouch(members, peer->store().applied_index(), store());
    }
  }
  return guard_.admit(SHOAL_TRY(guard_.identify(caller)), from);
}

void ManagerDaemon::refused_by(raft::RaftId member, uint64_t generation) {
  if (stopped_ || generation <= this->generation().value_or(generation)) return;
  for (const manager::Replica::Peer& peer : assembly_.peers()) {
    if (peer.raft_id == member) succession_.ask(peer.address, true);
  }
}

}  // namespace shoal::cluster_sim
