#include "tests/sim/cluster/manager_steps.h"

#include <utility>

namespace shoal::cluster_sim {
namespace {

constexpr Duration kLeaderCallTimeout = 10s;

}  // namespace

ManagerControl ManagerSteps::control() {
  ManagerControl steps;
  steps.has_state = [this] { return machine_.manager_files.raft_id != 0; };
  steps.remove_state = [this] { machine_.manager_files = {}; };
  steps.open = [this](manager::LifeSigns& life_signs, Job on_removed) {
    managers_.emplace_back(machine_, network_, process_, life_signs, on_applied_,
                           std::move(on_removed));
  };
  steps.resume = [this] { return managers_.back().start_raft(); };
  steps.join = [this](const std::vector<HostPort>& /*managers*/) { join(); };
  steps.close = [this] {
    if (current() == nullptr) return;
    end_call();
    managers_.back().close();
  };
  steps.renew_certificate = [this] { return renew_certificate(); };
  steps.node_version = [this]() -> uint64_t {
    const manager::Node* const node = managers_.back().store().node(machine_.node.id);
    return node != nullptr ? node->version : 0;
  };
  steps.warnings = [this] {
    return current() != nullptr ? current()->warnings() : std::vector<HealthWarning>();
  };
  steps.generation = [this]() -> std::optional<uint64_t> {
    if (current() == nullptr || current()->store().cluster() == nullptr) return std::nullopt;
    return current()->store().cluster()->generation;
  };
  return steps;
}

ManagerDaemon* ManagerSteps::current() {
  return !managers_.empty() && managers_.back().is_open() ? &managers_.back() : nullptr;
}

void ManagerSteps::join() {
  using Joined = Result<manager::RaftMembers::Joined>;
  const auto admitted = [this](const Joined& joined) {
    if (!joined || current() == nullptr) return;
    machine_.manager_files.raft_id = joined->raft_id;
    machine_.manager_files.first_peers = joined->members;
    const Status started = managers_.back().start_raft();
    SHOAL_CHECK(started.ok(), "an empty log does not load");
  };
  const HostPort address{address_of(machine_.index), kClusterPort};
  call_leader(
      [admitted, address, node = machine_.node.id](manager::Assembly& leader, const Reply& reply) {
        leader.members().join(node, address, [admitted, reply](const Joined& joined) {
          reply([admitted, joined] { admitted(joined); });
        });
      });
}

// The CA is not simulated. This makes the change in the store that comes with its signature.
Result<manager::Role> ManagerSteps::renew_certificate() {
  if (const auto role = std::exchange(certified_, std::nullopt)) return *role;
  call_leader([this, id = machine_.node.id](manager::Assembly& leader, const Reply& reply) {
    const manager::Node* const node = leader.store().node(id);
    if (node == nullptr) return reply([] {});
    const manager::Role role = node->spec.role;
    leader.propose(
        {leader.wall(), leader.rng().next(), manager::UpdateNode{.id = id, .certified_role = role}},
        [this, reply, role](const Result<manager::Answer>& answer) {
          if (!answer) return reply([] {});
          reply([this, role] { certified_ = role; });
        });
  });
  return unavailable("the leader has not issued the certificate yet");
}

void ManagerSteps::call_leader(const Serve& serve) {
  if (call_ && process_.world().now() < call_deadline_) return;
  end_call();
  ManagerDaemon* const leader = leader_();
  if (leader == nullptr) return;
  call_ = Connection::dial(network_, process_, leader->process().host(), kClusterPort);
  call_deadline_ = process_.world().now() + kLeaderCallTimeout;
  // Data arrives only while its receiver's process exists, and so does this object.
  const Reply reply = [this, weak = std::weak_ptr(call_)](const Job& answer) {
    const std::shared_ptr<Connection> call = weak.lock();
    if (!call) return;
    call->send(Connection::Side::kServer, 0, [this, weak, answer] {
      process_.post([this, weak, answer] {
        if (!call_ || call_ != weak.lock()) return;
        end_call();
        answer();
      });
    });
  };
  call_->send(Connection::Side::kClient, 0, [=, server = leader->process().shared_from_this()] {
    server->post([=] {
      if (!leader->is_leader()) return reply([] {});
      serve(leader->assembly(), reply);
    });
  });
}

void ManagerSteps::end_call() {
  if (const auto call = std::exchange(call_, nullptr)) call->abort(Connection::Side::kClient);
}

}  // namespace shoal::cluster_sim
