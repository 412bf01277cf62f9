// ServiceMap: which names and VIPs the services have on the networks of this host, and to which
// tasks each leads.
//
//   of a service          named                      has
//   with VIPs             NAME and its aliases       the VIPs
//   without (dnsrr)       NAME and its aliases       the tasks' addresses
//   either                tasks.NAME, tasks.ALIAS    the tasks' addresses
//
// The tasks are those that worker/service/backends.h selects. tasks.NAME serves to discover peers,
// so it also lists the tasks that this node cannot reach.
//
// With shoal.traffic=local, a VIP has only the tasks on this host, as long as there are any.
//
// Pure; what follows from a call is collected until take().
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "worker/dns/names/name_table.h"
#include "worker/service/backends.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// In an order that a change keeps as far as it can: who stays has the same place. A task is there
// as often as its weight says.
using Backends = std::shared_ptr<const std::vector<Ip>>;

struct VipChange {
  NetworkId network;
  Ip vip;
  Backends backends;             // null: nobody's VIP any more
  std::vector<Ip> missing;       // See BackendAddresses.
  bool client_affinity = false;  // each namespace has one of the backends
};

struct ServiceChanges {
  std::vector<dns::NameEntry> names;
  std::vector<std::pair<NetworkId, std::string>> removed_names;  // with their keys
  std::vector<VipChange> vips;
};

class ServiceMap {
 public:
  explicit ServiceMap(NodeId self = {}) : self_(std::move(self)) {}

  // All that the catalogue has, as far as `news` say that it changed.
  void follow(const Catalogue& catalogue, const Assignments& news);
  void set_missing(const NodeId& node, bool missing);
  const std::set<NodeId>& missing() const { return missing_; }
  void set_reach(PeerReach reach);
  const PeerReach& reach() const { return reach_; }
  // A network that this host is on, by its name now; one that it left.
  void join(const NetworkId& network, const std::string& name);
  void leave(const NetworkId& network);

  bool has_vips(const NetworkId& network) const;
  ServiceChanges take() { return std::exchange(changes_, {}); }

 private:
  struct OnNetwork {
    std::vector<dns::NameEntry> names;
    std::map<Ip, Backends> vips;
    bool client_affinity = false;
  };
  struct Known {
    ServicePtr view;
    std::map<NetworkId, OnNetwork> on;
  };

  void refresh(Known& service);
  void put(const ServiceView::Network& network, Known& service);
  BackendAddresses select(const ServiceView& view, const ServiceView::Network& network,
                          const OnNetwork& was) const;
  void drop(const NetworkId& network, const OnNetwork& was);

  NodeId self_;
  std::map<ServiceId, Known> services_;
  std::map<NetworkId, std::string> joined_;
  std::map<NetworkId, size_t> vips_;  // how many
  std::set<NodeId> missing_;
  PeerReach reach_;
  ServiceChanges changes_;
};

// `now` in the order of `before`: who stays keeps its place, those that are new take the places of
// those that left, and what is empty then is filled from the end.
std::vector<Ip> keep_places(const std::vector<Ip>& before, std::vector<Ip> now);

}  // namespace shoal::worker
