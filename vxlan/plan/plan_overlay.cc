#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/types/check.h"
#include "vxlan/model/groups.h"
#include "vxlan/plan/link_change.h"
#include "vxlan/plan/plan.h"

namespace shoal::vxlan {
namespace {

using FdbKey = std::tuple<std::string, Mac, std::optional<Ip>>;
using NeighKey = std::pair<std::string, Ip>;

// A new entry replaces the one with the same key. The bridge and a VXLAN device have separate
// tables, and only a replicated entry is identified by its destination.
FdbKey fdb_key(const Fdb& fdb) {
  return {fdb.link, fdb.mac, fdb.vtep && !is_replicated(fdb) ? Ip() : fdb.vtep};
}

class OverlayPlanner {
 public:
  OverlayPlanner(const DesiredOverlay& desired, const NamespaceState& observed, Prune prune)
      : desired_(desired), observed_(observed), prune_(prune == Prune::kYes) {}

  Plan run() {
    remove_uplinks();
    if (prune_) remove_links();
    for (const Link& link : desired_.space.links) make_link(link);
    plan_fdb();
    plan_neighs();
    append(flooding_);
    append(raise_);
    append(forget_);
    return std::move(plan_);
  }

 private:
  template <typename Action>
  static Op overlay_op(Action action) {
    return {Place::kOverlay, std::move(action)};
  }
  template <typename Action>
  void add(Action action) {
    plan_.push_back(overlay_op(std::move(action)));
  }
  void append(Plan& more) { std::move(more.begin(), more.end(), std::back_inserter(plan_)); }

  void remove_uplinks() {
    const bool encrypted = is_encrypted(desired_);
    for (const Link& link : observed_.links) {
      const bool is_vxlan = link.kind == LinkKind::kVxlan;
      if (!is_vxlan && link.kind != LinkKind::kTun) continue;
      const Link* const wanted = desired_.space.find(link.name);
      if (wanted != nullptr && can_become(link, *wanted)) continue;
      // An interrupted plan may have left the second device without its alias.
      const bool ours = carries_mark(link) || link.name == kSecondVxlanName;
      if (!ours && !(is_vxlan && encrypted)) continue;
      add(DeleteLink{link.name, link.index});
      emptied_.insert(link.name);
    }
  }

  void remove_links() {
    std::set<std::string> wanted;
    for (const Link& link : desired_.space.links) wanted.insert(link.name);
    for (const DesiredEndpoint& endpoint : desired_.endpoints) {
      wanted.insert(port_name(endpoint.id));
    }
    for (const Link& link : observed_.links) {
      if (!carries_mark(link) || wanted.contains(link.name) || !counts(link.name)) continue;
      add(DeleteLink{link.name, link.index});
      emptied_.insert(link.name);
    }
  }

  // A VXLAN device cannot be given another VNI or address: it is made anew.
  static bool can_become(const Link& observed, const Link& desired) {
    return observed.kind == desired.kind && observed.vxlan == desired.vxlan;
  }

  void make_link(const Link& desired) {
    const Link* const found = observed_.find(desired.name);
    if (found != nullptr && can_become(*found, desired)) {
      SetLink change = link_change(desired, *found);
      // With its MAC a link loses its neighbours.
      if (change.mac) strange_.insert(desired.name);
      if (change.port && found->port && found->port->bridge == change.port->bridge) {
        SetLink flags{.name = change.name, .index = change.index};
        flags.port = std::exchange(change.port, std::nullopt);
        flooding_.push_back(overlay_op(std::move(flags)));
      }
      if (!change.empty()) add(std::move(change));
      if (!found->up) raise_.push_back(overlay_op(raise(desired)));
      return;
    }
    // A link of ours that has become something else. One that is not ours is left: making ours is
    // then refused by the kernel, and the refusal told.
    if (found != nullptr && carries_mark(*found) && counts(found->name)) {
      add(DeleteLink{found->name, found->index});
    }
    if (desired.kind == LinkKind::kBridge) {
      add(CreateBridge{desired});
    } else if (desired.kind == LinkKind::kTun) {
      add(CreateTunnel{desired});
    } else {
      SHOAL_CHECK(desired.vxlan.has_value(), "an overlay holds a bridge and what leads elsewhere");
      add(CreateVxlan{desired});
    }
    add(whole_change(desired));
    raise_.push_back(overlay_op(raise(desired)));
    emptied_.insert(desired.name);
  }

