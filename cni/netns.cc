#include "cni/netns.h"

#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>

#include "base/codec/bytes.h"
#include "base/runtime/namespaces.h"
#include "cni/protocol.h"

namespace shoal::cni {
namespace {

constexpr unsigned kLowerUp = 1U << 16;  // IFF_LOWER_UP, which <net/if.h> lacks

Error netns_error(const std::string& what, int code) {
  const std::string message = what + ": " + std::strerror(code);
  if (code == ENOENT || code == ENOTDIR || code == ESRCH) return not_found(message);
  return code == EPERM || code == EACCES ? permission_denied(message) : internal_error(message);
}

template <typename Header>
struct NetlinkMessage {
  Header header{};
  std::map<uint16_t, std::string> attributes;

  std::string text(uint16_t type) const {
    const auto found = attributes.find(type);
    if (found == attributes.end()) return {};
    return found->second.substr(0, found->second.find('\0'));
  }
  ByteView bytes(uint16_t type) const {
    const auto found = attributes.find(type);
    return found == attributes.end() ? ByteView() : as_bytes(found->second);
  }
};

template <typename T>
T load_struct(std::string_view bytes) {
  T value{};
  std::memcpy(&value, bytes.data(), std::min(sizeof value, bytes.size()));
  return value;
}

// Netlink aligns messages and attributes to four bytes.
void skip_aligned(std::string_view& bytes, size_t size) {
  bytes.remove_prefix(std::min((size + 3) / 4 * 4, bytes.size()));
}

template <typename Header>
NetlinkMessage<Header> parse_netlink(std::string_view payload) {
  NetlinkMessage<Header> message{load_struct<Header>(payload), {}};
  for (skip_aligned(payload, sizeof(Header)); payload.size() >= sizeof(rtattr);) {
    const auto attribute = load_struct<rtattr>(payload);
    if (attribute.rta_len < sizeof attribute) break;
    message.attributes[attribute.rta_type] =
        payload.substr(sizeof attribute, attribute.rta_len - sizeof attribute);
    skip_aligned(payload, attribute.rta_len);
  }
  return message;
}

// Sends one request, and returns the messages that come before its end or its acknowledgement.
template <typename Header>
Result<std::vector<NetlinkMessage<Header>>> ask_kernel(const UniqueFd& netlink, uint16_t type,
                                                       uint16_t flags, const Header& header = {}) {
  constexpr size_t kBufferBytes = 32'768;  // the largest datagram of a dump
  struct {
    nlmsghdr head;
    Header body;
  } request{{}, header};
  request.head.nlmsg_len = sizeof request;
  request.head.nlmsg_type = type;
  request.head.nlmsg_flags = NLM_F_REQUEST | flags;
  if (send(netlink.get(), &request, sizeof request, 0) < 0) return netns_error("netlink", errno);
  std::vector<NetlinkMessage<Header>> messages;
  std::string buffer(kBufferBytes, '\0');
  while (true) {
    const ssize_t size = recv(netlink.get(), buffer.data(), buffer.size(), 0);
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return netns_error("netlink", errno);
    std::string_view rest(buffer.data(), static_cast<size_t>(size));
    while (rest.size() >= sizeof(nlmsghdr)) {
      const auto head = load_struct<nlmsghdr>(rest);
      if (head.nlmsg_len < sizeof head) return netns_error("netlink", EBADMSG);
      const std::string_view payload = rest.substr(sizeof head, head.nlmsg_len - sizeof head);
      if (head.nlmsg_type == NLMSG_DONE || head.nlmsg_type == NLMSG_ERROR) {
        if (const int error = load_struct<int>(payload); error < 0) {
          return netns_error("netlink", -error);
        }
        return messages;
      }
      messages.push_back(parse_netlink<Header>(payload));
      skip_aligned(rest, head.nlmsg_len);
    }
  }
}

}  // namespace

const Link* Observed::find(const std::string& name) const {
  const auto found = std::ranges::find(links, name, &Link::name);
  return found == links.end() ? nullptr : &*found;
}

Result<Netns> Netns::open(const std::string& path) {
  const std::string what = "CNI_NETNS " + quote(path);
  const UniqueFd target(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  if (!target.valid()) return netns_error("cannot open " + what, errno);
  const UniqueFd home(::open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC));
  struct stat theirs{};
  struct stat ours{};
  if (fstat(target.get(), &theirs) != 0 || fstat(home.get(), &ours) != 0) {
    return internal_error("cannot read /proc/self/ns/net");
  }
  if (theirs.st_dev == ours.st_dev && theirs.st_ino == ours.st_ino) {
    return invalid_argument(what + " is the host's network namespace, not a container's");
  }
  if (!enter_namespace(target.get(), NamespaceType::kNetwork)) {
    if (errno == EINVAL) return invalid_argument(what + " is not a network namespace");
    return netns_error("cannot enter " + what, errno);
  }
  // The socket stays in the namespace in which it was created.
  UniqueFd netlink(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  const int error = errno;
  if (!enter_namespace(home.get(), NamespaceType::kNetwork)) {
    return netns_error("cannot leave " + what, errno);
  }
  if (!netlink.valid()) return netns_error("cannot open a netlink socket", error);
  return Netns(std::move(netlink));
}

Result<Observed> Netns::links() const {
  const auto messages = SHOAL_TRY(ask_kernel<ifinfomsg>(netlink_, RTM_GETLINK, NLM_F_DUMP));
  Observed observed;
  for (const auto& message : messages) {
    Link& link = observed.links.emplace_back();
    link.index = message.header.ifi_index;
    link.name = message.text(IFLA_IFNAME);
    link.alias = message.text(IFLA_IFALIAS);
    link.up = (message.header.ifi_flags & (IFF_UP | kLowerUp)) == (IFF_UP | kLowerUp);
    std::array<uint8_t, 6> mac{};
    if (const ByteView bytes = message.bytes(IFLA_ADDRESS); bytes.size() == mac.size()) {
      std::ranges::copy(bytes, mac.begin());
      link.mac = Mac(mac).str();
    }
  }
  return observed;
}

Result<Observed> Netns::observe() const {
  Observed observed = SHOAL_TRY(links());
  const auto addresses = SHOAL_TRY(ask_kernel<ifaddrmsg>(netlink_, RTM_GETADDR, NLM_F_DUMP));
  for (const auto& message : addresses) {
    const Result<Ip> ip = Ip::from_bytes(message.bytes(IFA_ADDRESS));
    const auto link =
        std::ranges::find(observed.links, static_cast<int>(message.header.ifa_index), &Link::index);
    if (ip && link != observed.links.end()) {
      link->addresses.insert({*ip, message.header.ifa_prefixlen});
    }
  }
  const auto routes = SHOAL_TRY(ask_kernel<rtmsg>(netlink_, RTM_GETROUTE, NLM_F_DUMP));
  for (const auto& message : routes) {
    const rtmsg& route = message.header;
    if (route.rtm_type != RTN_UNICAST) continue;
    if (route.rtm_family != AF_INET && route.rtm_family != AF_INET6) continue;
    const Result<Ip> ip = Ip::from_bytes(message.bytes(RTA_DST));
    const Ip unspecified = route.rtm_family == AF_INET ? Ip() : Ip::v6({});
    observed.routes.insert({ip ? *ip : unspecified, route.rtm_dst_len});
  }
  return observed;
}

Status Netns::remove(const Link& link) const {
  ifinfomsg header{};
  header.ifi_index = link.index;
  SHOAL_TRY(ask_kernel(netlink_, RTM_DELLINK, NLM_F_ACK, header));
  return ok_status();
}

}  // namespace shoal::cni
