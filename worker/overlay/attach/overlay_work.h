// OverlayWork is what the Engine still has to do or to check in one overlay's namespace. It
// compares the namespace's notifications with the desired state, so that the daemon's own changes
// of FDB and neighbor entries cause no work, and a port's notification concerns only its endpoint.
// It does no IO.
#pragma once

#include <map>
#include <set>
#include <string>

#include "vxlan/netlink/socket.h"
#include "worker/overlay/reconcile/overlay_model.h"

namespace shoal::worker {

class OverlayWork {
 public:
  // `model` must have no changes that the kernel lacks.
  void note(const vxlan::Notifications& notifications, const OverlayModel& model);
  // Takes a dump of the whole namespace. Endpoints whose port or entry is wrong become due.
  void note(const vxlan::NamespaceState& seen, const OverlayModel& model);
  // Requests a check of the devices, whose sysctls the kernel does not notify, and sometimes a
  // dump.
  void check_periodically(const OverlayModel& model);
  // Whether a repair has something to check.
  bool is_stirred() const { return rescan || !links.empty() || !stirred.empty(); }

  // Records that the address is in use. Returns whether the local endpoints need an announcement,
  // which the kernel copies to every port. On a large bridge they need one only if they may have
  // cached another MAC for the address.
  bool needs_announcement(const Ip& address, const OverlayModel& model);

  // Every pass handles these.
  std::set<EndpointId> due;      // new, changed or failed
  std::set<EndpointId> leaving;  // Their ports must be removed.
  // A repair handles these.
  bool rescan = false;          // An entry is not as desired, or notifications were lost.
  std::set<std::string> links;  // changed, and not the port of an endpoint
  std::set<EndpointId> stirred;
  // The MAC that the bridge is believed to forward to each endpoint's port.
  std::map<EndpointId, Mac> entries;
  size_t periods_since_scan = 0;

 private:
  void note_link(const std::string& name, bool removed, const OverlayModel& model);
  void note_fdb(const vxlan::Fdb& fdb, bool present, const OverlayModel& model);

  std::map<int, std::string> names_;  // of the links, by index
  bool scanned_ = false;
  bool history_lost_ = false;  // A local endpoint may know addresses beyond `used_addresses_`.
  std::set<Ip> used_addresses_;
};

}  // namespace shoal::worker
