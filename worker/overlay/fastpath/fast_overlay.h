// FastOverlay is one overlay's part of the fast path: the transit pair, and the tc filters on that
// pair, on vxlan0 and on the endpoints' ports.
//
// A redirect cannot name a link of another namespace, but it can jump to the other end of a veth
// pair without queueing. The transit pair exists for that jump, and has no address and no bridge.
//
// Only the data plane's thread uses this class.
#pragma once

#include <map>
#include <set>
#include <string>

#include "vxlan/fastpath/tc.h"
#include "worker/kernel/handles.h"
#include "worker/types/state.h"

namespace shoal::worker {

// These are the parts that all overlays of the host share.
struct FastShared {
  const vxlan::NamespaceFd& space;
  vxlan::NetlinkSocket socket;
  vxlan::NetlinkMonitor monitor;
  UniqueFd flows, ports;
  vxlan::FastParameters parameters{};
  vxlan::BpfProgram transmit, decapsulate, confirm_sent;
};

// Adds the index of each link that a notification about a link, an address or tc names. Returns
// false if the kernel has dropped notifications.
bool read_changed_links(vxlan::NetlinkMonitor& monitor, std::set<int>& links);

// Returns true for the host's end of a transit pair.
bool is_transit(const vxlan::Link& link);
Status delete_transit(vxlan::NetlinkSocket& socket, const vxlan::Link& link);
// Removes the filters and the transit pair from an overlay's namespace.
Status remove_fast_overlay(vxlan::NetlinkSocket& overlay);

class FastOverlay {
 public:
  static Result<FastOverlay> open(const OverlayNetwork& network, const vxlan::NamespaceFd& space);

  bool serves(const OverlayNetwork& network, const vxlan::NamespaceFd& space) const {
    return network.vni == vni_ && space.identity() == identity_;
  }
  // This is the index of the transit pair's end in the host's namespace.
  int transit_index() const { return transit_.index; }
  void recheck_transit() { transit_checked_ = false; }

  // Checks the links that changed since the last call. After an error, the next call checks them
  // again.
  Status ensure(FastShared& shared, OverlayHandle& overlay, const WorkerState& state);
  // Call this when the overlay's namespace is removed, which takes the other filters with it.
  Status release(FastShared& shared);
  // Received packets take the normal path after this call.
  void forget_ports(const FastShared& shared);

 private:
  FastOverlay(const OverlayNetwork& network, const vxlan::NamespaceFd& space,
              vxlan::NetlinkMonitor monitor);

  Status ensure_transit(FastShared& shared, OverlayHandle& overlay);
  Status load_programs(const FastShared& shared, int inner_index);
  Status check_links(FastShared& shared, OverlayHandle& overlay, const WorkerState& state);
  void forget_port(const FastShared& shared, int index);
  FastPortKey key_of(const Mac& mac) const;

  NetworkId network_;
  Vni vni_;
  vxlan::NamespaceIdentity identity_;
  vxlan::NetlinkMonitor monitor_;
  vxlan::Link transit_;
  int inner_index_ = 0;  // the transit pair's other end, for which the programs were loaded
  bool transit_checked_ = false;
  bool all_changed_ = true;
  std::set<int> changed_;
  std::map<Mac, int> ports_;  // as in the ports map
  vxlan::BpfProgram encapsulate_, deliver_, confirm_received_;
};

}  // namespace shoal::worker
