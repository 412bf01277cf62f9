#include "worker/assembly/session_status.h"

namespace shoal::worker {

void SessionStatus::on_active() {
  error_ = {};
  removed_ = false;
}

SessionStatus::Change SessionStatus::on_lost(const HostPort& manager, const Error& error,
                                             const GenerationFence& fence, Instant now) {
  // A later attempt may reach only a follower, whose answer does not undo the removal.
  if (removed_) return Change::kNone;
  const bool was_refused = refused();
  if (error_.message.empty()) lost_at_ = now;
  error_ = error;
  removed_ = fence.confirms_removal(error);
  const bool newly_refused = refused() && !was_refused;
  if (error.message.empty()) {
    error_ = unavailable("no session with the manager at " + manager.str());
  }
  if (removed_) return Change::kRemoved;
  return newly_refused ? Change::kRefused : Change::kNone;
}

bool SessionStatus::refused() const {
  return error_.code == ErrorClass::kUnauthenticated ||
         error_.code == ErrorClass::kPermissionDenied || error_.code == ErrorClass::kNotFound;
}

}  // namespace shoal::worker
