// MeshServices keeps the PublishedServices of the routing mesh in step with the catalogue. A change
// of one backend visits only that backend, and new evidence about a node visits that node's
// backends. Pure.
#pragma once

#include <map>
#include <set>

#include "worker/service/backends.h"
#include "worker/service/ingress/ingress_state.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

class MeshServices {
 public:
  explicit MeshServices(const NodeId& self) : self_(self) {}

  // These calls only collect work for update(). The catalogue has applied `delta`.
  void follow(const Catalogue& catalogue, const ServiceDelta& delta);
  // An empty ID stands for no ingress network.
  void set_network(const NetworkId& network);
  void set_missing(const std::set<NodeId>& missing);
  void set_reach(const PeerReach& reach);
  // The IPv6 addresses of such a node's tasks are left out.
  void set_ipv4_only(const NodeId& node, bool ipv4_only);

  // Returns whether a service publishes a port, as of the last follow().
  bool any_published() const { return !entries_.empty(); }
  const PublishedServices& update(const Catalogue& catalogue);

 private:
  struct Entry {
    BackendSelection selection;
    SharedList<Ip> backends;
    SharedList<Ip> missing;
  };
  struct Outdated {
    bool whole = false;  // All backends of the service must be ranked again.
    std::set<TaskId> tasks;
  };

  void outdate_all();
  void rank(const ServiceView& view, const ServiceView::Backend& backend, Entry& entry) const;
  SharedList<Ip> local_backends(const Catalogue& catalogue, const ServiceId& service) const;
  void publish(const Catalogue& catalogue, const ServiceView& view, Entry& entry);

  const NodeId self_;
  NetworkId network_;
  std::set<NodeId> missing_;
  PeerReach reach_;
  std::set<NodeId> ipv4_only_;
  std::map<ServiceId, Entry> entries_;  // Only services with ports have one.
  std::map<ServiceId, Outdated> outdated_;
  std::set<NodeId> outdated_nodes_;
  PublishedServices published_;
};

}  // namespace shoal::worker
