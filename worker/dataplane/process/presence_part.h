// PresencePart sends beacons (wire/beacon.h) to the other nodes while shoald is down. They start
// when shoald releases the part, and end soon after the next daemon's first request, or with the
// hold time.
#pragma once

#include <array>
#include <memory>

#include "base/runtime/strand.h"
#include "base/runtime/system_ports.h"
#include "worker/dataplane/process/part.h"
#include "worker/dataplane/wire/beacon.h"

namespace shoal::worker::dataplane {

class PresencePart final : public Part {
 public:
  PresencePart();
  ~PresencePart() override;
  PresencePart(const PresencePart&) = delete;
  PresencePart& operator=(const PresencePart&) = delete;

  Result<Payload> handle(Payload request) override;
  bool idle() override;
  void renew(Instant until) override;
  void release() override;
  void expire() override;

 private:
  void set(SetBeacons beacons);
  void send_beacons();

  Strand strand_;
  SystemClock clock_;
  SystemRng rng_;
  // These belong to the strand.
  SetBeacons beacons_;
  Instant until_;                    // The beacons end then.
  Instant latest_until_;             // from renew()
  std::array<UniqueFd, 2> sockets_;  // for IPv4 and IPv6
  bool released_ = false;            // No daemon has sent a request since the last one ended.
  Instant overlap_until_;
  uint64_t stamp_ = 0;
  std::unique_ptr<Timer> timer_;
};

}  // namespace shoal::worker::dataplane
