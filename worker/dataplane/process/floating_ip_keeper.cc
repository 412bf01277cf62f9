#include "worker/dataplane/process/floating_ip_keeper.h"

#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>

#include "base/runtime/log.h"
#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker::dataplane {
namespace {

constexpr char kFloatingIpLog[] = "floating_ip";
// A node that cannot add the address leaves it to the others for this long.
constexpr Duration kFloatingIpRetry = std::chrono::seconds(10);
// A flood of frames must not keep the other addresses waiting.
constexpr int kMaxFramesPerTurn = 256;

}  // namespace

void FloatingIpKeeper::set_candidacy(const FloatingIpCandidacy& candidacy, Instant now) {
  candidacy_ = candidacy;
  if (election_) election_->set_candidacy(candidacy, now);
  apply(now);
}

Status FloatingIpKeeper::bind_to(const vxlan::Link& link) {
  const std::array<int, 2> protocols = {kClaimEtherType, address_.is_v4() ? ETH_P_ARP : ETH_P_IPV6};
  for (size_t i = 0; i < sockets_.size(); ++i) {
    sockaddr_ll local{};
    local.sll_family = AF_PACKET;
    local.sll_protocol = htons(static_cast<uint16_t>(protocols.at(i)));
    local.sll_ifindex = link.index;
    if (bind(sockets_.at(i).get(), reinterpret_cast<const sockaddr*>(&local), sizeof local) != 0) {
      return vxlan::errno_error(errno, "listen on " + link.name);
    }
  }
  return ok_status();
}

void FloatingIpKeeper::follow_host(Instant now) {
  if (now < retry_at_) return;
  const int before = place_.link ? place_.link->index : 0;
  Result<FloatingIpHost::Place> place = host_.place_of(address_, before);
  if (!place) return;  // The next scan tries again.
  // If this process was stalled for so long, another node has taken the address.
  const bool expired = place_.held && now >= renewed_at_ + FloatingIpElection::kLifetime;
  const bool moved = !place->link || place->link->index != before;
  if (election_ && (moved || expired)) {
    election_.reset();
    remove_address();
    place->held = false;
  }
  place_ = *std::move(place);
  if (!place_.link) return error_.clear();
  if (!election_) {
    if (const Status bound = bind_to(*place_.link); !bound) return fail(bound.error(), now);
    election_.emplace(self_, address_, candidacy_, place_.held, now);
  }
  if (place_.held && election_->holds()) {
    const Status renewed = vxlan::put_floating_ip(host_.socket(), place_.link->index, address_,
                                                  FloatingIpElection::kLifetime, true);
    if (!renewed) return fail(renewed.error(), now);
    renewed_at_ = now;
  }
  apply(now);
}

void FloatingIpKeeper::receive(const UniqueFd& socket, Instant now) {
  std::array<uint8_t, ETH_FRAME_LEN> buffer{};
  for (int i = 0; i < kMaxFramesPerTurn; ++i) {
    sockaddr_ll from{};
    socklen_t from_size = sizeof from;
    const ssize_t size = recvfrom(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT,
                                  reinterpret_cast<sockaddr*>(&from), &from_size);
    if (size < 0) return;
    // The socket also gets the frames of the link's VLANs.
    if (!election_ || !place_.link || from.sll_ifindex != place_.link->index ||
        from.sll_pkttype == PACKET_OTHERHOST) {
      continue;
    }
    const ByteView bytes(buffer.data(), static_cast<size_t>(size));
    if (const std::optional<ClaimFrame> frame = parse_claim_frame(bytes)) {
      if (frame->cluster != cluster_ || frame->address != address_) continue;
      election_->receive(frame->claim, now);
    } else if (const auto user = vxlan::parse_address_user(bytes)) {
      if (user->ip != address_ || host_.has_mac(user->mac)) continue;
      election_->receive_user(user->mac, now);
    }
  }
}

void FloatingIpKeeper::turn(Instant now) {
  for (const UniqueFd& socket : sockets_) receive(socket, now);
  if (election_) election_->tick(now);
  apply(now);
}

void FloatingIpKeeper::retire(Instant now) {
  if (election_) election_->retire();
  apply(now);
}

void FloatingIpKeeper::apply(Instant now) {
  if (!election_ || !place_.link) return;
  const vxlan::Link& link = *place_.link;
  if (election_->holds() && !place_.held) {
    const Status added = vxlan::put_floating_ip(host_.socket(), link.index, address_,
                                                FloatingIpElection::kLifetime, false);
    if (!added) return fail(added.error(), now);
    log::info(kFloatingIpLog, "took a floating IP address={} interface={}", address_.str(),
              link.name);
    host_.restart_udp_flows(address_);
    place_.held = true;
    renewed_at_ = now;
  } else if (!election_->holds() && place_.held) {
    remove_address();
  }
  if (election_->holder(now)) error_.clear();
  const FloatingIpElection::Effects effects = election_->take_effects();
  // A frame that cannot be sent is like one that is lost.
  const auto send_on = [](const UniqueFd& socket, const Bytes& frame) {
    (void)send(socket.get(), frame.data(), frame.size(), MSG_DONTWAIT);
  };
  if (effects.claim) {
    send_on(sockets_[0], encode_claim_frame({cluster_, address_, *effects.claim}, link.mac));
  }
  if (effects.announce) {
    send_on(sockets_[1], vxlan::render_announcement(address_, link.mac));
    if (address_.is_v4()) send_on(sockets_[1], vxlan::render_arp_announcement(address_, link.mac));
  }
  if (effects.probe) send_on(sockets_[1], vxlan::render_probe(address_, link.mac));
}

// If the removal fails, the address still expires.
void FloatingIpKeeper::remove_address() {
  if (!std::exchange(place_.held, false)) return;
  if (const Status removed = vxlan::remove_floating_ips(host_.socket(), address_); !removed) {
    log::warn(kFloatingIpLog, "cannot release a floating IP error={}", removed.error().message);
    return;
  }
  log::info(kFloatingIpLog, "released a floating IP address={}", address_.str());
}

void FloatingIpKeeper::fail(const Error& error, Instant now) {
  election_.reset();
  remove_address();
  error_ = error.message;
  retry_at_ = now + kFloatingIpRetry;
}

Instant FloatingIpKeeper::next_deadline() const {
  return election_ ? election_->next_deadline() : Instant::max();
}

FloatingIpStatus FloatingIpKeeper::status(Instant now) const {
  FloatingIpStatus out{.address = address_, .error = error_};
  if (!place_.link) {
    out.state = place_.own ? FloatingIpState::kInUse : FloatingIpState::kElsewhere;
    return out;
  }
  out.interface = place_.link->name;
  if (!election_) return out;
  out.user = election_->foreign_user(now);
  out.holder = election_->holder(now).value_or(NodeId());
  if (!out.holder.empty()) out.state = FloatingIpState::kHeld;
  if (out.user) out.state = FloatingIpState::kInUse;
  return out;
}

}  // namespace shoal::worker::dataplane
