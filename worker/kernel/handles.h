// What the data plane keeps open: one handle per overlay and per endpoint, and the epoll set that
// tells when one of them changed. Owned by the data plane's thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "vxlan/model/model.h"
#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/socket.h"
#include "vxlan/plan/provided.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::worker {

// What the data plane knows of an endpoint with LocalEndpoint::handed_over, once its pair exists.
// Such an endpoint has an EndpointHandle only while its namespace is known.
struct Handover {
  std::optional<vxlan::DesiredEndpoint> applied;  // as in EndpointHandle
  uint32_t mtu = 0;                               // as in EndpointHandle
  NamespaceRef space;                             // for which `applied` holds
  // The interface was seen up in the container. Changes before that complete the attach, and are no
  // repairs.
  bool arrived = false;
};

// An overlay namespace with the sockets that live in it.
class OverlayHandle {
 public:
  // Opens the namespace at `path`, or makes it.
  static Result<OverlayHandle> open(const std::string& path);

  vxlan::NamespaceFd space;
  vxlan::NetlinkSocket socket;
  vxlan::NetlinkMonitor monitor;
  vxlan::UniqueFd announcer;  // sends from br0
  // The devices, without entries or endpoints, as last applied without an error. Not set: look.
  std::optional<vxlan::DesiredOverlay> applied;
  uint64_t token = 0;  // in the WatchSet
  std::map<EndpointId, Handover> handovers;
};

// An endpoint's namespace with the sockets that live in it. The sockets are opened on demand, and
// the EndpointSet closes them again.
class EndpointHandle {
 public:
  static Result<EndpointHandle> open(const NamespaceRef& ref);

  NamespaceRef requested;  // as the state has it; `opened` has the completed one
  OpenedNamespace opened;
  vxlan::NetlinkSocket socket;
  vxlan::UniqueFd announcer;  // sends from the endpoint's interface
  // A pidfd, if a process names the namespace. All handles of that process share it.
  std::shared_ptr<const vxlan::UniqueFd> process;
  std::optional<vxlan::DesiredEndpoint> applied;  // as in OverlayHandle
  // Its side of the overlay namespace, when that was last looked at and nothing was to be done.
  std::optional<vxlan::NamespaceState> port;
  vxlan::RouteEdits route_edits;
  int closed_link = 0;         // the index of the link that was last reported as down
  std::string ifname;          // as attached
  uint32_t mtu = 0;            // the network's, as last applied; 0: unknown
  uint16_t dns_port = 0;       // the DNS redirect that this handle installed
  bool rules_watched = false;  // The kernel notifies changes of the nftables rules.
  bool rules_changed = false;  // by whomever, since they were looked at
  bool bind_mounted = false;   // The path is a mount point in the daemon's mount namespace.
};

// An epoll set whose members are found again by token.
class WatchSet {
 public:
  static Result<WatchSet> make();
  // 0 is never given out. A closed descriptor leaves by itself. kOnce: told when it becomes ready
  // and never again (an ended process stays readable).
  enum class Tell { kAlways, kOnce };
  Result<uint64_t> add(int fd, Tell tell = Tell::kAlways);
  // For a descriptor that stays open although nobody will read it.
  void remove(int fd);
  // Waits at most `timeout_ms` and returns the tokens that are ready.
  std::vector<uint64_t> wait(int timeout_ms);

 private:
  explicit WatchSet(vxlan::UniqueFd epoll) : epoll_(std::move(epoll)) {}
  vxlan::UniqueFd epoll_;
  uint64_t next_ = 1;
};

}  // namespace shoal::worker
