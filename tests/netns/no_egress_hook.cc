// An LD_PRELOAD library that makes the kernel refuse the netdev egress hook, as Linux 5.15 does.
//
// It replaces the hook's number in outgoing nftables batches with a number that no kernel has. The
// refusal (EOPNOTSUPP) therefore comes from the kernel, which also aborts the whole transaction.
#include <arpa/inet.h>
#include <dlfcn.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <sys/socket.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

namespace {

using Buffer = std::span<std::byte>;

constexpr uint32_t kUnknownHook = 31;
constexpr uint16_t kNewChain = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWCHAIN;
constexpr size_t kHeaders = sizeof(nlmsghdr) + sizeof(nfgenmsg);

template <typename T>
T read_as(Buffer bytes) {
  T value{};
  std::memcpy(&value, bytes.data(), sizeof value);
  return value;
}

Buffer after(Buffer bytes, size_t length) {
  return NLMSG_ALIGN(length) < bytes.size() ? bytes.subspan(NLMSG_ALIGN(length)) : Buffer();
}

// Returns the attribute's payload, or an empty buffer.
Buffer find_attribute(Buffer attributes, int type) {
  while (attributes.size() >= sizeof(nlattr)) {
    const auto header = read_as<nlattr>(attributes);
    if (header.nla_len < sizeof header || header.nla_len > attributes.size()) break;
    if ((header.nla_type & NLA_TYPE_MASK) == type) {
      return attributes.first(header.nla_len).subspan(sizeof header);
    }
    attributes = after(attributes, header.nla_len);
  }
  return {};
}

void replace_egress_hooks(Buffer batch) {
  while (batch.size() >= kHeaders) {
    const auto header = read_as<nlmsghdr>(batch);
    if (header.nlmsg_len < kHeaders || header.nlmsg_len > batch.size()) return;
    const Buffer message = batch.first(header.nlmsg_len);
    batch = after(batch, header.nlmsg_len);
    const auto family = read_as<nfgenmsg>(message.subspan(sizeof header)).nfgen_family;
    if (header.nlmsg_type != kNewChain || family != NFPROTO_NETDEV) continue;
    const Buffer hook = find_attribute(message.subspan(kHeaders), NFTA_CHAIN_HOOK);
    const Buffer number = find_attribute(hook, NFTA_HOOK_HOOKNUM);
    if (number.size() == sizeof(uint32_t) && ntohl(read_as<uint32_t>(number)) == NF_NETDEV_EGRESS) {
      const uint32_t unknown = htonl(kUnknownHook);
      std::memcpy(number.data(), &unknown, sizeof unknown);
    }
  }
}

bool is_netfilter_socket(int fd) {
  const auto option = [fd](int name) {
    int value = -1;
    socklen_t size = sizeof value;
    return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
  };
  return option(SO_DOMAIN) == AF_NETLINK && option(SO_PROTOCOL) == NETLINK_NETFILTER;
}

}  // namespace

extern "C" [[gnu::visibility("default")]] ssize_t sendmsg(int fd, const msghdr* message,
                                                          int flags) {
  if (is_netfilter_socket(fd)) {
    // The daemon never splits a message across buffers.
    for (const iovec& part : std::span(message->msg_iov, message->msg_iovlen)) {
      replace_egress_hooks({static_cast<std::byte*>(part.iov_base), part.iov_len});
    }
  }
  static const auto next = reinterpret_cast<decltype(&sendmsg)>(dlsym(RTLD_NEXT, "sendmsg"));
  return next(fd, message, flags);
}
