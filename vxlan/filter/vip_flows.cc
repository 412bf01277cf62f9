#include "vxlan/filter/vip_flows.h"

#include <linux/netfilter/nfnetlink_conntrack.h>

#include "vxlan/filter/netfilter_writer.h"

namespace shoal::vxlan {
namespace {

// Bits of a connection's status, for which uapi's names do not suit C++.
constexpr uint32_t kAssured = 1U << 2;
constexpr uint32_t kLed = 1U << 5;

constexpr size_t kHeaders = sizeof(nlmsghdr) + sizeof(nfgenmsg);

void begin(NetfilterWriter& out, uint16_t message, uint16_t flags, uint8_t protocol,
           uint32_t sequence) {
  out.begin(static_cast<uint16_t>(NFNL_SUBSYS_CTNETLINK << 8 | message),
            static_cast<uint16_t>(NLM_F_REQUEST | flags), sequence, {protocol, NFNETLINK_V0, 0});
}

// One side of a connection: an address of it; into `asked` its protocol and the port it goes to.
void read_tuple(ByteView tuple, int v4, int v6, Ip& ip, LedFlow* asked) {
  for_each_attribute(tuple, [&](int type, ByteView part) {
    for_each_attribute(part, [&](int field, ByteView value) {
      if (type == CTA_TUPLE_IP && (field == v4 || field == v6)) {
        const auto read = Ip::from_bytes(value);
        if (read) ip = *read;
      }
      if (type != CTA_TUPLE_PROTO || asked == nullptr) return;
      if (field == CTA_PROTO_NUM && !value.empty()) asked->protocol = value[0];
      if (field == CTA_PROTO_DST_PORT && value.size() == 2) {
        asked->port = static_cast<uint16_t>(value[0] << 8 | value[1]);
      }
    });
  });
}

}  // namespace

Bytes encode_flow_count_request(uint32_t sequence) {
  NetfilterWriter out;
  begin(out, IPCTNL_MSG_CT_GET_STATS, 0, AF_UNSPEC, sequence);
  return out.take();
}

std::optional<uint32_t> parse_flow_count(ByteView message) {
  std::optional<uint32_t> count;
  if (message.size() < kHeaders) return count;
  for_each_attribute(message.subspan(kHeaders), [&](int type, ByteView value) {
    uint32_t number = 0;
    if (type != CTA_STATS_GLOBAL_ENTRIES || value.size() != sizeof number) return;
    std::memcpy(&number, value.data(), sizeof number);
    count = __builtin_bswap32(number);
  });
  return count;
}

Bytes encode_flows_dump(bool all, uint32_t sequence) {
  NetfilterWriter out;
  begin(out, IPCTNL_MSG_CT_GET, NLM_F_DUMP, AF_UNSPEC, sequence);
  if (all) return out.take();
  out.put_number(CTA_STATUS, kLed);
  out.put_number(CTA_STATUS_MASK, kLed);
  return out.take();
}

std::optional<LedFlow> parse_flow(ByteView message) {
  if (message.size() < kHeaders) return std::nullopt;
  LedFlow out;
  uint32_t status = 0;
  for_each_attribute(message.subspan(kHeaders), [&](int type, ByteView value) {
    if (type == CTA_TUPLE_ORIG) {
      read_tuple(value, CTA_IP_V4_DST, CTA_IP_V6_DST, out.asked, &out);
    } else if (type == CTA_TUPLE_REPLY) {
      out.key.assign(value.begin(), value.end());
      read_tuple(value, CTA_IP_V4_SRC, CTA_IP_V6_SRC, out.answered, nullptr);
    } else if (type == CTA_STATUS && value.size() == sizeof status) {
      std::memcpy(&status, value.data(), sizeof status);
      status = __builtin_bswap32(status);
    }
  });
  if (out.key.empty()) return std::nullopt;
  out.led = (status & kLed) != 0;
  out.settled = (status & kAssured) != 0;
  return out;
}

// The reply tuple names the backend. The original tuple does not, so it would also match a new
// connection that the client has opened from the same port since the listing.
Bytes encode_forget_flow(const LedFlow& flow, uint32_t sequence) {
  NetfilterWriter out;
  const uint8_t protocol = flow.asked.is_v4() ? AF_INET : AF_INET6;
  begin(out, IPCTNL_MSG_CT_DELETE, NLM_F_ACK, protocol, sequence);
  out.put(CTA_TUPLE_REPLY | NLA_F_NESTED, flow.key.data(), flow.key.size());
  return out.take();
}

}  // namespace shoal::vxlan
