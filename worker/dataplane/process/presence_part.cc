#include "worker/dataplane/process/presence_part.h"

#include <sys/socket.h>

#include <algorithm>

#include "base/runtime/socket_address.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

// The beacons continue for this long under a new daemon, whose gossip has yet to reach all nodes.
constexpr Duration kBeaconOverlap = std::chrono::seconds(3);

}  // namespace

PresencePart::PresencePart() {
  strand_.start("shoal-beacons");
  strand_.call([this] { timer_ = strand_.make_timer(); });
}

PresencePart::~PresencePart() {
  strand_.call([this] { timer_.reset(); });
  strand_.stop();
}

Result<Payload> PresencePart::handle(Payload request) {
  SetBeacons beacons = SHOAL_TRY(decode<SetBeacons>(request.bytes));
  strand_.call([&] { set(std::move(beacons)); });
  return Payload();
}

bool PresencePart::idle() {
  return strand_.call([this] { return beacons_.targets.empty(); });
}

void PresencePart::renew(Instant until) {
  strand_.post([this, until] { latest_until_ = until; });
}

// A daemon that connects but never reaches the cluster does not extend the beacons.
void PresencePart::release() {
  strand_.post([this] {
    if (!std::exchange(released_, true)) until_ = latest_until_;
    send_beacons();
  });
}

void PresencePart::expire() {
  strand_.call([this] { set({}); });
}

void PresencePart::set(SetBeacons beacons) {
  beacons_ = std::move(beacons);
  if (std::exchange(released_, false)) overlap_until_ = clock_.now() + kBeaconOverlap;
}

void PresencePart::send_beacons() {
  const Instant now = clock_.now();
  if (now >= until_ || beacons_.targets.empty() || (!released_ && now >= overlap_until_)) {
    sockets_ = {};
    return;
  }
  stamp_ = std::max(stamp_ + 1, static_cast<uint64_t>(clock_.wall().nanoseconds / 1'000'000));
  const auto left = std::chrono::duration_cast<std::chrono::seconds>(until_ - now);
  for (const BeaconTarget& target : beacons_.targets) {
    const bool v4 = target.address.ip.is_v4();
    // The socket is not bound, so the route to each node chooses the source address.
    UniqueFd& fd = sockets_.at(v4 ? 0 : 1);
    if (!fd.valid()) fd = UniqueFd(socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    const Bytes datagram = encode_beacon({beacons_.self, stamp_, left}, target.key);
    SocketAddress to = SocketAddress::of(target.address);
    // A beacon that cannot be sent is like one that is lost.
    (void)sendto(fd.get(), datagram.data(), datagram.size(), MSG_DONTWAIT, to.get(), to.size);
  }
  // The start differs, so that a full socket buffer does not always hit the same nodes.
  std::ranges::rotate(
      beacons_.targets,
      beacons_.targets.begin() + static_cast<ptrdiff_t>(rng_.below(beacons_.targets.size())));
  timer_->wake_at(now + kBeaconInterval, [this] { send_beacons(); });
}

}  // namespace shoal::worker::dataplane
