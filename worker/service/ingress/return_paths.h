// ReturnPaths: in each task's namespace, what sends its answers back through the gate that the
// question came through (vxlan/filter/ingress_return.h): a table, a rule, a route, and settings of
// its one interface.
//
// A gate more is three elements in each namespace. Nothing is kept open, or namespaces would
// outlive their tasks: each is entered when it has to be, and in full passes some are looked into,
// in turns. If the kernel has no netdev egress hook, a gate has a routing rule, a route and a
// neighbour entry in place of the third element.
//
// Used on the thread of the ingress' plane.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "vxlan/netlink/namespace.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::worker {

class ReturnPaths {
 public:
  explicit ReturnPaths(vxlan::EgressHook hook) : hook_(hook) {}

  // Before apply(): with the first port of UDP or SCTP tasks need more rules.
  void want(const PublishedServices& services);
  // Makes it so; `look`: somebody may have changed some. Errors are added to the pass, by task; a
  // namespace that is gone is none.
  void apply(const IngressState& state, bool look, IngressPass& pass);

 private:
  // Of full passes; entering one takes some milliseconds.
  static constexpr size_t kLooksPerPass = 4;
  // A host with many tasks checks more of them, so that a round takes a few minutes at most.
  static constexpr size_t kMaxPassesPerRound = 100;

  struct Task {
    IngressTask wanted;
    std::string listing;  // of its tables
    bool datagrams = false;
  };
  using Gates = std::map<Ip, vxlan::IngressGate>;

  struct GateChanges {
    std::vector<vxlan::IngressGate> removed;
    std::vector<vxlan::IngressGate> added;
  };

  GateChanges take_gates(const SharedList<vxlan::IngressGate>& gates);
  void follow_gates(const IngressState& state, IngressPass& pass);
  void follow_tasks(const IngressState& state, IngressPass& pass);
  bool is_kept(const IngressTask& task);
  Status set_up(const IngressTask& task, std::string& listing);
  Status change_gates(const IngressTask& task, const GateChanges& changes) const;
  Status put_all_routes(const vxlan::NamespaceFd& space, const vxlan::ReturnTables& tables) const;
  Status take_down(const IngressTask& task) const;
  Status look_at(Task& task, IngressPass& pass);

  const vxlan::EgressHook hook_;
  Gates gates_;  // as every namespace has them
  SharedList<vxlan::IngressGate> listed_gates_;
  // The tasks of the last state, if all of them were set up.
  std::optional<SharedList<IngressTask>> done_;
  // Whether a port of UDP or SCTP was ever published: tasks may still answer when none is any more.
  bool datagrams_ = false;
  PublishedServices services_;  // until then
  std::map<EndpointId, Task> tasks_;
  EndpointId looked_;          // the last that was looked into
  std::set<EndpointId> kept_;  // as an earlier process left them, until all gates are known
};

}  // namespace shoal::worker
