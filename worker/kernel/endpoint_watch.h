// EndpointWatch receives the kernel's notifications from the network namespaces of endpoints.
//
// The kernel walks all subscribed sockets of the machine for every notification, so a pair of
// sockets in each namespace would slow down every change of a link or an address. Only the first
// few endpoints get such a pair. The others share one pair in an otherwise empty namespace, which
// receives the notifications of all namespaces that have an ID there (NETLINK_LISTEN_ALL_NSID). If
// that pair cannot be created, each endpoint gets its own.
//
// Thread rule: one reconcile loop owns a EndpointWatch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "worker/kernel/background_closer.h"
#include "worker/kernel/handles.h"

namespace shoal::worker {

class EndpointWatch {
 public:
  enum class Change {
    kInterface,  // a link or an address
    kRoute,      // a route of the main table
    kDnsRules,
    kLost,  // The kernel dropped notifications, so anything may have changed.
  };
  // The message is null for kLost.
  using Report = std::function<void(const EndpointId&, Change, const nlmsghdr*)>;

  EndpointWatch(WatchSet& watches, BackgroundCloser& closer) : watches_(watches), closer_(closer) {}

  // `space` must stay open until remove(). Returns whether nftables rules are watched too.
  Result<bool> add(const EndpointId& id, const vxlan::NamespaceFd& space);
  void remove(const EndpointId& id);
  // Reads what is waiting behind a token of the WatchSet. It ignores the tokens of others.
  void read(uint64_t token, const Report& report);

 private:
  struct Listener;
  struct Member {
    std::shared_ptr<Listener> listener;
    int namespace_id = vxlan::NetlinkMonitor::kOwnNamespace;
  };

  Result<std::shared_ptr<Listener>> listen(const vxlan::NamespaceFd& space, bool shared);
  Result<Member> join_shared(const vxlan::NamespaceFd& space);
  void release(std::shared_ptr<Listener> listener);

  WatchSet& watches_;
  BackgroundCloser& closer_;
  std::map<EndpointId, Member> members_;
  std::map<uint64_t, Listener*> tokens_;
  std::shared_ptr<Listener> shared_;  // null while it has no member
  bool may_share_ = true;
};

}  // namespace shoal::worker
