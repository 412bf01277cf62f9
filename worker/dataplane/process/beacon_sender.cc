#include "worker/dataplane/process/beacon_sender.h"

#include <algorithm>
#include <utility>

namespace shoal::worker::dataplane {

void BeaconSender::handle(PresenceRequest request, Instant now) {
  const Duration silence = now - std::exchange(last_request_, now);
  if (std::exchange(released_, false)) {
    all_until_ = now + kAfterRestart;
    answered_at_ = all_until_ + kAnswerTime;
  } else if (!idle()) {
    if (silence >= kStall) {
      early_until_ = now + kAfterStall;
      answered_at_ = now + kAnswerTime * (silence >= kLongStall ? 2 : 1);
    }
    if (silence >= kLongStall) all_until_ = now + kAfterLongStall;
  }
  until_ = hold_until_;
  if (auto* beacons = std::get_if<SetBeacons>(&request)) beacons_ = std::move(*beacons);
}

// The daemon's supervisor thread renews the hold time even while the strand is blocked. Only a
// request therefore extends the beacons.
void BeaconSender::renew(Instant until) {
  hold_until_ = until;
  until_ = std::min(until_, until);
}

// A daemon that connects but never reaches the cluster does not extend the beacons.
void BeaconSender::release(Instant now) {
  if (!std::exchange(released_, true) && now - last_request_ < kStall) until_ = hold_until_;
}

std::vector<BeaconSender::Datagram> BeaconSender::tick(Instant now, WallTime wall) {
  std::vector<Datagram> datagrams;
  next_deadline_ = Instant::max();
  if (idle() || now >= until_) return datagrams;
  const Duration silence = now - last_request_;
  const bool to_all = released_ || silence >= kLongStall || now < all_until_;
  if (!to_all && silence < kStall && now >= early_until_) {
    next_deadline_ = last_request_ + kStall;
    return datagrams;
  }
  if (now >= next_send_) {
    next_send_ = now + kBeaconInterval;
    stamp_ = std::max(stamp_ + 1, static_cast<uint64_t>(wall.nanoseconds / 1'000'000));
    const bool daemon_runs = !released_ && silence < kStall && last_request_ >= answered_at_;
    const Beacon beacon{beacons_.self, stamp_,
                        std::chrono::duration_cast<std::chrono::seconds>(until_ - now),
                        daemon_runs};
    // The start differs, so that a full socket buffer does not always hit the same nodes.
    const std::vector<BeaconTarget>& targets = beacons_.targets;
    const size_t first = rng_.below(targets.size());
    for (size_t i = 0; i < targets.size(); ++i) {
      const BeaconTarget& target = targets[(first + i) % targets.size()];
      if (!to_all && !target.early) continue;
      datagrams.push_back({target.address, encode_beacon(beacon, target.key)});
    }
  }
  next_deadline_ = next_send_;
  return datagrams;
}

}  // namespace shoal::worker::dataplane
