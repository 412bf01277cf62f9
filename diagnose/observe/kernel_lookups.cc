#include "diagnose/observe/kernel_lookups.h"

#include <netinet/in.h>
//
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <unistd.h>

#include <map>
#include <ranges>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "vxlan/filter/host_table.h"
#include "vxlan/filter/netfilter_writer.h"

namespace shoal::diagnose {
namespace {

constexpr size_t kMaxProcFile = 65536;

std::string proc_file(const std::string& path) {
  const Result<std::string> text = read_file(path, kMaxProcFile);
  return text ? *text : "";
}

// Returns counters under the names that nstat shows, such as "TcpInSegs".
std::map<std::string, uint64_t> read_snmp() {
  std::map<std::string, uint64_t> out;
  const std::string v4 = proc_file("/proc/thread-self/net/snmp");
  const std::vector<std::string_view> lines = split(v4, '\n');
  for (size_t i = 0; i + 1 < lines.size(); i += 2) {
    const std::string_view group = lines[i].substr(0, lines[i].find(':'));
    for (const auto [name, value] :
         std::views::zip(split_words(lines[i]), split_words(lines[i + 1]))) {
      out[format("{}{}", group, name)] = parse_number<uint64_t>(value).value_or(0);
    }
  }
  const std::string v6 = proc_file("/proc/thread-self/net/snmp6");
  const std::vector<std::string_view> words = split_words(v6);
  for (size_t i = 0; i + 1 < words.size(); i += 2) {
    out[std::string(words[i])] = parse_number<uint64_t>(words[i + 1]).value_or(0);
  }
  return out;
}

}  // namespace

Result<RouteAnswer> look_up_route(vxlan::NetlinkSocket& socket, const RouteQuery& query) {
  rtmsg header{};
  header.rtm_family = query.destination.is_v4() ? AF_INET : AF_INET6;
  header.rtm_dst_len = static_cast<uint8_t>(query.destination.bits());
  header.rtm_src_len = query.source ? header.rtm_dst_len : 0;
  vxlan::Message request(RTM_GETROUTE, 0, header);
  request.put_ip(RTA_DST, query.destination);
  if (query.source) request.put_ip(RTA_SRC, *query.source);
  if (query.arrives_on != 0) request.put_u32(RTA_IIF, static_cast<uint32_t>(query.arrives_on));
  RouteAnswer out;
  SHOAL_TRY(socket.get(request, "route to " + query.destination.str(), [&](const nlmsghdr* answer) {
    const auto attributes = vxlan::Attributes::of<rtmsg>(answer);
    out.local = static_cast<const rtmsg*>(nlmsg_data(answer))->rtm_type == RTN_LOCAL;
    out.link = attributes.number<int32_t>(RTA_OIF).value_or(0);
    out.gateway = attributes.ip(RTA_GATEWAY);
    out.source = query.source ? query.source : attributes.ip(RTA_PREFSRC);
    out.mtu = attributes.nested(RTA_METRICS).number<uint32_t>(RTAX_MTU).value_or(0);
  }));
  return out;
}

Result<std::vector<Ip>> list_silent_neighbors(Duration period) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here(NETLINK_ROUTE));
  vxlan::Message request(RTM_GETNEIGH, 0, ndmsg{});
  const int64_t ticks = period / std::chrono::seconds(1) * sysconf(_SC_CLK_TCK);
  std::vector<Ip> out;
  const auto add = [&](const nlmsghdr* entry) {
    const uint16_t state = static_cast<const ndmsg*>(nlmsg_data(entry))->ndm_state;
    if ((state & (NUD_INCOMPLETE | NUD_FAILED)) == 0) return;
    const auto attributes = vxlan::Attributes::of<ndmsg>(entry);
    nda_cacheinfo ages{};
    if (nla_memcpy(&ages, attributes.find(NDA_CACHEINFO), sizeof ages) != sizeof ages) return;
    const std::optional<Ip> address = attributes.ip(NDA_DST);
    if (address && ages.ndm_used <= ticks) out.push_back(*address);
  };
  SHOAL_TRY(socket.dump(request, "list neighbors", add, [&] { out.clear(); }));
  return out;
}

std::optional<CachedNeighbor> look_up_neighbor(vxlan::NetlinkSocket& socket, int link,
                                               const Ip& address) {
  ndmsg header{};
  header.ndm_family = address.is_v4() ? AF_INET : AF_INET6;
  header.ndm_ifindex = link;
  vxlan::Message request(RTM_GETNEIGH, 0, header);
  request.put_ip(NDA_DST, address);
  std::optional<CachedNeighbor> out;
  const Status found = socket.get(request, "look up a neighbor", [&](const nlmsghdr* answer) {
    const uint16_t state = static_cast<const ndmsg*>(nlmsg_data(answer))->ndm_state;
    if (state == NUD_NONE || (state & NUD_NOARP) != 0) return;
    out = CachedNeighbor{vxlan::Attributes::of<ndmsg>(answer).mac(NDA_LLADDR),
                         (state & NUD_PERMANENT) != 0};
  });
  return found ? out : std::nullopt;
}

std::optional<bool> is_sysctl_set(const std::string& key) {
  const std::optional<int> value = leading_number<int>(proc_file("/proc/sys/net/" + key));
  if (!value) return std::nullopt;
  return *value != 0;
}

bool is_masqueraded(const Ip& source) {
  Result<vxlan::NetlinkSocket> socket = vxlan::NetlinkSocket::open_here(NETLINK_NETFILTER);
  if (!socket) return false;
  vxlan::Message request(vxlan::netfilter_table_type(NFT_MSG_GETSETELEM), 0,
                         nfgenmsg{NFPROTO_INET, NFNETLINK_V0, 0});
  request.put_string(NFTA_SET_ELEM_LIST_TABLE, vxlan::kHostTable);
  request.put_string(NFTA_SET_ELEM_LIST_SET, source.is_v4() ? "masquerade4" : "masquerade6");
  request.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
    request.nest(NFTA_LIST_ELEM, [&] {
      request.nest(NFTA_SET_ELEM_KEY, [&] { request.put_ip(NFTA_DATA_VALUE, source); });
    });
  });
  return socket->get(request, "read a set", [](const nlmsghdr*) {}).ok();
}

agent::ReceiveCounters read_receive_counters() {
  std::map<std::string, uint64_t> snmp = read_snmp();
  agent::ReceiveCounters out;
  out.set_tcp_checksum_errors(snmp["TcpInCsumErrors"]);
  out.set_host_udp_checksum_errors(snmp["UdpInCsumErrors"] + snmp["Udp6InCsumErrors"]);
  out.set_echo_requests(snmp["IcmpInEchos"] + snmp["Icmp6InEchos"]);
  out.set_tcp_segments(snmp["TcpInSegs"]);
  return out;
}

}  // namespace shoal::diagnose
