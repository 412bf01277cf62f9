// HostWatch reads the host's addresses when the kernel reports a change, and follows them with an
// AddressTracker. It raises the tracker's health warnings.
//
// Thread rule: the node's lifecycle thread owns it.
#pragma once

#include <memory>
#include <set>

#include "base/runtime/health.h"
#include "node/address/addressing.h"
#include "node/address/name_cache.h"
#include "node/identity/identity.h"
#include "vxlan/netlink/socket.h"

namespace shoal::node {

struct AdvertiseChoice {
  HostPort address;
  std::string name{};  // as Addressing::advertise_name
};
// Like choose_advertise(), but also takes "NAME[:PORT]". It blocks while it resolves the name.
Result<AdvertiseChoice> resolve_advertise(const std::string& text, uint16_t default_port);

class HostWatch {
 public:
  static Result<std::unique_ptr<HostWatch>> open();

  const AddressSettings& settings() const { return settings_; }
  void set_settings(AddressSettings settings) { settings_ = std::move(settings); }

  // Returns the host's addresses, and the routes that matter to `identity`.
  const HostNetwork& network(const Identity& identity);
  // Returns `identity` with the addresses that the node should use now.
  Identity follow(Identity identity, Instant now);
  // `probes` counts the gossip probes that have arrived at the advertised address.
  void note_probes(const Identity& identity, uint64_t probes, Instant now);
  // Returns whether an address in the subnet of `source` has gone since the last call. The kernel
  // may have chosen that address for this node's connections, which then hang.
  bool take_lost_sibling(const Ip& source);
  // Forgets the addresses of a node that left its cluster.
  void reset();

 private:
  HostWatch(vxlan::NetlinkSocket socket, vxlan::NetlinkMonitor monitor)
      : socket_(std::move(socket)), monitor_(std::move(monitor)) {}

  // Returns whether the waiting notifications may have changed the addresses. Adds the indexes of
  // the links that lost an address to `shrunk`.
  bool read_notifications(std::set<int>& shrunk);
  void resolve_names(const Identity& identity, Instant now);

  vxlan::NetlinkSocket socket_;
  vxlan::NetlinkMonitor monitor_;
  HostNetwork network_;
  std::set<int> links_;  // The indexes of the links that have an address, up or down.
  std::vector<AssignedAddress> siblings_;  // as of the last take_lost_sibling()
  bool stale_ = false;                     // The last dump failed.
  AddressSettings settings_;
  AddressTracker tracker_;
  NameCache names_;
  uint64_t probes_ = 0;
  health::Source health_;
};

}  // namespace shoal::node
