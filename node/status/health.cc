// Collects the health warnings of this node; see status.h.
#include "base/runtime/health.h"

#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/version/version.h"
#include "containers/logs/collector_warnings.h"
#include "manager/security/data_key.h"
#include "model/network_protections.h"
#include "node/status/status.h"

namespace shoal::node {
namespace {

using worker::kAutomaticRetry;

void add_each(std::vector<HealthWarning>& out, Code code, const std::vector<std::string>& causes,
              const char* remedy) {
  for (const std::string& cause : causes) out.push_back({code, cause, remedy});
}

void add_manager_warnings(std::vector<HealthWarning>& out, const manager::ManagerStatus& status,
                          bool joining) {
  out.insert(out.end(), status.warnings.begin(), status.warnings.end());
  if (!status.error.empty() && !status.halted) {
    out.push_back({Code::kManagerDisk,
                   "the manager on this node cannot write to its disk (" + status.error + ")",
                   "free disk space or repair the disk; until then this manager is unavailable"});
  }
  if (status.no_quorum) {
    out.push_back(*status.no_quorum);
  } else if (status.leader_raft_id == 0 && !joining && !status.electing) {
    out.push_back({Code::kNoLeader, "the cluster has no leader, so it cannot be changed",
                   "if this lasts, bring more than half of the managers online"});
  }
}

void add_protection_warnings(std::vector<HealthWarning>& out,
                             const std::vector<const manager::Network*>& networks) {
  for (HealthWarning& each : manager::protection_warnings(networks)) out.push_back(std::move(each));
}

// The leader's refusal says what to install. The subject marks this node's refusal of its leader.
HealthWarning version_warning(const Error& error) {
  const std::string cause = "this node has no session, and keeps its tasks (" + error.message + ")";
  if (error.subject.empty()) return {Code::kVersionMismatch, cause, "upgrade this node"};
  return {Code::kVersionMismatch, cause,
          format("upgrade all other nodes to Shoal {} now, starting with the managers", version())};
}

void add_cluster_warnings(const Context& c, std::vector<HealthWarning>& out) {
  const std::optional<Identity>& self = c.member.identity();
  const membership::RoleTracker& roles = c.member.roles();
  const worker::Worker& worker = c.worker->worker();
  for (HealthWarning& each : c.worker->assembly().network_warnings())
    out.push_back(std::move(each));
  if (c.member.locked()) out.push_back(manager::locked_warning());
  const bool autolock =
      c.member.locked() || (c.manager && !c.manager->manager().unlock_key().empty());
  if (autolock && self && !self->is_protected()) {
    out.push_back(
        {Code::kAutolockIncomplete,
         "this manager's TLS key is not encrypted yet, so its files give a manager's rights",
         c.member.locked() ? "run `shoal unlock` on this node" : kAutomaticRetry});
  }
  const std::optional<manager::ManagerStatus> status =
      c.manager ? std::optional(c.manager->manager().status()) : std::nullopt;
  if (status && status->raft_id == 0 && self && roles.incomplete() && !knows_other_managers(c)) {
    return out.push_back({Code::kManagerStateLost,
                          "this node is the only manager, and has no state",
                          "run `shoal init --force-new-cluster` to recover the state from the "
                          "damaged files, or restore a backup on this node"});
  }
  if (status && status->raft_id != 0 && status->raft_id == status->leader_raft_id) {
    std::vector<const manager::Network*> networks;
    for (const auto& [id, each] : worker.catalogue().networks()) networks.push_back(each.get());
    add_protection_warnings(out, networks);
  }
  if (!roles.error().empty() && !c.member.locked()) {
    // The managers that this node remembers may be lost, or may have been demoted since.
    const bool lacks_state = status && status->raft_id == 0 && self && self->is_manager();
    out.push_back({Code::kRoleChangeFailed,
                   "this node cannot change its role (" + roles.error() + ")",
                   std::string(kAutomaticRetry) +
                       (lacks_state ? ". If no other manager has the cluster's state any more, run "
                                      "`shoal restore FILE` on this node"
                                    : "")});
  }
  const worker::SessionStatus& session = c.worker->assembly().session_status();
  const Error& error = session.error();
  const worker::IdentityGuard& guard = c.worker->session().identity_guard();
  if (const auto warning = guard.warning()) out.push_back(*warning);
  if (session.refused()) {
    out.push_back({Code::kNodeRejected, "the managers reject this node (" + error.message + ")",
                   session.removed() ? "it stops its tasks and keeps their volumes; use "
                                       "`shoal leave --force`, then join again"
                                     : "it was probably removed, but its tasks keep running; "
                                       "use `shoal leave --force`, then join again"});
  } else if (error.reason == ErrorReason::kVersionMismatch) {
    out.push_back(version_warning(error));
  } else if (!error.message.empty() && !session.is_reconnecting(c.clock.now()) &&
             !guard.refused() && (!status || !status->cut_off)) {
    out.push_back({Code::kNoManager, "no manager is reachable (" + error.message + ")",
                   "check that the managers run, and that this host can connect to their cluster "
                   "port (2377/tcp by default); containers and networks keep working. If the "
                   "managers have other addresses now, run `shoal join` here with one of them"});
  }
  // A new manager has a session with the leader before its own raft has heard of that leader.
  const bool joining = (roles.changing() || roles.incomplete() || !self) && error.message.empty();
  if (status) add_manager_warnings(out, *status, joining);
}

}  // namespace

std::vector<HealthWarning> health_warnings(const Context& c) {
  std::vector<HealthWarning> out = health::current();
  add_each(out, Code::kKernelFeatureMissing, c.missing.sentences,
           "restart shoald after the host has been given this feature");
  for (const std::string& warning : c.config.health_warnings) {
    out.push_back({Code::kSettingIgnored, "daemon.json: " + warning,
                   "remove the key if this host does not depend on it"});
  }
  for (HealthWarning& warning : worker::log_collector_warnings(c.paths.run_dir)) {
    out.push_back(std::move(warning));
  }
  if (c.host) {
    add_each(out, Code::kLocalNetwork, c.host->networks().problems(), kAutomaticRetry);
    auto own = c.host->networks().book().networks();
    std::erase_if(own, [](const manager::Network* each) { return each->spec.swarm_scope; });
    add_protection_warnings(out, own);
  }
  if (c.worker) add_cluster_warnings(c, out);
  return out;
}

}  // namespace shoal::node
