// SessionStatus remembers why a node has no session, and decides whether the node was removed from
// its cluster. Pure.
#pragma once

#include "worker/session/generation_fence.h"

namespace shoal::worker {

class SessionStatus {
 public:
  // A change of leader explains the lack of a session for this long.
  static constexpr Duration kReconnectTime = std::chrono::seconds(5);

  enum class Change : uint8_t {
    kNone,
    kRefused,  // The managers have begun to reject the node. Its tasks keep running.
    kRemoved,  // The node must stop its tasks.
  };

  void on_active();
  // A session, or an attempt to open one, has ended.
  Change on_lost(const HostPort& manager, const Error& error, const GenerationFence& fence,
                 Instant now);

  // Its message is empty during a session, and before the first attempt has ended.
  const Error& error() const { return error_; }
  bool is_reconnecting(Instant now) const { return now - lost_at_ < kReconnectTime; }
  // Returns whether the managers said that this node is not theirs.
  bool refused() const;
  // Returns whether a leader has confirmed the removal of this node.
  bool removed() const { return removed_; }

 private:
  Error error_;
  Instant lost_at_;
  bool removed_ = false;
};

}  // namespace shoal::worker
