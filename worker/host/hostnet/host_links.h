// HostLinks decides what the notifications of the host's namespace mean, so that the host's links
// are not dumped for each of them. The host has a port for each endpoint, so a dump grows with
// them.
//
// A notification about an endpoint's port names that endpoint. Any other link is fetched alone, and
// compared with the last dump. Links that no network depends on are ignored.
//
// Used on the thread of the host's reconcile loop.
#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "vxlan/netlink/socket.h"
#include "worker/host/hostnet/host_state.h"
#include "worker/kernel/look.h"

namespace shoal::worker {

class HostLinks {
 public:
  struct Changes {
    std::set<EndpointId> ports;  // the endpoints whose ports were notified
    bool networks = false;       // A link that networks may depend on differs from the last dump.
    bool routing = false;        // An address or a routing rule has changed.
  };

  // `changed` includes every endpoint that differs from the previous state.
  void set_state(const HostState& state, const std::set<EndpointId>& changed);
  bool is_port(const std::string& name) const { return ports_.contains(name); }

  void note(const vxlan::Notifications& notifications);
  // Has the next take_changes() check a slice of Shoal's own links, other than ports, for what the
  // kernel does not notify: sysctls and routes.
  void note_period();
  Changes take_changes(vxlan::NetlinkSocket& socket);
  // `seen` is the result of dump_marked(). If links were changed after it, it is `outdated`: a link
  // that equals it has the same fault again, so the next take_changes() asks for another dump.
  void remember(const vxlan::NamespaceState& seen, bool outdated);

 private:
  struct Known {
    vxlan::Link link;
    std::vector<vxlan::Route> routes;
  };

  bool matters(const vxlan::Link& link) const;
  void check(vxlan::NetlinkSocket& socket, int index, bool address_changed);

  std::unordered_map<std::string, EndpointId> ports_;  // by name
  std::shared_ptr<const HostNetworks> networks_;
  std::set<std::string> named_;  // the links that the networks name
  std::map<int, Known> known_;   // the links that matter, by index
  std::set<int> marked_;         // those of known_ that are Shoal's
  ScanRound<int> scan_;
  std::map<int, bool> notified_;  // by index: whether an address has changed
  Changes changes_;
};

}  // namespace shoal::worker
