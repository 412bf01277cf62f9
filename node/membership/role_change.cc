#include "node/membership/role_change.h"

namespace shoal::node::membership {

Status install_certificate(Member& member, const Renewed& renewed) {
  const Steps& steps = member.steps();
  if (renewed.role == Role::kWorker) SHOAL_TRY(member.local_manager().resign());
  Identity identity = member.self();
  const bool retires_root =
      renewed.root_certificate.find(identity.root_certificate) == std::string::npos;
  // A locked manager keeps its sealed key, unless a CA rotation is about to invalidate that key.
  if (renewed.role == Role::kWorker || renewed.worker_certificate.empty() ||
      renewed.root_certificate != identity.root_certificate) {
    identity.sealed_key.clear();
  }
  identity.worker_certificate = renewed.worker_certificate;
  identity.worker_key = renewed.worker_key;
  identity.certificate = renewed.certificate;
  identity.private_key = renewed.private_key;
  identity.root_certificate = renewed.root_certificate;
  identity.role = renewed.role;
  if (identity.has_manager_certificate() && steps.manager.is_open() &&
      !steps.manager.view().unlock_key.empty()) {
    identity = SHOAL_TRY(steps.manager.protect(identity));
  }
  const std::vector<HostPort> managers = steps.worker.session().known_managers;
  if (!managers.empty()) identity.managers = managers;
  // An unlock that changes nothing on the disk must also succeed when the disk is full.
  Identity stored = member.self().as_stored();
  stored.managers = identity.managers;
  SHOAL_TRY(identity.as_stored() == stored ? steps.disk.write_pem_files(identity)
                                           : member.save_identity(identity));
  member.set_identity(identity);
  steps.daemon.on_strand([&] {
    // Any open connection may have been authenticated by the retired root. Members reconnect and
    // repeat their calls, as they do when the leader changes.
    if (steps.manager.is_open()) steps.manager.reload_certificate(retires_root);
    // This comes last, because `shoal ca --rotate` takes the report as proof of the above.
    steps.worker.report_certificate(identity);
  });
  return ok_status();
}

namespace {

// The managers choose the role in a certificate, so the new one may still have the old role.
Status renew_unless(Member& member, Role role) {
  if (member.self().role == role) return ok_status();
  const Steps& steps = member.steps();
  const std::vector<HostPort> managers = steps.worker.session().known_managers;
  return install_certificate(member, SHOAL_TRY(steps.daemon.renew_certificate(managers)));
}

Status promote(Member& member) {
  const Steps& steps = member.steps();
  SHOAL_TRY(renew_unless(member, Role::kManager));
  const Identity& self = member.self();
  if (!self.is_manager()) {
    return unavailable("the managers still issue a worker certificate to this node");
  }
  SHOAL_TRY(regain_manager_certificate(member));
  SHOAL_TRY(member.local_manager().open_for_promotion(self));
  // The raft members learn this node's address from its registration.
  steps.worker.report_addresses(self);
  if (steps.disk.has(File::kManagerState)) return ok_status();
  // The identity of a cluster's first manager lists no other manager.
  std::vector<HostPort> managers = steps.worker.session().dialed_managers;
  managers.insert(managers.end(), self.managers.begin(), self.managers.end());
  bool wanted = false;
  steps.daemon.on_strand([&] { wanted = member.roles().begin_raft_join(); });
  if (!wanted) return unavailable("the node was demoted before its promotion finished");
  Status joined = steps.manager.join(managers, Work::kRoleChange);
  steps.daemon.on_strand([&] { member.roles().end_raft_join(); });
  return joined;
}

Status demote(Member& member) {
  SHOAL_TRY(member.local_manager().resign());
  SHOAL_TRY(renew_unless(member, Role::kWorker));
  member.steps().worker.report_addresses(member.self());
  if (!member.self().is_manager()) return ok_status();
  return unavailable("the managers still issue a manager certificate to this node");
}

}  // namespace

void change_role(Member& member, Role role) {
  const Steps& steps = member.steps();
  // The node may have left its cluster while this change waited in the queue.
  if (!member.active()) return steps.daemon.on_strand([&] { member.roles().drop_change(); });
  const Status changed = role == Role::kManager ? promote(member) : demote(member);
  const std::string field = role == Role::kManager ? " role=manager" : " role=worker";
  if (changed) steps.info("changed this node's role" + field);
  // A locked manager has its own warning.
  if (!member.locked())
    steps.error_if_failed(changed, "cannot change this node's role, retrying" + field);
  steps.daemon.on_strand([&] { member.roles().end_change(role, changed); });
}

Status accept_renewal(Member& member, const Identity& from, const Renewed& renewed) {
  const Steps& steps = member.steps();
  SHOAL_TRY(steps.daemon.require_running());
  if (!member.active() || member.self().certificate != from.certificate) return ok_status();
  if (renewed.role == Role::kWorker && steps.manager.is_open() &&
      steps.disk.has(File::kSuccessor)) {
    return unavailable("a newer cluster has demoted this manager, which has not yielded yet");
  }
  // The manager may have closed since it signed this certificate, and only it can seal the key.
  if (renewed.has_manager_certificate() && renewed.worker_certificate.empty() &&
      !steps.manager.is_open() && !member.locked() && steps.disk.has(File::kManagerLock)) {
    return unavailable("cannot encrypt the new key while this node's manager is not running");
  }
  SHOAL_TRY(install_certificate(member, renewed));
  member.follow_autolock();
  if (renewed.role == from.role) return ok_status();
  // The node was promoted or demoted before it heard of it, and only its certificate has followed.
  steps.daemon.on_strand([&] {
    if (!steps.worker.session().reachable) member.roles().assume(renewed.role);
    member.roles().set_incomplete();
    member.roles().check();
  });
  return ok_status();
}

}  // namespace shoal::node::membership
