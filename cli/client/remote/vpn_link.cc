#include "cli/client/remote/vpn_link.h"

#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <functional>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/vpn_stream.h"
#include "base/types/format.h"
#include "base/types/overlay_client.h"
#include "base/types/strings.h"

namespace shoal::cli {
namespace {

constexpr uint16_t kCreateOrReplace = NLM_F_CREATE | NLM_F_REPLACE;

template <typename T>
ByteView memory_of(const T& value) {
  return {reinterpret_cast<const uint8_t*>(&value), sizeof value};
}

// Missing bytes are zero.
template <typename T>
T struct_at(ByteView bytes) {
  T value{};
  std::copy_n(bytes.begin(), std::min(bytes.size(), sizeof value),
              reinterpret_cast<uint8_t*>(&value));
  return value;
}

ByteView bytes_after(ByteView bytes, size_t count) {
  return bytes.subspan(std::min(count, bytes.size()));
}

uint8_t socket_family_of(const Ip& ip) { return ip.is_v4() ? AF_INET : AF_INET6; }

// One request of rtnetlink. The sizes of its header and attributes are multiples of four.
class RouteRequest {
 public:
  RouteRequest(uint16_t type, uint16_t flags, ByteView header) : type_(type), flags_(flags) {
    body_.raw(header);
  }

  RouteRequest& add(uint16_t type, ByteView value) {
    body_.raw(memory_of(rtattr{static_cast<uint16_t>(RTA_LENGTH(value.size())), type}));
    body_.raw(value);
    return *this;
  }

