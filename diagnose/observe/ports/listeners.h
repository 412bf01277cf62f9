// ProbeListeners sees the UDP probes that reach this host.
//
// A raw socket receives a copy of each datagram after the firewall's input hook, whichever socket
// holds the port, and also if none does. A BPF filter admits only the probes with the caller's
// nonce. They wait in the socket until they are collected.
//
// Thread rule: any thread; the mutex guards all members.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/agent_ports.pb.h"

namespace shoal::diagnose {

class ProbeListeners {
 public:
  // The kernel copies every UDP packet for each listener, so a forgotten one must not stay.
  static constexpr Duration kLifetime = std::chrono::seconds(20);
  static constexpr size_t kMaxListeners = 32;

  // Returns true if the caller must now call expire() regularly, until that returns false.
  Result<bool> listen(uint64_t nonce, Instant now);
  Result<agent::CollectProbesResponse> collect(const agent::CollectProbesRequest& request);
  // Closes the listeners that are too old, and returns whether any are left.
  bool expire(Instant now);

 private:
  struct Listener {
    UniqueFd v4;
    UniqueFd v6;  // invalid if the kernel lacks IPv6
    Instant until;
  };

  std::mutex mutex_;
  std::map<uint64_t, Listener> listeners_;
  bool expiring_ = false;
};

}  // namespace shoal::diagnose
