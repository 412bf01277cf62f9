// OverlayModels turns each WorkerState into changes of one OverlayModel per network. It is a pure
// core. An update costs what changed, plus a little for each network.
//
// An endpoint or a network that cannot work is left out and reported. It does not hold up the rest.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "worker/overlay/reconcile/overlay_model.h"

namespace shoal::worker {

class OverlayModels {
 public:
  // Returns the local endpoints that were added, removed or changed. Call update() next.
  std::set<EndpointId> set_state(WorkerState state);
  // Leaves out an endpoint whose namespace is gone, until a state gives it another namespace.
  void exclude(const EndpointId& id);
  // Leaves out the network's standby uplink, which does not work on this host, until the next
  // stage of its update. Call update() next.
  void drop_standby(const OverlayNetwork& network, const Error& why);
  // `link_mtu` is that of the link with the data-path address, and `path_mtus` are by VTEP.
  // `tunnel_mtus` are by VTEP, and apply only to the networks that use the tunnel.
  void update(uint32_t link_mtu, const std::map<Ip, uint32_t>& path_mtus,
              const std::map<Ip, uint32_t>& tunnel_mtus = {});
  // The same with the previous path MTUs, which are not compared then.
  void update(uint32_t link_mtu);

  const WorkerState& state() const { return state_; }
  // All local endpoints of the state, also the excluded ones.
  const std::map<EndpointId, LocalEndpoint>& locals() const { return locals_; }
  const LocalEndpoint* local(const EndpointId& id) const;
  // The local endpoints that are not established yet.
  const std::set<EndpointId>& attaching() const { return attaching_; }
  // The VTEPs of all remote endpoints, whose path MTUs matter. The router of a node behind NAT
  // stands for its virtual address.
  std::set<Ip> vteps() const;
  // The real addresses among those VTEPs, and those of the nodes that have a key. The version
  // changes with them.
  const TrackedSet<Ip>& members() const { return members_; }
  uint64_t members_version() const { return members_version_; }

  std::map<NetworkId, OverlayModel>& all() { return models_; }
  const std::map<NetworkId, OverlayModel>& all() const { return models_; }
  // Returns null unless the overlay should exist on this host.
  const OverlayModel* find_used(const NetworkId& network) const;
  const Reconciled& wanted() const { return wanted_; }
  void report(std::map<EndpointId, Error>& endpoint_errors, std::vector<Error>& problems) const;

 private:
  using PathWidth = std::pair<uint32_t, Ip>;  // a path's MTU and VTEP
  struct Widths {
    bool tunnel = false;
    std::set<PathWidth> paths;
  };

  OverlayModel& model_of(const NetworkId& network);
  std::set<EndpointId> change_locals(const WorkerState& next);
  void change_remotes(const WorkerState& next);
  void change_keys(const WorkerState& next);
  Ip real_address(const Ip& vtep) const;
  PathWidth width_of(const Ip& vtep, bool tunnel) const;
  NarrowestPath narrowest_path(const OverlayNetwork& network);
  OverlaySettings settings_of(const OverlayNetwork& network, uint32_t link_mtu);
  // Returns true if the overlays that carry probes, their order or their transports changed.
  bool order_carriers();
  // Returns true if the overlays that use ESP have changed.
  bool find_encrypted();
  void follow_nodes(std::set<NodeId> changed);
  void choose_probes(const NodeId& node);
  void find_esp_key(const NodeId& node);

  WorkerState state_;
  std::map<NetworkId, OverlayModel> models_;
  std::map<EndpointId, LocalEndpoint> locals_;
  std::set<EndpointId> attaching_;
  std::set<EndpointId> excluded_;
  TrackedSet<Ip> vtep_networks_;  // Each network of a VTEP holds one reference.
  std::set<Ip> vteps_;
  TrackedSet<Ip> members_;
  uint64_t members_version_ = 0;
  TunnelKeys keys_;
  std::map<NodeId, Site> behind_nat_;
  std::map<Ip, Ip> routers_;  // The NAT addresses of these nodes, by virtual address.
  std::map<Ip, uint32_t> path_mtus_;
  std::map<Ip, uint32_t> tunnel_mtus_;
  std::map<NetworkId, Widths> widths_;  // a cache
  std::vector<Error> path_problems_;
  Reconciled wanted_;
  // These can carry probes, and the first is preferred.
  std::vector<std::pair<NetworkId, PathTransport>> carriers_;
  // The update_version and the error of each dropped standby.
  std::map<NetworkId, std::pair<uint64_t, std::string>> dropped_standbys_;
  std::map<NodeId, TunnelKey> esp_keys_;
  TrackedSet<TunnelKey> esp_hosts_;  // Each node of esp_keys_ holds one reference.
  bool wanted_outdated_ = false;     // for all nodes
};

}  // namespace shoal::worker
