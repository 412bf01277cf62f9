// SpaceTable: "table inet shoal-vip" (vxlan/filter/vip_table.h) of one namespace, kept as wanted.
//
// What changed is sent to the kernel and nothing else. A new object takes over what an earlier
// process left, and changes the difference. The whole table is written where there is none, or
// where somebody else changed it.
//
// Connections go on as they are when a backend leaves: TCP and SCTP till they end. What would never
// notice is forgotten and goes to another with its next packet: flows of UDP at once; what is not
// answered some seconds later, or at once when the backend's node is missed. All
// connections of a backend are forgotten when it is lost (departed_backends.h).
//
// Connections are tracked there while the table is: Linux forgets one of TCP after five days
// without a packet, a flow of UDP after two minutes. Packets out of a connection's window pass as
// they would without it (nf_conntrack_tcp_be_liberal). Used on the balancer's thread.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "vxlan/filter/elements.h"
#include "worker/overlay/reconcile/state.h"
#include "worker/service/balance/service_map.h"

namespace shoal::worker {

class SpaceTable {
 public:
  using Vips = std::map<Ip, Backends>;

  // Looks whether there is a table, and what is in it. `space` is the namespace of `ref`.
  static Result<SpaceTable> open(const NamespaceRef& ref, const vxlan::NamespaceFd& space);

  // Makes it lead to `wanted`, nothing else; returns the number of VIPs changed. Without VIPs no
  // table is made; one that is there stays, for the connections that it leads.
  Result<size_t> make(const Vips& wanted);
  // The same of some VIPs; null: of none any more. After an error make() is due.
  struct Change {
    Ip vip;
    Backends backends;
    std::vector<Ip> missing;  // as VipChange's
  };
  Status change(std::span<const Change> changes);
  // Whether somebody else changed it since it was made or looked at; then make() is due.
  Result<bool> look();
  // Deletes the unanswered flows of the backends that left before the previous call. Call it once
  // per period for as long as is_draining().
  void expire_flows();
  // Deletes all conntrack entries that lead to these backends.
  void reset_flows(const std::set<Ip>& backends);
  bool is_draining() const { return !left_.empty() || !leaving_.empty(); }
  Status remove();
  bool is_there() const { return there_; }

 private:
  SpaceTable(NamespaceRef space, vxlan::NetfilterSocket socket)
      : space_(std::move(space)), socket_(std::move(socket)) {}

  Status read();
  Status write(const Vips& wanted);
  Status commit(bool anew, std::span<const Change> changes);
  // VIPs, each with a backend that left it.
  using Left = std::set<std::pair<Ip, Ip>>;
  void forget(std::span<const Change> changes, std::span<const Backends> before);
  void forget(const Left& left, const std::function<bool(const vxlan::LedFlow&)>& condition);
  void forget_if(const std::function<bool(const vxlan::LedFlow&)>& condition);

  NamespaceRef space_;
  vxlan::NetfilterSocket socket_;
  bool there_ = false;
  bool known_ = false;  // it is as the four below say
  Vips held_;
  std::set<vxlan::VipChain> chains_;
  size_t most_chains_ = 0;   // before it is written anew, without those that nobody needs
  uint32_t generation_ = 0;  // of all rules there
  // Backends that left and may still owe an answer, before the last expire_flows() and since.
  Left left_;
  Left leaving_;
};

}  // namespace shoal::worker
