#include "model/invitation.h"

#include <algorithm>

namespace shoal::manager {
namespace {

// The first byte tells the kinds of gossip notes apart.
constexpr uint8_t kInvitationNote = 0x49;
constexpr uint8_t kBusyFlag = 1;

}  // namespace

Bytes encode_invitation(const Invitation& invitation) {
  const size_t count = std::min(invitation.managers.size(), Invitation::kMaxManagers);
  ByteWriter out;
  out.u8(kInvitationNote);
  out.varint(invitation.generation);
  out.varint(count);
  for (size_t i = 0; i < count; ++i) {
    out.ip(invitation.managers[i].ip);
    out.u16(invitation.managers[i].port);
  }
  if (invitation.busy) out.u8(kBusyFlag);
  return out.take();
}

std::optional<Invitation> decode_invitation(ByteView note) {
  ByteReader in(note);
  if (in.u8() != kInvitationNote) return std::nullopt;
  Invitation out;
  out.generation = in.varint();
  const uint64_t count = in.varint();
  if (count == 0 || count > Invitation::kMaxManagers) return std::nullopt;
  for (uint64_t i = 0; i < count; ++i) {
    const Ip ip = in.ip();
    out.managers.push_back({ip, in.u16()});
  }
  if (!in.ok()) return std::nullopt;
  out.busy = !in.done() && (in.u8() & kBusyFlag) != 0;
  return out;
}

}  // namespace shoal::manager
