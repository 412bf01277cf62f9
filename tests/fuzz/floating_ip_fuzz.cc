// Any Ethernet frame as a claim to a floating IP, and as ARP or a neighbor advertisement.
#include "base/types/check.h"
#include "vxlan/netlink/announce.h"
#include "worker/dataplane/wire/floating_ip.h"

extern "C" int floating_ip_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal;
  using namespace shoal::worker::dataplane;
  const ByteView input(data, size);
  if (const auto frame = parse_claim_frame(input)) {
    SHOAL_CHECK(parse_claim_frame(encode_claim_frame(*frame, Mac())) == frame,
                "a claim survives its encoding");
  }
  if (const auto user = vxlan::parse_address_user(input)) {
    SHOAL_CHECK(vxlan::parse_address_user(vxlan::render_announcement(user->ip, user->mac)) == user,
                "an announcement names its user");
    SHOAL_CHECK(!vxlan::parse_address_user(vxlan::render_probe(user->ip, user->mac)),
                "a probe claims nothing");
  }
  return 0;
}
