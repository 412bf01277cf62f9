// FloatingIpHost is the host's links and addresses, as far as floating IPs depend on them.
//
// Thread rule: one thread at a time.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/runtime/strand.h"
#include "vxlan/model/model.h"
#include "vxlan/netlink/floating_ip.h"

namespace shoal::worker::dataplane {

class FloatingIpHost {
 public:
  struct Place {
    std::optional<vxlan::Link> link;  // A running Ethernet link on the address's subnet.
    bool held = false;                // That link has the address as a floating IP.
    bool own = false;                 // The host has the address for another purpose.
  };

  static Result<FloatingIpHost> open();

  // Returns whether links or addresses may have changed since the last call.
  bool take_changed();
  // Reads the addresses again.
  Status scan();
  // Answers from the last scan. If several links qualify, it prefers the one with index `current`.
  Result<Place> place_of(const Ip& address, int current);
  // With several links on one LAN, the host answers its own probes.
  bool has_mac(const Mac& mac);
  // Deletes the conntrack entries of UDP flows that went to the address while another host had it.
  // The kernel translates only a flow's first packet, so they would never reach a task.
  void restart_udp_flows(const Ip& address);
  vxlan::NetlinkSocket& socket() { return socket_; }

 private:
  FloatingIpHost(vxlan::NetlinkSocket socket, vxlan::NetlinkMonitor monitor)
      : socket_(std::move(socket)), monitor_(std::move(monitor)) {}

  vxlan::NetlinkSocket socket_;
  vxlan::NetlinkMonitor monitor_;
  std::vector<vxlan::HostAddress> addresses_;
  std::optional<std::set<Mac>> macs_;  // They are read on demand.
  // A dump of a large conntrack table must not delay the claims.
  std::unique_ptr<WorkThread> conntrack_;
};

}  // namespace shoal::worker::dataplane
