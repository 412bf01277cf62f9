#include "worker/service/balance/ruleset_watch.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstddef>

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

}  // namespace

Status RulesetWatch::open() {
  vxlan::NetlinkMonitor monitor = SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here());
  SHOAL_TRY(receive_only_generations(monitor.fd()));
  SHOAL_TRY(monitor.listen_to_all_namespaces());
  monitor_ = std::move(monitor);
  return ok_status();
}

// The kernel only reports on namespaces that have an ID in the listener's namespace.
Result<int32_t> RulesetWatch::assign_id(const vxlan::NamespaceFd& space) {
  if (!monitor_) SHOAL_TRY(open());
  if (!ids_) ids_ = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  return vxlan::assign_namespace_id(*ids_, space);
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
  if (monitor_ && !monitor_->read_each_with_id([&](const nlmsghdr*, int id) { ids.insert(id); })) {
    for (const auto& [key, id] : watched_) changed.insert(key);
  }
  for (const int32_t id : ids) {
    const auto [first, last] = keys_.equal_range(id);
    for (auto at = first; at != last; ++at) changed.insert(at->second);
  }
  return changed;
}

}  // namespace shoal::worker
