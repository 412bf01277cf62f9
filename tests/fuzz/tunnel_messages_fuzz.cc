// Two members send a node authentic messages of any content. One of them is a relay.
//
//   input = role u8 | (sender and pause u8 | length varint | message)*
//
// A message that can be read is written back as the same bytes. Only a relay routes records, and
// only from the addresses of members. Each message causes a bounded number of effects.
#include <algorithm>

#include "base/types/check.h"
#include "tests/fakes/relay_member.h"

extern "C" int tunnel_messages_fuzz(const uint8_t* data, size_t size) {
  namespace vxlan = shoal::vxlan;
  using vxlan::RelayMember;
  shoal::SeededRng rng(1);
  vxlan::TunnelCore core(RelayMember::identity(0), {}, RelayMember::address_of(0), rng, {}, {1});
  RelayMember ordinary(1, core);
  RelayMember relay(2, core, /*relay=*/true);
  shoal::ByteReader in({data, size});
  const uint8_t role = in.u8();
  shoal::Instant now;
  core.set_role({(role & 1) != 0, (role & 2) != 0, 1472}, now);
  for (int i = 0; i < 40 && in.remaining() > 0; ++i) {
    const uint8_t how = in.u8();
    const shoal::ByteView bytes = in.bytes(in.remaining());
    if (const auto message = vxlan::decode_message(bytes)) {
      SHOAL_CHECK(std::ranges::equal(encode_message(*message), bytes), "one form per message");
    }
    RelayMember& sender = how % 2 == 0 ? ordinary : relay;
    core.receive(sender.address, sender.seal(bytes), now);
    now = now + std::chrono::milliseconds(10) * (how / 2);
    core.tick(now);
    const auto effects = core.take_effects();
    SHOAL_CHECK(effects.size() < 100, "the work is bounded");
    SHOAL_CHECK(core.next_deadline() >= now, "time goes on");
    for (const vxlan::TunnelEffect& effect : effects) {
      const auto* route = std::get_if<vxlan::SetRelayRoute>(&effect);
      if (route == nullptr || !route->to) continue;
      SHOAL_CHECK((role & 1) != 0, "only a relay forwards");
      SHOAL_CHECK(route->from == ordinary.address || route->from == relay.address, "from a member");
    }
  }
  return 0;
}