  static SetLink raise(const Link& link) { return {.name = link.name, .up = true}; }

  // A new link has an empty table, whatever was seen of the old one; a removed one takes it along.
  bool counts(const std::string& link) const { return !emptied_.contains(link); }

  // The port of vxlan0 must not flood unicast while the device has a default destination, and
  // cannot stop before the bridge knows the remote MACs. Hence the order: other new entries, old
  // default destinations, the ports' flags, new default destinations.
  void plan_fdb() {
    std::map<FdbKey, const Fdb*> seen;
    for (const Fdb& fdb : observed_.fdb) {
      if (counts(fdb.link)) seen[fdb_key(fdb)] = &fdb;
    }
    std::set<FdbKey> wanted;
    for (const Fdb& fdb : desired_.space.fdb) {
      const auto found = seen.find(*wanted.insert(fdb_key(fdb)).first);
      if (found != seen.end() && *found->second == fdb) continue;
      // Ports are created after this plan. A virtual MAC's entry waits until its port is back.
      if (fdb.link.starts_with(kPortPrefix)) {
        const Link* const port = observed_.find(fdb.link);
        if (port == nullptr || !port->port || !counts(std::string(kBridgeName))) continue;
      }
      (is_default_destination(fdb) ? flooding_ : plan_).push_back(overlay_op(PutFdb{fdb}));
    }
    if (prune_) return prune_fdb(wanted);
    // These entries would keep sending by the old transport.
    for (const auto& [key, fdb] : seen) {
      if (!fdb->vtep && fdb->link == desired_.standby)
        forget_.push_back(overlay_op(DeleteFdb{*fdb}));
    }
  }

  void prune_fdb(std::set<FdbKey>& wanted) {
    for (const DesiredEndpoint& endpoint : desired_.endpoints) {
      wanted.emplace(port_name(endpoint.id), endpoint.mac, std::nullopt);
    }
    std::set<std::string_view> ours;
    for (const Link& link : observed_.links) {
      if (carries_mark(link) && counts(link.name)) ours.insert(link.name);
    }
    for (const Fdb& fdb : observed_.fdb) {
      if (!ours.contains(fdb.link) || wanted.contains(fdb_key(fdb))) continue;
      (is_default_destination(fdb) ? plan_ : forget_).push_back(overlay_op(DeleteFdb{fdb}));
    }
  }

  void plan_neighs() {
    std::map<NeighKey, const Neigh*> seen;
    for (const Neigh& neigh : observed_.neighs) {
      if (counts(neigh.link) && !strange_.contains(neigh.link))
        seen[{neigh.link, neigh.ip}] = &neigh;
    }
    Plan forget;
    for (const Neigh& neigh : desired_.space.neighs) {
      const auto found = seen.find({neigh.link, neigh.ip});
      if (found == seen.end() || *found->second != neigh) add(PutNeigh{neigh});
      if (found != seen.end()) seen.erase(found);
    }
    // An entry for a local endpoint's address is stale even if the state is not complete, and it
    // would answer ARP in place of that endpoint.
    std::set<Ip> local;
    for (const DesiredEndpoint& endpoint : desired_.endpoints) {
      for (const Prefix& address : endpoint.addresses) local.insert(address.ip);
    }
    for (const auto& [key, neigh] : seen) {
      if (!prune_ && !local.contains(neigh->ip)) continue;
      const Link* const link = observed_.find(neigh->link);
      if (link == nullptr || !carries_mark(*link)) continue;
      forget.push_back(overlay_op(DeleteNeigh{*neigh}));
    }
    // Before the FDB entries they point at.
    forget_.insert(forget_.begin(), forget.begin(), forget.end());
  }

  const DesiredOverlay& desired_;
  const NamespaceState& observed_;
  const bool prune_;
  Plan plan_;
  Plan flooding_;
  Plan raise_;
  Plan forget_;
  std::set<std::string> emptied_;
  std::set<std::string> strange_;
};

}  // namespace

Plan plan_remove_clear(const NamespaceState& overlay) {
  Plan plan;
  for (const Link& link : overlay.links) {
    if (link.kind != LinkKind::kVxlan) continue;
    plan.push_back({Place::kOverlay, DeleteLink{link.name, link.index}});
  }
  return plan;
}

Plan plan_overlay(const DesiredOverlay& desired, const NamespaceState& observed, Prune prune) {
  return OverlayPlanner(desired, observed, prune).run();
}

}  // namespace shoal::vxlan
