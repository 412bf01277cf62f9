#include "worker/dataplane/process/presence_part.h"

#include <sys/socket.h>

#include "base/runtime/socket_address.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {

PresencePart::PresencePart() {
  strand_.start("shoal-beacons");
  strand_.call([this] { timer_ = strand_.make_timer(); });
}

PresencePart::~PresencePart() {
  strand_.call([this] { timer_.reset(); });
  strand_.stop();
}

Result<Payload> PresencePart::handle(Payload request) {
  PresenceRequest decoded = SHOAL_TRY(decode<PresenceRequest>(request.bytes));
  strand_.post([this, decoded = std::move(decoded)]() mutable {
    sender_.handle(std::move(decoded), clock_.now());
    send_beacons();
  });
  return Payload();
}

bool PresencePart::idle() {
  return strand_.call([this] { return sender_.idle(); });
}

void PresencePart::renew(Instant until) {
  strand_.post([this, until] { sender_.renew(until); });
}

void PresencePart::release() {
  strand_.post([this] {
    sender_.release(clock_.now());
    send_beacons();
  });
}

void PresencePart::expire() {
  strand_.call([this] { sender_.expire(); });
}

void PresencePart::send_beacons() {
  // The sockets are not bound, so the route to each node chooses the source address. They stay
  // open between beacons, because each new source port would need new conntrack entries.
  for (const BeaconSender::Datagram& datagram : sender_.tick(clock_.now(), clock_.wall())) {
    const bool v4 = datagram.to.ip.is_v4();
    UniqueFd& fd = sockets_.at(v4 ? 0 : 1);
    if (!fd.valid()) fd = UniqueFd(socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    SocketAddress to = SocketAddress::of(datagram.to);
    // A beacon that cannot be sent is like one that is lost.
    (void)sendto(fd.get(), datagram.bytes.data(), datagram.bytes.size(), MSG_DONTWAIT, to.get(),
                 to.size);
  }
  if (!sender_.sending()) sockets_ = {};
  if (sender_.next_deadline() == Instant::max()) return timer_->cancel();
  timer_->wake_at(sender_.next_deadline(), [this] { send_beacons(); });
}

}  // namespace shoal::worker::dataplane
