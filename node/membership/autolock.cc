#include "node/membership/autolock.h"

#include <utility>

#include "node/membership/role_change.h"

namespace shoal::node::membership {
namespace {

// A plain renewal gives a manager's certificate during a promotion, and after autolock was turned
// off.
Result<Renewed> ask_other_managers(const Steps& steps, const std::optional<std::string>& key) {
  const SessionView session = steps.worker.session();
  Result<Renewed> proved = key ? steps.daemon.prove_unlock(session.known_managers, *key)
                               : Result<Renewed>(unavailable(
                                     "no manager has issued a manager's certificate to this node"));
  if (proved || !session.reachable) return proved;
  Result<Renewed> renewed = steps.daemon.renew_certificate(session.known_managers);
  if (renewed && renewed->has_manager_certificate()) return renewed;
  return proved;
}

Status use_own_certificate(Member& member) {
  if (member.self().has_manager_certificate()) return ok_status();
  const Renewed own = SHOAL_TRY(member.steps().manager.own_certificate(member.self()));
  return install_certificate(member, own);
}

// No data key is left to check the unlock key, so another manager or the damaged files do that.
Status unlock_without_state(Member& member, const std::string& key) {
  const Steps& steps = member.steps();
  const Result<Renewed> renewed = ask_other_managers(steps, key);
  if (renewed) return install_certificate(member, *renewed);
  if (renewed.error().code == ErrorClass::kInvalidArgument) return renewed.error();
  const std::optional<DiskSteps::Damaged> damaged = steps.disk.newest_damaged_state(key);
  if (damaged && !damaged->locked) return ok_status();
  return unavailable(
      "the key opens no damaged state on this node, and no other manager accepts it (" +
      renewed.error().message +
      "): check the key, and unlock the other managers first. If none of them has "
      "the cluster's state, run `shoal restore FILE` here");
}

}  // namespace

void Protection::follow(Member& member) {
  if (!member.active()) return;
  const Steps& steps = member.steps();
  const Identity& self = member.self();
  Status followed = ok_status();
  if (steps.manager.is_open()) {
    const ManagerView view = steps.manager.view();
    if (view.generation) followed = follow_setting(member, view.unlock_key);
  } else {
    copies_locked_ = false;
    // A manager can become locked without a restart, after the check for a cloned host.
    if (member.locked() && self.is_protected() && self.has_manager_certificate() &&
        steps.disk.has(File::kManagerLock)) {
      followed = steps.disk.write_pem_files(self.as_stored());
      if (followed) member.set_identity(self.as_stored());
    }
  }
  const std::string error = followed ? "" : followed.error().message;
  if (std::exchange(error_, error) == error) return;
  steps.error_if_failed(followed,
                        "cannot apply the autolock setting to this node's keys, retrying");
}

Status Protection::follow_setting(Member& member, const std::string& unlock_key) {
  const Steps& steps = member.steps();
  if (member.self().has_manager_certificate()) {
    Identity next = member.self();
    if (unlock_key.empty()) {
      next.worker_certificate = next.worker_key = next.sealed_key = "";
    } else {
      next = SHOAL_TRY(steps.manager.protect(next));
    }
    if (next != member.self()) {
      SHOAL_TRY(member.save_identity(next));
      member.set_identity(next);
      steps.worker.report_certificate(next);
    }
  }
  if (!unlock_key.empty() && !copies_locked_) SHOAL_TRY(steps.disk.lock_old_copies(unlock_key));
  copies_locked_ = !unlock_key.empty();
  return ok_status();
}

Status unlock_manager(Member& member, const std::string& key) {
  const Steps& steps = member.steps();
  const bool has_state = steps.disk.has(File::kManagerState);
  if (!has_state) SHOAL_TRY(unlock_without_state(member, key));
  SHOAL_TRY(member.local_manager().unlock(member.self(), key, [&] {
    // After a failure, the node completes its role in the background, and asks the other managers.
    if (has_state) (void)use_own_certificate(member);
  }));
  member.follow_autolock();
  return ok_status();
}

Status regain_manager_certificate(Member& member) {
  if (member.self().has_manager_certificate()) return ok_status();
  const Steps& steps = member.steps();
  std::optional<std::string> key = member.local_manager().given_key();
  if (steps.disk.has(File::kManagerState)) {
    if (!steps.manager.is_open()) return steps.daemon.locked_error();
    if (use_own_certificate(member)) return ok_status();
    key = "";
  }
  return install_certificate(member, SHOAL_TRY(ask_other_managers(steps, key)));
}

}  // namespace shoal::node::membership
