#include "tests/sim/cluster/manager_steps.h"

#include <utility>

#include "manager/control/commands.h"
#include "node/worker_views.h"
#include "tests/sim/cluster/certificates.h"
#include "tests/sim/cluster/manager_calls.h"

namespace shoal::cluster_sim {
namespace {

namespace membership = node::membership;

// These are the times of node/steps.cc and manager::ManagerImpl.
constexpr Duration kBootstrapTimeout = 30s;
constexpr Duration kRaftJoinTimeout = 30s;
constexpr Duration kRaftLeaveTimeout = 10s;
constexpr Duration kQuorumTrial = 8s;
constexpr Duration kRaftPoll = 50ms;

}  // namespace

ManagerSteps::ManagerSteps(DaemonContext& context, manager::LifeSigns& life_signs,
                           ManagerDaemon::OnApplied on_applied, Job on_removed)
    : context_(context),
      files_(context.machine.manager_files),
      life_signs_(life_signs),
      on_applied_(std::move(on_applied)),
      on_removed_(std::move(on_removed)) {}

ManagerDaemon* ManagerSteps::current() {
  return !managers_.empty() && own().is_open() ? &own() : nullptr;
}

Status ManagerSteps::open(const node::Identity& identity, const std::string& unlock_key) {
  context_.next_part();
  if (context_.machine.kernel.taken_ports.contains(kClusterPort)) {
    return already_exists("the cluster port " + identity.listen.str() + " is in use");
  }
  // An interrupted join or restore may have left files behind.
  if (files_.raft_id == 0)
    files_ = {.data_key = std::to_string(context_.process.world().rng().next())};
  if (!files_.unlock_key.empty() && files_.unlock_key != unlock_key) {
    return invalid_argument("invalid unlock key");
  }
  halted_ = false;
  managers_.emplace_back(identity, context_.machine, context_.network, context_.process,
                         life_signs_, on_applied_, on_removed_);
  return ok_status();
}

void ManagerSteps::close() {
  if (is_open()) own().close();
}

std::string ManagerSteps::halt() {
  halted_ = true;
  own().stop();
  return files_.unlock_key;
}

membership::ManagerView ManagerSteps::view() {
  membership::ManagerView out{own().succession().successor() != nullptr, own().generation()};
  if (const manager::Node* const node = own().store().node(own().assembly().self())) {
    out.node_version = node->version;
  }
  out.unlock_key = files_.unlock_key;
  if (!own().runs_raft()) return out;
  for (const raft::Member& member : own().assembly().driver()->members()) {
    if (member.id == files_.raft_id) out.raft_address = *HostPort::parse(member.address);
  }
  return out;
}

Result<node::Renewed> ManagerSteps::own_certificate(const node::Identity& identity) {
  node::Renewed out{.certificate = kManagerCertificate, .role = manager::Role::kManager};
  if (identity.sealed_key == files_.data_key) {
    out.worker_certificate = identity.worker_certificate;
    return out;
  }
  const manager::Node* const self = own().store().node(identity.node);
  if (self != nullptr && self->spec.role == manager::Role::kManager) return out;
  return unavailable("this manager's state does not list it as a manager");
}

Result<node::Identity> ManagerSteps::protect(const node::Identity& identity) {
  if (!own().generation()) {
    if (identity.is_protected()) return identity;
    return unavailable("this manager has not loaded the cluster state yet");
  }
  node::Identity out = identity;
  out.worker_certificate = kWorkerCertificate;
  out.sealed_key = files_.data_key;
  return out;
}

Status ManagerSteps::resume() { return own().start_raft({files_.raft_id, files_.first_peers}); }

Status ManagerSteps::save_member(const manager::RaftMemberFile& member) {
  context_.sync();
  SHOAL_TRY(context_.machine.disk.check_room());
  files_.raft_id = member.raft_id;
  files_.first_peers = member.members;
  return ok_status();
}

manager::Node ManagerSteps::describe(const node::Identity& identity) const {
  manager::Node node;
  node.id = identity.node;
  node.spec.role = node.certified_role = manager::Role::kManager;
  node.description = context_.machine.node.description;
  node.addresses = node::addresses_of(identity);
  return node;
}

Status ManagerSteps::start_leading(const manager::RaftMemberFile& member) {
  context_.next_part();
  SHOAL_TRY(own().start_raft(member));
  if (!context_.lifecycle.poll(kBootstrapTimeout, kRaftPoll,
                               [this] { return own().is_leader(); })) {
    return deadline_exceeded("the only manager does not lead");
  }
  return context_.lifecycle.await("a read", kBootstrapTimeout,
                                  [this](const auto& done) { own().assembly().read(done); });
}

Status ManagerSteps::bootstrap(const manager::Cluster& cluster, const node::Identity& identity) {
  manager::Assembly& assembly = own().assembly();
  manager::Node node = describe(identity);
  node.raft_id = assembly.rng().next() | 1;
  const manager::Command init = SHOAL_TRY(manager::control::init_cluster(
      assembly.store(), cluster, node, {assembly.wall(), assembly.rng()}));
  SHOAL_TRY(start_leading({node.raft_id, {}}));
  context_.next_part();
  SHOAL_TRY(context_.lifecycle.await<Result<manager::Answer>>(
      "creating the cluster", kBootstrapTimeout,
      [&](const auto& done) { assembly.propose(init, done); }));
  return save_member({node.raft_id, {{node.raft_id, own().address().str(), false}}});
}

Status ManagerSteps::refound(const node::Identity& identity,
                             std::optional<membership::Snapshot> from) {
  std::optional<manager::Restoration> state;
  if (from) state = {std::move(from->objects), from->index, from->term, describe(identity)};
  if (from) state->is_backup = from->is_backup;
  manager::RaftMemberFile member;
  context_.next_part();
  SHOAL_TRY(
      context_.lifecycle.await("re-creating the cluster", kBootstrapTimeout, [&](const auto& done) {
        const auto planned = own().save_new_group(std::move(state), done);
        if (!planned) return done(planned.error());
        member = *planned;
      }));
  SHOAL_TRY(start_leading(member));
  return save_member(member);
}

Status ManagerSteps::join(const std::vector<HostPort>& managers, membership::Work work) {
  using Joined = manager::RaftMembers::Joined;
  if (halted_) return unavailable("this manager is stopping");
  const std::stop_token stop = context_.token_of(work);
  const Instant deadline = context_.process.world().now() + kRaftJoinTimeout;
  const Serve add = [address = own().address()](ManagerDaemon& leader,
                                                const manager::Caller& caller,
                                                const CallDone& done) {
    const Status allowed = manager::admit(leader.store(), caller, manager::Method::kRaft);
    if (!allowed) return done(allowed.error());
    leader.assembly().members().join(caller.node, address, [done](const Result<Joined>& joined) {
      done(joined ? CallAnswer(std::any(*joined)) : CallAnswer(joined.error()));
    });
  };
  if (!own().runs_raft()) {
    const auto joined = std::any_cast<Joined>(
        SHOAL_TRY(call_leader(context_, {managers, kRaftJoinTimeout, stop, true}, add)));
    if (!halted_) SHOAL_TRY(save_member({joined.raft_id, joined.members}));
    if (!halted_) SHOAL_TRY(resume());
  }
  context_.next_part();
  context_.lifecycle.poll(deadline - context_.process.world().now(), kRaftPoll, [&] {
    return halted_ || stop.stop_requested() || own().assembly().has_joined();
  });
  if (!halted_ && own().assembly().has_joined()) return ok_status();
  return deadline_exceeded("this manager has not caught up with the other managers");
}

Status ManagerSteps::leave() {
  if (halted_) return ok_status();
  const Serve demote = [](ManagerDaemon& leader, const manager::Caller& caller,
                          const CallDone& done) {
    const Status allowed = manager::admit(leader.store(), caller, manager::Method::kRaft);
    if (!allowed) return done(allowed.error());
    leader.assembly().members().demote(caller.node, [done](const Result<manager::Answer>& answer) {
      done(answer ? CallAnswer(std::any()) : CallAnswer(answer.error()));
    });
  };
  const CallAnswer left = call_leader(context_, {{own().address()}, kRaftLeaveTimeout}, demote);
  if (!left) {
    return context_.lifecycle.await("taking leave", kRaftLeaveTimeout, [&](const auto& done) {
      own().succession().take_leave([done, error = left.error()] { done(error); });
    });
  }
  halt();
  return ok_status();
}

Status ManagerSteps::require_no_quorum() {
  const auto may_go_on = [this] {
    return !own().runs_raft() || own().succession().rival() ||
           std::ranges::count(own().assembly().driver()->members(), false, &raft::Member::learner) <
               2;
  };
  context_.lifecycle.poll(kQuorumTrial, 500ms,
                          [&] { return may_go_on() || own().quorum_without_leader(); });
  if (may_go_on()) return ok_status();
  const std::optional<manager::QuorumView> quorum = own().quorum_without_leader();
  return quorum ? check_may_force(*quorum) : conflict("the managers have a quorum");
}

void ManagerSteps::look_for_successor(const std::vector<HostPort>& managers) {
  manager::Succession& succession = own().succession();
  if (succession.successor() != nullptr) return;
  for (const HostPort& address : managers) succession.ask(address);
}

}  // namespace shoal::cluster_sim
