// An uplink is an interface that leads to other hosts. The kind of an interface does not tell: the
// uplinks of a Proxmox host are bridges, and those of an LXC guest are veth pairs, but containers
// are connected by the same kinds. The VXLAN source filter (vxlan/filter/source_table.h) needs to
// know the difference, because only an uplink may bring packets from any peer.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "vxlan/model/model.h"
#include "vxlan/netlink/socket.h"

namespace shoal::worker {

// Returns true for the names that Docker, Podman, CNI, libvirt, LXC and Incus give their bridges.
bool is_runtime_bridge(std::string_view name);

// One next hop of a unicast route, in any routing table.
struct LinkRoute {
  int link = 0;
  Prefix destination;
};

// Returns the uplinks among the bridges and the veth, macvlan and ipvlan links. Shoal's own links
// and the bridges of container runtimes are never uplinks. Any other link is one if it
//
//   - has a default route, or a route to one of `peers`;
//   - is a bridge with a port that is not a workload's;
//   - is a veth with a route to a whole subnet, or with a name that no runtime uses;
//   - is a macvlan or ipvlan link, which is on its parent's segment.
//
// Pure.
std::set<std::string> find_uplinks(const std::vector<vxlan::Link>& links,
                                   const std::vector<LinkRoute>& routes, const std::set<Ip>& peers);

// UplinkWatch keeps the result of find_uplinks() for one namespace. A host has a link for each
// container, so it lists the links only after a change that can matter. Single-threaded.
class UplinkWatch {
 public:
  // `host` outlives this.
  explicit UplinkWatch(const vxlan::NamespaceFd& host) : host_(host) {}

  // Reads the kernel if a link, a route or `peers` has changed since the last successful call.
  Status refresh(const std::set<Ip>& peers);
  const std::set<std::string>& names() const { return names_; }

 private:
  bool kernel_changed();

  const vxlan::NamespaceFd& host_;
  std::optional<vxlan::NetlinkMonitor> monitor_;
  std::optional<std::set<Ip>> peers_;  // none: `names_` is out of date
  std::set<std::string> names_;
};

}  // namespace shoal::worker
