// OverlayModel is the desired state of one overlay on this host, kept up to date change by change.
// It is a pure core.
//
// Adding or removing an endpoint places only that endpoint and those that it conflicts with
// (placement.h). Local endpoints win in the order of their IDs, and then remote ones in the order
// of their values, so the result does not depend on the order of the changes. A node that comes
// or goes changes only its own entries (probes and flooded groups), unless it reports multicast
// groups. The entries of all such nodes are recomputed then.
//
// After any changes, call settle() and then finish(). The accessors are valid after finish().
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "worker/overlay/reconcile/overlay_nodes.h"
#include "worker/overlay/reconcile/placement.h"
#include "worker/types/tracked_set.h"

namespace shoal::worker {

class OverlayModel {
 public:
  struct Local {
    LocalEndpoint spec;
    OverlayPlacement placement;
    std::optional<vxlan::DesiredEndpoint> desired;  // Unset for a refused or an ingress endpoint.
  };
  // What the network's other nodes and services contribute.
  struct Extras {
    std::vector<const RemoteGroups*> groups;
    std::vector<FloatingAddress> floating;
    // The spoof check protects these members, the VIPs, and the peers that the policies list.
    std::vector<vxlan::GuardMember> guarded;
    SharedList<Ip> vips;
    std::map<EndpointId, std::shared_ptr<const vxlan::EndpointPolicy>> policies;
  };
  struct Changes {
    std::set<EndpointId> endpoints;  // local ones that were added, removed or changed
    TrackedSet<vxlan::Fdb>::Changes fdb;
    TrackedSet<vxlan::Neigh>::Changes neighs;
    TrackedSet<vxlan::GuardMember>::Changes guarded;
    TunnelHostChanges tunnel_hosts;
    TunnelPeerChanges tunnel_peers;
    bool tunnel = false;  // Something else of tunnel() has changed.

    bool edits_tunnel() const { return !tunnel_hosts.empty() || !tunnel_peers.empty(); }
  };

  explicit OverlayModel(const NetworkId& network) { devices_.network = network; }
  // The claims point into the maps of endpoints.
  OverlayModel(const OverlayModel&) = delete;
  OverlayModel& operator=(const OverlayModel&) = delete;

  void add(const LocalEndpoint& endpoint);
  void remove(const EndpointId& id);
  void add(const RemoteEndpoint& remote);
  void remove(const RemoteEndpoint& remote);
  TrackedSet<Ip>::Changes take_vtep_changes() { return vteps_.take_changes(); }
  // Without settings the network is unknown, and refuses its endpoints.
  void configure(std::optional<OverlaySettings> settings);
  // The tunnel key of the node at this address came, went or changed.
  void rekey(const NodeId& node, const Ip& vtep);
  // Places the endpoints. Returns the nodes whose probes may have to change.
  std::set<NodeId> settle(const TunnelKeys& keys);
  // Sets whether the node gets its probes over this overlay. That needs can_probe().
  void set_probed(const NodeId& node, bool probed);
  void finish(Extras extras, const TunnelKeys& keys);
  Changes take_changes();

  bool empty() const { return locals_.empty() && remotes_.empty(); }
  // The overlay exists on this host only while it has an accepted local endpoint.
  bool used() const { return accepted_locals_ > 0; }
  // These need used().
  const OverlaySettings& settings() const { return settings_; }
  const vxlan::DesiredOverlay& devices() const { return devices_; }  // It has only links.
  const TunnelNetwork& tunnel() const { return tunnel_; }
  vxlan::DesiredOverlay whole() const;

  const std::map<EndpointId, Local>& locals() const { return locals_; }
  const vxlan::DesiredEndpoint* endpoint(const EndpointId& id) const;
  const vxlan::DesiredEndpoint* endpoint_at(std::string_view port) const;
  const TrackedSet<vxlan::Fdb>& fdb() const { return fdb_; }
  // Whether a virtual MAC is forwarded to this port.
  bool has_entries_at(const std::string& port) const;
  // Returns nothing if the bridge should have no entry for the MAC.
  std::optional<std::string> bridge_port_of(const Mac& mac) const;
  const vxlan::Neigh* neigh(const std::string& link, const Ip& ip) const;
  size_t entries() const { return fdb_.all().size() + neighs_.all().size(); }
  const TrackedSet<vxlan::GuardMember>& guarded() const { return guarded_; }
  const TrackedSet<Ip>& vteps() const { return vteps_; }              // of all remote endpoints
  const std::map<NodeId, Ip>& nodes() const { return nodes_.all(); }  // the others that it reaches
  // Whether the node is reached, and nothing else has its probe MAC. It is valid after settle().
  bool can_probe(const NodeId& node) const;
  bool has_mac(const Mac& mac) const;
  void report(std::map<EndpointId, Error>& endpoint_errors, std::vector<Error>& problems) const;

