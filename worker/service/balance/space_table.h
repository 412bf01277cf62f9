// SpaceTable keeps "table inet shoal-vip" (vxlan/filter/vip_table.h) in one network namespace.
//
// It sends only changes to the kernel, and holds no copy of the backends. A new object takes over
// the table of an earlier process and writes the difference. It writes the whole table if there is
// none, if an earlier release wrote it, or if another process changed its rules.
//
// When a backend leaves, its TCP and SCTP connections go on until they end. Flows that would never
// notice lose their conntrack entry, so that their next packet goes to another backend: UDP flows
// immediately, and unanswered connections some seconds later, or immediately if the backend's node
// has failed. A lost backend (departed_backends.h) loses all of its entries. A namespace that never
// connected to the backend pays for no conntrack dump (vxlan/filter/stale_flows.h).
//
// Connections are tracked in the namespace while the table exists. Linux forgets an idle TCP
// connection after five days, and a UDP flow after two minutes. Packets outside a connection's
// window pass as they would without conntrack (nf_conntrack_tcp_be_liberal).
//
// Used on the balancer's thread.
#pragma once

#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "vxlan/filter/stale_flows.h"
#include "worker/types/state.h"

namespace shoal::worker {

class SpaceTable {
 public:
  using Vips = std::map<Ip, std::span<const Ip>>;
  struct Change {
    vxlan::VipSlots slots;
    std::vector<Ip> left;  // These backends have no slot any more.
  };

  // Checks whether there is a table. `space` is the namespace of `ref`.
  static Result<SpaceTable> open(const NamespaceRef& ref, const vxlan::NamespaceFd& space);

  // Reads the table and makes it hold exactly `wanted`. Returns the number of VIPs that changed.
  // Without VIPs no table is created, but an existing one stays for its connections. `missing`
  // holds the backends that cannot answer (VipChange).
  Result<size_t> make(const Vips& wanted, const std::set<Ip>& missing = {});
  // Edits a table that make() has written. No VIP may occur twice. After an error, call make().
  Status change(std::span<const Change> changes, const std::set<Ip>& missing);
  // Returns whether another process has changed the ruleset. If so, call make().
  Result<bool> was_changed();
  // Deletes the unanswered flows of the backends that left before the previous call. Call it once
  // per period for as long as is_draining().
  void expire_flows();
  // Deletes all conntrack entries that lead to these backends.
  void reset_flows(std::set<Ip> backends);
  bool is_draining() const { return !left_.empty() || !leaving_.empty(); }
  Status remove();
  bool is_there() const { return there_; }

 private:
  using Held = std::map<Ip, std::vector<Ip>>;
  using Left = std::set<std::pair<Ip, Ip>>;  // VIPs, each with a backend that left it.

  SpaceTable(NamespaceRef space, vxlan::NetfilterSocket socket)
      : space_(std::move(space)), socket_(std::move(socket)) {}

  Result<Held> read();
  Result<bool> has_expected_rules();
  Status write(const Vips& wanted);
  Status commit(bool anew, std::span<const Change> changes);
  void forget(std::span<const Change> changes, const std::set<Ip>& missing);
  void forget(const vxlan::StaleFlows::Query& query, const vxlan::StaleFlows::Condition& is_stale);

  NamespaceRef space_;
  vxlan::NetfilterSocket socket_;
  vxlan::StaleFlows flows_{vxlan::kVipTable};
  bool there_ = false;
  bool known_ = false;  // The table has the rules of `chains_`, and consistent elements.
  std::set<vxlan::VipChain> chains_;
  size_t max_chains_ = 0;    // With more, the table is rewritten without the unused ones.
  uint32_t generation_ = 0;  // of the namespace's ruleset
  // Backends that left and may still owe an answer, before the last expire_flows() and since.
  Left left_;
  Left leaving_;
};

}  // namespace shoal::worker
