// PresencePart sends beacons (wire/beacon.h) to the other nodes while shoald is down or stalled.
// It gives BeaconSender a thread, a timer and sockets.
#pragma once

#include <array>
#include <memory>

#include "base/runtime/strand.h"
#include "base/runtime/system_ports.h"
#include "worker/dataplane/process/beacon_sender.h"
#include "worker/dataplane/process/part.h"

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
  void send_beacons();

  Strand strand_;
  SystemClock clock_;
  SystemRng rng_;
  // These belong to the strand.
  BeaconSender sender_{rng_};
  std::array<UniqueFd, 2> sockets_;  // for IPv4 and IPv6
  std::unique_ptr<Timer> timer_;
};

}  // namespace shoal::worker::dataplane