 private:
  struct Remote {
    int copies = 0;
    OverlayPlacement placement;
  };
  // One of the two is set.
  struct Claimant {
    Local* local = nullptr;
    std::pair<const RemoteEndpoint, Remote>* remote = nullptr;

    friend bool operator==(const Claimant&, const Claimant&) = default;
  };
  // A node's own entries follow from its Peer and from the PeerRules.
  struct Peer {
    NodeId node;
    Ip vtep;
    bool probed = false;
    std::optional<TunnelKey> key{};  // set if the overlay needs keys, and the node has one
  };
  struct PeerRules {
    std::set<Mac> flooded;
    bool tunnel = false;                // The overlay has one, which may be its standby.
    bool bridge_knows_remotes = false;  // See add_vxlan_replication().
    std::string sending{};              // the name of the uplink that sends
    std::string probing{};              // the name of the uplink that carries the probes

    friend bool operator==(const PeerRules&, const PeerRules&) = default;
  };

  static std::vector<ClaimKey> keys_of(const Claimant& claimant);
  void claim(const Claimant& claimant);
  void unclaim(const Claimant& claimant);
  void touch_all();
  void place_touched(const TunnelKeys& keys);
  void set_placement(Local& local, OverlayPlacement placement);
  void set_placement(const RemoteEndpoint& spec, Remote& remote, OverlayPlacement placement);
  void count(const OverlayEntries& entries, int references);
  void count_bridged(const OverlayPlacement& placement, int references);
  void replace(OverlayEntries& held, OverlayEntries next);
  void plan_groups(const TunnelKeys& keys);
  void plan_tunnel_groups(const TunnelKeys& keys, const std::vector<const RemoteGroups*>& reports);
  void set_peer_rules(PeerRules rules);
  void plan_peers(const TunnelKeys& keys);
  void count(const Peer& peer, int references);
  void plan_floating();
  void follow_guarded(Extras& extras);
  void add_holder(const FloatingAddress& holder, OverlayEntries& out) const;
  std::vector<vxlan::Fdb> uplink_entries(const Mac& mac) const;

  bool known_ = false;  // `settings_` is valid.
  OverlaySettings settings_;
  std::map<EndpointId, Local> locals_;
  std::map<RemoteEndpoint, Remote> remotes_;
  std::multimap<ClaimKey, Claimant> claims_;
  std::set<ClaimKey> touched_;  // Their claimants must be placed again.
  size_t accepted_locals_ = 0;
  std::set<EndpointId> refused_locals_;
  std::set<RemoteEndpoint> refused_remotes_;  // also those that lost only an address
  TrackedSet<Ip> vteps_;
  TrackedSet<Ip> keyless_;
  OverlayNodes nodes_;

  std::set<NodeId> probed_;
  std::vector<RemoteGroups> groups_;
  std::vector<FloatingAddress> floating_;
  std::map<NodeId, Peer> peers_;
  std::set<NodeId> outdated_peers_;
  PeerRules peer_rules_;
  OverlayEntries group_entries_;
  OverlayEntries floating_entries_;
  OverlayEntries guarded_entries_;
  SharedList<Ip> vips_;
  std::map<EndpointId, std::shared_ptr<const vxlan::EndpointPolicy>> policies_;
  bool groups_outdated_ = false;
  bool floating_outdated_ = false;

  vxlan::DesiredOverlay devices_;
  TrackedSet<vxlan::Fdb> fdb_;
  TrackedSet<vxlan::Neigh> neighs_;
  TrackedSet<std::pair<Mac, TunnelKey>> tunnel_hosts_;
  TrackedSet<vxlan::GuardMember> guarded_;
  TrackedSet<TunnelKey> peer_keys_;
  TunnelNetwork tunnel_;
  std::set<EndpointId> changed_endpoints_;
  TunnelHostChanges changed_tunnel_hosts_;
  TunnelPeerChanges changed_tunnel_peers_;
  bool tunnel_changed_ = false;
};

}  // namespace shoal::worker
