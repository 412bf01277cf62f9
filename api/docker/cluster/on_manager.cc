#include "api/docker/cluster/on_manager.h"

#include "base/types/error_reason.h"
#include "base/types/number.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {
namespace {

Status manager_state(const control::StatusResponse& status) {
  if (status.membership() == control::StatusResponse::LOCKED) {
    return unavailable(
        "Swarm is encrypted and needs to be unlocked before it can be used. Run \"docker swarm "
        "unlock\" on this node.");
  }
  if (status.has_raft()) return ok_status();
  const std::string start = "This node is not a swarm manager. ";
  if (status.membership() == control::StatusResponse::INACTIVE) {
    return unavailable(start + "Use \"docker swarm init\" or \"docker swarm join\" first.");
  }
  if (status.node().spec().role() == common::ROLE_MANAGER) {
    return unavailable(start + "Its manager is still starting: try again.");
  }
  return unavailable(start +
                     "Worker nodes can't be used to view or modify cluster state. Run this "
                     "command on a manager, or promote this node.");
}

}  // namespace

Status require_manager(Exchange& exchange) {
  return manager_state(SHOAL_TRY(exchange.call(rpc::kStatus, {})));
}

Handler on_manager(Handler handler) {
  return [handler = std::move(handler)](Exchange& exchange) -> Status {
    Status result = handler(exchange);
    if (result || exchange.has_responded() || result.error().code != ErrorClass::kConflict) {
      return result;
    }
    if (result.error().reason == ErrorReason::kOutOfSequence) {
      return internal_error(result.error().message);
    }
    SHOAL_TRY(require_manager(exchange));
    return result;
  };
}

Result<uint64_t> version_in_query(const Exchange& exchange, std::string_view noun) {
  const std::string text = exchange.query("version");
  if (const auto version = parse_number<uint64_t>(text)) return *version;
  return invalid_argument("invalid " + std::string(noun) + " version '" + text.substr(0, 64) +
                          "': expected the Version.Index that inspect returned");
}

Status repeat_if_overtaken(const std::function<Status()>& update) {
  constexpr int kMaxTries = 8;
  for (int tries = 1;; ++tries) {
    Status done = update();
    if (done || done.error().reason != ErrorReason::kOutOfSequence || tries == kMaxTries)
      return done;
  }
}

Error out_of_sequence(std::string_view noun) {
  return conflict("update out of sequence: the " + std::string(noun) +
                  " was changed by another request; inspect it and try again")
      .because(ErrorReason::kOutOfSequence);
}

}  // namespace shoal::api::docker
