// PullBackoff remembers failed image pulls, so that a service whose tasks restart in a loop does
// not flood its registry. The delay doubles with each failure. Pure.
#pragma once

#include <map>
#include <string>

#include "worker/session/messages.h"

namespace shoal::worker {

class PullBackoff {
 public:
  static constexpr Duration kFirstDelay = std::chrono::seconds(2);
  // A service recovers at most this long after its registry does.
  static constexpr Duration kMaxDelay = std::chrono::minutes(1);
  // A failure that nothing retried for this long is forgotten.
  static constexpr Duration kForgetAfter = std::chrono::minutes(10);

  // Tasks with the same key share a delay. A new revision and new credentials have a new key, so a
  // user's correction takes effect immediately. The key does not contain the credentials.
  using Key = std::string;
  static Key key_of(const AssignedTask& task);

  struct Failure {
    Duration delay{};
    Instant retry_at;
    std::string error;
  };

  // Returns the last failure while its delay lasts, and otherwise null.
  const Failure* delaying(const Key& key, Instant now) const;
  void failed(const Key& key, const std::string& error, Instant now);
  void succeeded(const Key& key) { failures_.erase(key); }

 private:
  std::map<Key, Failure> failures_;
};

}  // namespace shoal::worker
