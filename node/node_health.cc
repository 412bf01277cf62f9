// Collects the health warnings of this node; see node.h.
#include "base/runtime/health.h"
#include "manager/security/data_key.h"
#include "node/node.h"

namespace shoal::node {
namespace {

constexpr char kAutomaticRetry[] = "correct this, and shoald retries by itself";

void add_each(std::vector<HealthWarning>& out, const char* code,
              const std::vector<std::string>& causes, const char* remedy) {
  for (const std::string& cause : causes) out.push_back({code, cause, remedy});
}

void add_manager_warnings(std::vector<HealthWarning>& out, const manager::ManagerStatus& status) {
  if (!status.error.empty()) {
    out.push_back({"manager-disk",
                   "the manager on this node cannot write to its disk (" + status.error + ")",
                   "free disk space or repair the disk; until then this manager is unavailable"});
  }
  if (!status.quorum_lost.empty()) {
    out.push_back({"quorum-lost", status.quorum_lost, "see `shoal raft status`"});
  } else if (status.leader.empty()) {
    out.push_back({"no-leader", "the cluster has no leader",
                   "changes are not possible until more than half of the managers are online"});
  }
}

}  // namespace

std::vector<HealthWarning> Node::health_warnings() const {
  std::vector<HealthWarning> out = health::current();
  add_each(out, "kernel-feature-missing", missing_.sentences,
           "load the module or use another kernel, then restart shoald");
  for (const std::string& warning : config_.security_warnings) {
    out.push_back({"setting-ignored", "daemon.json: " + warning,
                   "remove the key if this host does not depend on it"});
  }
  if (local_view_ != nullptr) {
    add_each(out, "local-network", local_view_->problems(), kAutomaticRetry);
  }
  if (worker_view_ != nullptr) add_cluster_warnings(out);
  return out;
}

void Node::add_cluster_warnings(std::vector<HealthWarning>& out) const {
  const worker::WorkerSnapshot snapshot = worker_view_->worker().snapshot();
  add_each(out, "overlay-network", snapshot.warnings, kAutomaticRetry);
  add_each(out, "routing-mesh", worker_view_->ingress().problems(), kAutomaticRetry);
  if (snapshot.releases > 0) {
    out.push_back({"release-pending",
                   std::to_string(snapshot.releases) +
                       " addresses will be released when a manager is reachable",
                   "check the connection to the managers if this lasts"});
  }
  if (locked_view_) {
    out.push_back({"manager-locked", manager::locked_error().message,
                   "containers and networks keep working"});
  }
  if (!role_error_.empty()) {
    out.push_back({"role-change-failed",
                   "the role change failed and will be retried: " + role_error_, kAutomaticRetry});
  }
  const Error& error = worker_view_->session_error();
  if (worker_view_->refused()) {
    out.push_back({"node-rejected", "the managers reject this node (" + error.message + ")",
                   "it was probably removed; use `shoal leave --force`, then join again"});
  } else if (!error.message.empty()) {
    out.push_back({"no-manager", "no manager is reachable (" + error.message + ")",
                   "containers and networks keep working; check the managers and their TCP port"});
  }
  if (manager_view_ != nullptr) add_manager_warnings(out, manager_view_->status());
}

}  // namespace shoal::node
