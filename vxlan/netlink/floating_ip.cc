#include "vxlan/netlink/floating_ip.h"

#include <linux/rtnetlink.h>

namespace shoal::vxlan {
namespace {

Message floating_ip_request(uint16_t type, int flags, int link, const Ip& ip) {
  ifaddrmsg header{};
  header.ifa_family = ip.is_v4() ? AF_INET : AF_INET6;
  header.ifa_prefixlen = static_cast<uint8_t>(ip.bits());
  header.ifa_index = static_cast<uint32_t>(link);
  Message message(type, flags, header);
  message.put_ip(IFA_LOCAL, ip);
  message.put_ip(IFA_ADDRESS, ip);
  return message;
}

}  // namespace

bool is_floating_ip(const nlmsghdr* message) {
  if (message->nlmsg_type != RTM_NEWADDR) return false;
  const auto metric = Attributes::of<ifaddrmsg>(message).number<uint32_t>(IFA_RT_PRIORITY);
  return metric == kFloatingIpMetric;
}

bool renews_floating_ip(const nlmsghdr* message) {
  if (!is_floating_ip(message)) return false;
  const nlattr* const attribute = Attributes::of<ifaddrmsg>(message).find(IFA_CACHEINFO);
  ifa_cacheinfo times{};
  if (attribute != nullptr) nla_memcpy(&times, attribute, sizeof times);
  return times.tstamp != times.cstamp;
}

Result<std::vector<HostAddress>> dump_host_addresses(NetlinkSocket& socket) {
  std::vector<HostAddress> out;
  Message message(RTM_GETADDR, 0, ifaddrmsg{});
  SHOAL_TRY(socket.dump(
      message, "list addresses",
      [&](const nlmsghdr* part) {
        if (part->nlmsg_type != RTM_NEWADDR) return;
        const auto& header = *static_cast<const ifaddrmsg*>(nlmsg_data(part));
        const auto attributes = Attributes::of<ifaddrmsg>(part);
        std::optional<Ip> ip = attributes.ip(IFA_LOCAL);
        if (!ip) ip = attributes.ip(IFA_ADDRESS);
        if (!ip) return;
        out.push_back({static_cast<int>(header.ifa_index),
                       {*ip, header.ifa_prefixlen},
                       is_floating_ip(part)});
      },
      [&] { out.clear(); }));
  return out;
}

Status put_floating_ip(NetlinkSocket& socket, int link, const Ip& ip, Duration lifetime,
                       bool renew) {
  Message message = floating_ip_request(
      RTM_NEWADDR, NLM_F_CREATE | (renew ? NLM_F_REPLACE : NLM_F_EXCL), link, ip);
  // The caller has probed for duplicates.
  message.put_u32(IFA_FLAGS, IFA_F_NOPREFIXROUTE | (ip.is_v6() ? IFA_F_NODAD : 0));
  message.put_u32(IFA_RT_PRIORITY, kFloatingIpMetric);
  ifa_cacheinfo times{};
  times.ifa_valid =
      static_cast<uint32_t>(std::chrono::ceil<std::chrono::seconds>(lifetime).count());
  message.put(IFA_CACHEINFO, &times, sizeof times);
  return socket.request(message, "add the address " + ip.str());
}

Status renew_floating_ips(NetlinkSocket& socket, Duration lifetime) {
  for (const HostAddress& each : SHOAL_TRY(dump_host_addresses(socket))) {
    if (each.floating)
      SHOAL_TRY(put_floating_ip(socket, each.link, each.prefix.ip, lifetime, true));
  }
  return ok_status();
}

Status remove_floating_ips(NetlinkSocket& socket, const std::optional<Ip>& only) {
  for (const HostAddress& each : SHOAL_TRY(dump_host_addresses(socket))) {
    const Ip& ip = each.prefix.ip;
    if (!each.floating || (only && ip != *only)) continue;
    Message message = floating_ip_request(RTM_DELADDR, 0, each.link, ip);
    Status removed = socket.request(message, "remove the address " + ip.str());
    if (!removed && removed.error().code != ErrorClass::kNotFound) return removed;
  }
  return ok_status();
}

}  // namespace shoal::vxlan
