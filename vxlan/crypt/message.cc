#include "vxlan/crypt/message.h"

#include <algorithm>

#include "vxlan/crypt/packet.h"

namespace shoal::vxlan {
namespace {

enum class MessageKind : uint8_t {
  kProbe = 1,
  kReply = 2,
  kOffer = 3,
  kAnswer = 4,
  kToRelay = 5,
  kFromRelay = 6,
  kSizeProbe = 7,
  kSizeReply = 8,
};

void write_kind(ByteWriter& out, MessageKind kind) { out.u8(static_cast<uint8_t>(kind)); }

void write_address(ByteWriter& out, const HostPort& address) {
  out.ip(address.ip);
  out.u16(address.port);
}

HostPort read_address(ByteReader& in) { return {in.ip(), in.u16()}; }

PathProbe read_probe(ByteReader& in) { return {in.u32(), in.u64()}; }

PathReply read_reply(ByteReader& in) {
  PathReply reply{read_probe(in), {}};
  if (in.remaining() != 0) reply.observed = read_address(in);
  return reply;
}

AddressOffer read_offer(ByteReader& in, bool is_answer) {
  AddressOffer offer{is_answer, {}};
  while (in.remaining() != 0 && offer.addresses.size() < AddressOffer::kMaxAddresses) {
    const uint8_t local = in.u8();
    if (local > 1) in.fail();
    offer.addresses.push_back({read_address(in), local == 1});
  }
  return offer;
}

RelayEnvelope read_envelope(ByteReader& in, bool from_relay) {
  RelayEnvelope envelope{from_relay, {}, {}};
  std::ranges::copy(in.raw(envelope.peer.size()), envelope.peer.begin());
  const ByteView packet = in.raw(in.remaining());
  TunnelHeader header;
  if (packet.size() > kMaxRelayedPacket || parse(packet, header) != TunnelDrop::kNone) in.fail();
  envelope.packet.assign(packet.begin(), packet.end());
  return envelope;
}

SizeProbe read_size_probe(ByteReader& in, bool is_reply) {
  const SizeProbe probe{is_reply, in.u32(), in.u16(), in.remaining()};
  if (std::ranges::any_of(in.raw(probe.padding), [](uint8_t byte) { return byte != 0; })) in.fail();
  return probe;
}

}  // namespace

Bytes encode_message(const TunnelMessage& message) {
  ByteWriter out;
  if (const auto* probe = std::get_if<PathProbe>(&message)) {
    write_kind(out, MessageKind::kProbe);
    out.u32(probe->path);
    out.u64(probe->time);
  } else if (const auto* reply = std::get_if<PathReply>(&message)) {
    write_kind(out, MessageKind::kReply);
    out.u32(reply->probe.path);
    out.u64(reply->probe.time);
    if (reply->observed) write_address(out, *reply->observed);
  } else if (const auto* offer = std::get_if<AddressOffer>(&message)) {
    write_kind(out, offer->is_answer ? MessageKind::kAnswer : MessageKind::kOffer);
    for (const AddressOffer::Address& one : offer->addresses) {
      out.u8(one.local ? 1 : 0);
      write_address(out, one.address);
    }
  } else if (const auto* envelope = std::get_if<RelayEnvelope>(&message)) {
    write_kind(out, envelope->from_relay ? MessageKind::kFromRelay : MessageKind::kToRelay);
    out.raw(envelope->peer);
    out.raw(envelope->packet);
  } else if (const auto* sized = std::get_if<SizeProbe>(&message)) {
    write_kind(out, sized->is_reply ? MessageKind::kSizeReply : MessageKind::kSizeProbe);
    out.u32(sized->search);
    out.u16(sized->size);
    out.raw(Bytes(sized->padding));
  }
  return out.take();
}

std::optional<TunnelMessage> decode_message(ByteView bytes) {
  ByteReader in(bytes);
  std::optional<TunnelMessage> message;
  switch (const auto kind = static_cast<MessageKind>(in.u8())) {
    case MessageKind::kProbe:
      message = read_probe(in);
      break;
    case MessageKind::kReply:
      message = read_reply(in);
      break;
    case MessageKind::kOffer:
    case MessageKind::kAnswer:
      message = read_offer(in, kind == MessageKind::kAnswer);
      break;
    case MessageKind::kToRelay:
    case MessageKind::kFromRelay:
      message = read_envelope(in, kind == MessageKind::kFromRelay);
      break;
    case MessageKind::kSizeProbe:
    case MessageKind::kSizeReply:
      message = read_size_probe(in, kind == MessageKind::kSizeReply);
      break;
  }
  if (!in.done()) return std::nullopt;
  return message;
}

}  // namespace shoal::vxlan