  // Returns 0 or an errno. `take` gets each message of a dump.
  int send(const std::function<void(ByteView)>& take = {}) const {
    ByteWriter request;
    request.raw(
        memory_of(nlmsghdr{static_cast<uint32_t>(NLMSG_LENGTH(body_.size())), type_,
                           static_cast<uint16_t>(NLM_F_REQUEST | NLM_F_ACK | flags_), 0, 0}));
    request.raw(body_.view());
    const UniqueFd kernel(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
    if (!kernel.valid() || write(kernel.get(), request.view().data(), request.size()) < 0) {
      return errno;
    }
    for (Bytes buffer(64U << 10);;) {
      const ssize_t size = recv(kernel.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (size < 0) return errno;
      for (ByteView rest(buffer.data(), static_cast<size_t>(size)); !rest.empty();) {
        const auto header = struct_at<nlmsghdr>(rest);
        if (header.nlmsg_len < sizeof header || header.nlmsg_len > rest.size()) return EBADMSG;
        const ByteView body = rest.first(header.nlmsg_len).subspan(sizeof header);
        if (header.nlmsg_type == NLMSG_ERROR || header.nlmsg_type == NLMSG_DONE) {
          return -struct_at<int>(body);
        }
        if (take) take(body);
        rest = bytes_after(rest, NLMSG_ALIGN(header.nlmsg_len));
      }
    }
  }

 private:
  const uint16_t type_;
  const uint16_t flags_;
  ByteWriter body_;
};

Status link_status(int error, const std::string& action) {
  if (error == 0) return ok_status();
  return internal_error(format("cannot {}: {}", action, std::strerror(error)));
}

ByteView route_attribute(ByteView route, uint16_t type) {
  for (ByteView rest = bytes_after(route, sizeof(rtmsg)); rest.size() >= sizeof(rtattr);) {
    const auto header = struct_at<rtattr>(rest);
    if (header.rta_len < sizeof header || header.rta_len > rest.size()) break;
    if (header.rta_type == type) return rest.first(header.rta_len).subspan(sizeof header);
    rest = bytes_after(rest, RTA_ALIGN(header.rta_len));
  }
  return {};
}

// Returns the routes of all tables, except those through `own_link`, and the name servers.
Result<std::vector<UsedPrefix>> prefixes_of_machine(uint32_t own_link) {
  std::vector<UsedPrefix> used;
  const auto take = [&](ByteView route) {
    const auto header = struct_at<rtmsg>(route);
    const auto link = struct_at<uint32_t>(route_attribute(route, RTA_OIF));
    const Result<Ip> ip = Ip::from_bytes(route_attribute(route, RTA_DST));
    if (!ip || link == own_link || header.rtm_family != socket_family_of(*ip)) return;
    if ((header.rtm_flags & RTM_F_CLONED) != 0) return;
    if (header.rtm_type != RTN_UNICAST && header.rtm_type != RTN_LOCAL) return;
    std::array<char, IF_NAMESIZE> name{};
    const bool has_name = link != 0 && if_indextoname(link, name.data()) != nullptr;
    used.push_back({{*ip, header.rtm_dst_len},
                    has_name ? format("a route through {}", name.data()) : "a route"});
  };
  SHOAL_TRY(link_status(RouteRequest(RTM_GETROUTE, NLM_F_DUMP, memory_of(rtmsg{})).send(take),
                        "list the routes"));
  for (const char* path : {"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"}) {
    const Result<std::string> text = read_file(path);
    if (!text) continue;
    for (const std::string_view line : split(*text, '\n')) {
      const std::vector<std::string_view> words = split_words(line);
      if (words.size() < 2 || words[0] != "nameserver") continue;
      if (const Result<Ip> ip = Ip::parse(words[1])) {
        used.push_back({{*ip, static_cast<uint8_t>(ip->bits())}, "a name server"});
      }
    }
  }
  return used;
}

// The IPv6 address is deprecated, so that the machine does not choose it for other connections.
int add_client_address(uint32_t link, const Ip& ip) {
  const ifaddrmsg header{socket_family_of(ip), static_cast<uint8_t>(ip.bits()), IFA_F_NODAD,
                         RT_SCOPE_UNIVERSE, link};
  const ifa_cacheinfo lifetimes{ip.is_v4() ? UINT32_MAX : 0, UINT32_MAX, 0, 0};
  return RouteRequest(RTM_NEWADDR, kCreateOrReplace, memory_of(header))
      .add(IFA_LOCAL, ip.bytes())
      .add(IFA_CACHEINFO, memory_of(lifetimes))
      .send();
}

int change_client_route(uint16_t type, uint16_t flags, uint32_t link, const Prefix& subnet) {
  const rtmsg header{.rtm_family = socket_family_of(subnet.ip),
                     .rtm_dst_len = subnet.length,
                     .rtm_table = RT_TABLE_MAIN,
                     .rtm_protocol = RTPROT_STATIC,
                     .rtm_scope = RT_SCOPE_LINK,
                     .rtm_type = RTN_UNICAST};
  const struct {
    rtattr header;
    uint32_t value;
  } hop_limit{{RTA_LENGTH(sizeof(uint32_t)), RTAX_HOPLIMIT}, kClientHopLimit};
  const Ip source = client_address(subnet.ip.family());
  return RouteRequest(type, flags, memory_of(header))
      .add(RTA_DST, subnet.ip.bytes())
      .add(RTA_OIF, memory_of(link))
      .add(RTA_PREFSRC, source.bytes())
      .add(RTA_METRICS, memory_of(hop_limit))
      .send();
}

// Another VPN's routing rule can come before the main table. Connecting sends nothing.
Status check_route_is_chosen(const Prefix& subnet) {
  const UniqueFd probe(socket(socket_family_of(subnet.ip), SOCK_DGRAM | SOCK_CLOEXEC, 0));
  SocketAddress address = SocketAddress::of({subnet.ip.plus(subnet.size() / 2), 1});
  if (connect(probe.get(), address.get(), address.size) == 0 &&
      getsockname(probe.get(), address.get(), &address.size) == 0 &&
      address.host_port().ip == client_address(subnet.ip.family())) {
    return ok_status();
  }
  return conflict(
      format("a routing rule of this machine diverts subnet {0}: run `ip {1} rule add to {0} "
             "lookup main`",
             subnet.str(), subnet.ip.is_v4() ? "-4" : "-6"));
}

}  // namespace

Result<VpnLink> VpnLink::create(const std::string& name) {
  UniqueFd device = SHOAL_TRY(open_vpn_device(name));
  return VpnLink(std::move(device), if_nametoindex(name.c_str()));
}

Status VpnLink::check(const VpnState& state) const {
  const std::vector<UsedPrefix> used = SHOAL_TRY(prefixes_of_machine(index_));
  return check_subnets_unused(state.network_name, state.subnets, used);
}

Status VpnLink::configure(const VpnState& state) {
  SHOAL_TRY(check(state));
  const ifinfomsg up{
      .ifi_index = static_cast<int>(index_), .ifi_flags = IFF_UP, .ifi_change = IFF_UP};
  SHOAL_TRY(link_status(
      RouteRequest(RTM_NEWLINK, 0, memory_of(up)).add(IFLA_MTU, memory_of(state.mtu)).send(),
      "bring up the interface"));
  SHOAL_TRY(link_status(add_client_address(index_, client_address(Family::kV4)), "add an address"));
  const bool has_ipv6 = add_client_address(index_, client_address(Family::kV6)) == 0;
  for (const Prefix& old : std::exchange(routes_, {})) {
    if (!std::ranges::contains(state.subnets, old)) {
      change_client_route(RTM_DELROUTE, 0, index_, old);
    }
  }
  for (const Prefix& subnet : state.subnets) {
    if (subnet.ip.is_v6() && !has_ipv6) continue;
    const int error = change_client_route(RTM_NEWROUTE, NLM_F_CREATE, index_, subnet);
    SHOAL_TRY(link_status(error == EEXIST ? 0 : error, "add a route to " + subnet.str()));
    SHOAL_TRY(check_route_is_chosen(subnet));
    routes_.push_back(subnet);
  }
  if (!routes_.empty()) return ok_status();
  return conflict(
      format("network {} has only IPv6, which is off on this machine", state.network_name));
}

}  // namespace shoal::cli
