#include "tests/sim/cluster/certificates.h"

#include <algorithm>

#include "manager/control/commands.h"
#include "tests/sim/cluster/manager_calls.h"
#include "tests/sim/cluster/manager_daemon.h"

namespace shoal::cluster_sim {
namespace {

constexpr Duration kCertificateDeadline = 20s;

struct Issued {
  manager::Cluster cluster;
  std::vector<HostPort> managers{};
};

Issued issued_by(const manager::Store& store) {
  Issued out{*store.cluster()};
  for (const auto& [raft_id, id] : store.raft_members()) {
    if (const auto& address = store.node(id)->addresses.control) out.managers.push_back(*address);
  }
  std::ranges::sort(out.managers);
  return out;
}

}  // namespace

node::Renewed issue_certificates(const manager::Cluster& cluster, manager::Role role) {
  if (role == manager::Role::kWorker) return {.certificate = kWorkerCertificate};
  return {.certificate = kManagerCertificate,
          .role = role,
          .worker_certificate = cluster.unlock_key.empty() ? "" : kWorkerCertificate};
}

void set_certificates(node::Identity& identity, const node::Renewed& issued) {
  identity.role = issued.role;
  identity.certificate = issued.certificate;
  identity.worker_certificate = issued.worker_certificate;
}

Status request_certificate(DaemonContext& context, const std::vector<HostPort>& remotes,
                           manager::Role role, node::Identity& identity) {
  manager::Node node;
  node.id = random_id<NodeId>(context.process.world().rng());
  node.spec.role = node.certified_role = role;
  node.description = context.machine.node.description;
  node.description.tunnel_key.clear();
  context.network.add_node(context.machine.index, node.id);
  const Serve issue = [node](ManagerDaemon& leader, const manager::Caller&, const CallDone& done) {
    manager::Assembly& replica = leader.assembly();
    const auto create = [&replica, node] {
      return manager::control::create_node(replica.store(), node, {replica.wall(), replica.rng()});
    };
    manager::change(replica, create, [&replica, done](const Result<manager::Answer>& answer) {
      // An earlier try may have created the node.
      if (!answer && answer.error().code != ErrorClass::kAlreadyExists) return done(answer.error());
      done(std::any(issued_by(replica.store())));
    });
  };
  const LeaderCall call{remotes, kCertificateDeadline, context.join_work.token()};
  const auto issued = std::any_cast<Issued>(SHOAL_TRY(call_leader(context, call, issue)));
  identity.node = node.id;
  identity.cluster = issued.cluster.id;
  set_certificates(identity, issue_certificates(issued.cluster, role));
  identity.data_path_port = issued.cluster.data_path_port;
  identity.managers = issued.managers;
  for (const HostPort& remote : remotes) {
    if (std::ranges::count(identity.managers, remote) == 0) identity.managers.push_back(remote);
  }
  return ok_status();
}

Result<node::Renewed> renew_certificate(DaemonContext& context,
                                        const std::vector<HostPort>& managers) {
  const Serve renew = [](ManagerDaemon& leader, const manager::Caller& caller,
                         const CallDone& done) {
    manager::Assembly& replica = leader.assembly();
    replica.read([&replica, caller, done](const Status& current) {
      if (!current) return done(current.error());
      const manager::Node* const stored = replica.store().node(caller.node);
      if (stored == nullptr)
        return done(permission_denied("the node was removed from the cluster"));
      const manager::Role role = stored->spec.role;
      node::Renewed issued = issue_certificates(*replica.store().cluster(), role);
      // This is the rule of manager/api/certificate_grant.cc for a locked manager.
      if (!issued.worker_certificate.empty() && caller.role == manager::Role::kWorker &&
          stored->certified_role == role && stored->raft_id != 0) {
        issued.certificate = issued.worker_certificate;
      }
      if (stored->certified_role == role) return done(std::any(issued));
      replica.propose({replica.wall(), replica.rng().next(),
                       manager::UpdateNode{.id = caller.node, .certified_role = role}},
                      [issued, done](const Result<manager::Answer>& answer) {
                        done(answer ? CallAnswer(std::any(issued)) : CallAnswer(answer.error()));
                      });
    });
  };
  const LeaderCall call{managers, kCertificateDeadline, context.role_work.token()};
  return std::any_cast<node::Renewed>(SHOAL_TRY(call_leader(context, call, renew)));
}

Result<node::Renewed> unlock_certificate(DaemonContext& context,
                                         const std::vector<HostPort>& managers) {
  const Serve grant = [](ManagerDaemon& peer, const manager::Caller& caller, const CallDone& done) {
    const manager::Node* const stored = peer.store().node(caller.node);
    if (stored == nullptr || stored->spec.role != manager::Role::kManager) {
      return done(unavailable("the node is not a known manager"));
    }
    done(std::any(issue_certificates(*peer.store().cluster(), manager::Role::kManager)));
  };
  for (const HostPort& address : managers) {
    if (address.ip == context.network.address_of(context.machine.index)) continue;
    const CallAnswer answer = call_once(context, address, grant);
    if (answer) return std::any_cast<node::Renewed>(*answer);
  }
  return unavailable("no other manager has issued a certificate");
}

}  // namespace shoal::cluster_sim
