// PortLeads: the host's published ports: held, and led to the tasks of their services on whatever
// node ("table inet shoal-ingress", vxlan/filter/ingress_table.h).
//
// What changed is sent to the kernel, service by service, in one transaction; the whole table is
// written when nothing is known of it, or somebody else changed it. Connections stay where they
// are, so that a task that leaves drains; flows of UDP have no end and are forgotten with their
// task. A port that another program has on this host is not led here, and tried again in every full
// pass, or when has_freed_port() says so.
//
// Conntrack is dumped only if this host has forwarded to a backend that left (stale_flows.h).
//
// The table has an element for each backend of each port. If a service would need too many, each of
// its ports gets a different part of the backends.
//
// Used on the thread of the ingress' plane.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "vxlan/filter/elements.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/filter/stale_flows.h"
#include "vxlan/netlink/generation.h"
#include "worker/host/hostnet/loopback_relay.h"
#include "worker/host/hostnet/reserve.h"
#include "worker/service/ingress/ingress_state.h"
#include "worker/service/ingress/mesh_faults.h"
#include "worker/service/ingress/port_backends.h"
#include "worker/types/tracked_set.h"

namespace shoal::worker {

class PortLeads {
 public:
  // From now on, on this host.
  void want(PublishedServices services);
  // The next apply() deletes all conntrack entries that lead to these backends.
  void reset_flows(std::set<Ip> backends) { lost_.merge(backends); }
  // Makes it so. `lead` false: ports are held, and all refused. `look`: somebody may have changed
  // the table, or a port that was in use is free. Returns the number of changes.
  Result<size_t> apply(const vxlan::NamespaceFd& host, bool lead, bool look);
  // Releases all ports and removes the table; `look`: also an earlier process's.
  Result<size_t> remove(const vxlan::NamespaceFd& host, bool look);
  // Ports that others have, a sentence each.
  std::vector<Error> conflicts() const;
  std::set<MeshFaults::Port> taken() const;
  bool has_conflicts() const { return !taken_.empty(); }
  // Returns whether another program has released one of the first few ports in conflict.
  bool has_freed_port(const vxlan::NamespaceFd& host);

 private:
  struct Key {
    uint8_t protocol = 0;
    uint16_t number = 0;
    std::optional<Ip> address{};  // if the port is at a single one

    // Names the port's reservation in one family.
    EndpointId holding(Family family) const;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  // The ports of a service share such a list. It is never null.
  using List = std::shared_ptr<const SharedList<Ip>>;
  struct Port {
    std::string owner;  // the service's name
    uint16_t target = 0;
    std::optional<Ip> address;  // as IngressPort's
    List backends = std::make_shared<const SharedList<Ip>>();
    List applied = backends;  // as of the last apply()
    size_t siblings = 1;      // the number of the service's ports
    bool by_client = false;   // each client has one of them
    // Of each family: what is led, and why it is not held.
    PortBackends backends4;
    PortBackends backends6;
    std::optional<Error> taken4;
    std::optional<Error> taken6;
    bool held = false;                        // tried to be
    std::vector<vxlan::MapElement> elements;  // of `held`, `bound` and `at`, as the table has them

    std::vector<vxlan::MapElement> backend_elements() const;
  };

  void want_ports(const PublishedServices::Ptr& shared);
  void hold(const Key& key, Port& port);
  Status hold_all(const vxlan::NamespaceFd& host, bool look);
  void note_udp_backends_gone();
  void release(const Key& key);
  void relay(const Key& key);
  std::vector<vxlan::ElementChange> take_changes(bool lead);
  std::vector<vxlan::MapElement> all_elements() const;
  Status replace(const vxlan::NamespaceFd& host);
  Status change(const vxlan::NamespaceFd& host, const std::vector<vxlan::ElementChange>& changes);
  Result<bool> is_as_believed(const vxlan::NamespaceFd& host);
  Result<vxlan::NetfilterSocket*> socket(const vxlan::NamespaceFd& host);
  Status adopt_flows(const vxlan::NamespaceFd& host);
  // As left_, missed_, lost_ and begun_ say, which are empty then.
  void forget_flows(const vxlan::NamespaceFd& host);

  PublishedServices services_;
  std::map<Key, Port> ports_;
  TrackedSet<vxlan::MapElement> shared_;  // Each Port::elements holds a reference.
  std::set<Key> touched_;                 // since the last apply()
  std::set<Key> taken_;                   // of ports_, that others have in a family
  std::set<Key> unreserved_;              // of ports_, that lack a socket (reserve.h)
  std::set<Key> unrelayed_;  // of ports_, that wait for the table before their sockets listen
  // Removed since then; the table still has them.
  std::map<Key, Port> gone_;
  std::set<Ip> left_;    // backends of UDP ports that are none any more
  std::set<Ip> missed_;  // backends that are left out since then, as their nodes are missed
  std::set<Ip> lost_;    // see reset_flows()
  std::set<Key> begun_;  // UDP ports that are led since then
  bool leads_ = false;   // as told last
  bool known_ = false;   // the kernel is believed to have the ports' elements
  std::string listing_;  // of the table without its elements
  Reservations reservations_{DescriptorUse::kBulkPort};
  std::unique_ptr<LoopbackRelay> relay_;
  std::optional<vxlan::NetfilterSocket> socket_;
  std::optional<vxlan::NetlinkMonitor> rules_;
  vxlan::RulesGeneration generation_;
  vxlan::StaleFlows flows_{vxlan::kIngressTable};
};

}  // namespace shoal::worker
