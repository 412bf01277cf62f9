// Passage: the host's own interface on the ingress network, its gate.
//
//     host                          the network's namespace
//     shoal_ingress  - - upon - ->  br0 =========== tasks' endpoints
//       rule: packets with          frames to the gate's MAC are
//       kIngressMark go there, if   br0's own, and so come up here
//       they are for its subnets
//
// It is a macvlan link, so a packet goes from the host's forwarding to the bridge without another
// device, namespace or processor's queue between. The interface has no address, so nothing of the
// host's own addresses changes; and it asks nobody for his: who has which is told. Its MTU is
// the bridge's. Answers are exempt from the rule, as a client may have an address of those subnets.
// worker/kernel/rule_plan.h lists the rules.
//
// Used on the thread of the ingress' plane.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/types/id.h"
#include "vxlan/model/model.h"
#include "vxlan/netlink/marked_route.h"
#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/socket.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::worker {

class Passage {
 public:
  struct Wanted {
    NetworkId network;
    std::vector<Prefix> subnets;
    OwnGate gate;
    Neighbours neighbours;
  };

  // `run_dir`: as DataPlaneOptions'.
  Passage(std::string run_dir, vxlan::EgressHook hook)
      : run_dir_(std::move(run_dir)), hook_(hook) {}

  // Makes it so; returns the number of changes. `look`: somebody may have changed it. kNotFound
  // when the network's namespace is not there (yet).
  Result<size_t> ensure(const vxlan::NamespaceFd& host, const Wanted& wanted, bool look);
  // `look`: also what an earlier process left.
  Result<size_t> remove(const vxlan::NamespaceFd& host, bool look);
  // Makes the next ensure() check the interface, the rules and the routes.
  void note_routing_change() { routing_changed_ = true; }

 private:
  // The network's namespace, and its bridge.
  struct Overlay {
    vxlan::NamespaceFd space;
    vxlan::NetlinkSocket socket;
    vxlan::Link bridge;
  };

  Result<vxlan::NetlinkSocket*> socket(const vxlan::NamespaceFd& host);
  Result<Overlay> open(const NetworkId& network) const;
  Status make(const vxlan::NamespaceFd& host, const Wanted& wanted, Overlay& overlay);
  Result<size_t> stand_table(const Overlay& overlay);
  Status take_away(const vxlan::Link& link);
  Status add_neighbours(const Neighbours& wanted);
  // Checks the next slice of the entries. If one is wrong, all are added again.
  Result<size_t> restore_neighbours(int link);
  // Applies `wanted` to an interface that is believed to be in place.
  Result<size_t> update(const Wanted& wanted, bool routing_changed);
  Result<vxlan::RuleChanges> keep_rules(const std::vector<Prefix>& subnets);
  Result<size_t> restore_routing(const Wanted& wanted, int link);

  const std::string run_dir_;
  const vxlan::EgressHook hook_;
  std::optional<vxlan::NetlinkSocket> socket_;  // of the host
  std::optional<Wanted> applied_;               // what the kernel holds, without neighbours
  std::string listing_;                         // of the table at the bridge
  // As wanted last, and there. Others stay until somebody else has the address.
  Neighbours neighbours_;
  size_t next_checked_ = 0;  // an index into neighbours_
  bool routing_changed_ = false;
  health::Source health_;
};

}  // namespace shoal::worker
