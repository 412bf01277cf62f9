#include "worker/service/balance/ruleset_watch.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/net_namespace.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>

#include "base/runtime/log.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

// Each transaction ends with a datagram that holds the new generation. The datagrams that describe
// the changes can be large, so the kernel drops them here.
Status receive_only_generations(int fd) {
  // Classic BPF loads a half word in network byte order.
  const uint16_t type = ntohs(NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWGEN);
  std::array<sock_filter, 4> code{{{BPF_LD | BPF_H | BPF_ABS, 0, 0, offsetof(nlmsghdr, nlmsg_type)},
                                   {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, type},
                                   {BPF_RET | BPF_K, 0, 0, UINT32_MAX},
                                   {BPF_RET | BPF_K, 0, 0, 0}}};
  const sock_fprog program{static_cast<uint16_t>(code.size()), code.data()};
  if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0) {
    return vxlan::errno_error(errno, "filter nftables notifications");
  }
  return ok_status();
}

// Adds the namespace IDs of all waiting notifications. Returns false if some were lost.
bool read_namespace_ids(int fd, std::set<int32_t>& out) {
  bool complete = true;
  while (true) {
    alignas(cmsghdr) std::array<char, 128> control{};
    msghdr message{.msg_control = control.data(), .msg_controllen = control.size()};
    if (recvmsg(fd, &message, MSG_DONTWAIT) < 0) {
      if (errno == EAGAIN) return complete;
      if (errno == EINTR) continue;
      if (errno != ENOBUFS) return false;
      complete = false;
      continue;
    }
    for (cmsghdr* each = CMSG_FIRSTHDR(&message); each != nullptr;
         each = CMSG_NXTHDR(&message, each)) {
      if (each->cmsg_level != SOL_NETLINK || each->cmsg_type != NETLINK_LISTEN_ALL_NSID) continue;
      int32_t id = 0;
      std::memcpy(&id, CMSG_DATA(each), sizeof id);
      out.insert(id);
    }
  }
}

}  // namespace

Status RulesetWatch::open() {
  vxlan::NetlinkMonitor monitor = SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here());
  SHOAL_TRY(receive_only_generations(monitor.fd()));
  const int on = 1;
  if (setsockopt(monitor.fd(), SOL_NETLINK, NETLINK_LISTEN_ALL_NSID, &on, sizeof on) != 0) {
    return vxlan::errno_error(errno, "listen to other network namespaces");
  }
  ids_ = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  monitor_ = std::move(monitor);
  return ok_status();
}

// The kernel only reports on namespaces that have an ID in the listener's namespace.
Result<int32_t> RulesetWatch::assign_id(const vxlan::NamespaceFd& space) {
  if (!ids_) SHOAL_TRY(open());
  const auto fd = static_cast<uint32_t>(space.get());
  vxlan::Message assign(RTM_NEWNSID, NLM_F_ACK, rtgenmsg{});
  assign.put_u32(NETNSA_FD, fd);
  assign.put_u32(NETNSA_NSID, static_cast<uint32_t>(NETNSA_NSID_NOT_ASSIGNED));
  const Status assigned = ids_->request(assign, "assign an ID to a network namespace");
  if (!assigned && assigned.error().code != ErrorClass::kAlreadyExists) return assigned.error();
  vxlan::Message ask(RTM_GETNSID, 0, rtgenmsg{});
  ask.put_u32(NETNSA_FD, fd);
  int32_t id = NETNSA_NSID_NOT_ASSIGNED;
  SHOAL_TRY(ids_->get(ask, "read the ID of a network namespace", [&id](const nlmsghdr* answer) {
    id = vxlan::Attributes::of<rtgenmsg>(answer).number<int32_t>(NETNSA_NSID).value_or(id);
  }));
  if (id < 0) return internal_error("the kernel assigned no ID to a network namespace");
  return id;
}

void RulesetWatch::add(const std::string& key, const vxlan::NamespaceFd& space) {
  remove(key);
  const Result<int32_t> id = assign_id(space);
  if (!id) {
    log::debug("nftables", "polling the ruleset of a network namespace error={}",
               id.error().message);
    unwatched_.insert(key);
    return;
  }
  watched_.emplace(key, *id);
  keys_.emplace(*id, key);
}

void RulesetWatch::remove(const std::string& key) {
  unwatched_.erase(key);
  const auto found = watched_.extract(key);
  if (found.empty()) return;
  auto at = keys_.lower_bound(found.mapped());
  while (at->second != key) ++at;
  keys_.erase(at);
}

std::set<std::string> RulesetWatch::take_changed() {
  std::set<std::string> changed = unwatched_;
  std::set<int32_t> ids;
  if (monitor_ && !read_namespace_ids(monitor_->fd(), ids)) {
    for (const auto& [key, id] : watched_) changed.insert(key);
  }
  for (const int32_t id : ids) {
    const auto [first, last] = keys_.equal_range(id);
    for (auto at = first; at != last; ++at) changed.insert(at->second);
  }
  return changed;
}

}  // namespace shoal::worker
