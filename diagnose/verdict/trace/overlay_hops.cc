#include "diagnose/verdict/trace/overlay_hops.h"

#include <algorithm>

namespace shoal::diagnose {
namespace {

// Returns why the port cannot carry frames, or an empty string.
std::string port_fault(const vxlan::NamespaceState& state, const std::string& name) {
  const vxlan::Link* port = state.find(name);
  if (port == nullptr) return "the interface " + name + " does not exist";
  // A veth port lacks carrier while its workload keeps the other end down. A later hop says so.
  const bool usable = port->kind == vxlan::LinkKind::kVeth || port->running;
  if (!port->up || !usable) return "the interface " + name + " is down";
  if (!port->port) return "the interface " + name + " is not a port of any bridge";
  const vxlan::Link* bridge = state.find(port->port->bridge);
  if (bridge == nullptr || !bridge->up) return "the bridge " + port->port->bridge + " is down";
  return {};
}

// `own_table` selects the VXLAN device's table instead of the bridge's.
const vxlan::Fdb* fdb_entry(const vxlan::NamespaceState& state, const Mac& mac, bool own_table) {
  const auto found = std::ranges::find_if(state.fdb, [&](const vxlan::Fdb& entry) {
    return entry.mac == mac && entry.vtep.has_value() == own_table;
  });
  return found == state.fdb.end() ? nullptr : &*found;
}

class OverlayWalk {
 public:
  OverlayWalk(const TraceSubject& subject, const TracedEndpoint& from,
              const vxlan::NamespaceState& overlay, const Ip& address)
      : subject_(subject),
        from_(from),
        overlay_(overlay),
        address_(address),
        owner_(subject.owner_of(from.network, address)) {}

  OverlayHops run() {
    if (owner_ != nullptr && !owner_->vtep) {
      follow_local(*owner_);
    } else if (const std::optional<Mac> mac = find_neighbor()) {
      out_.mac = mac;
      from_.encryption == "tunnel" ? follow_tunnel(*mac) : follow_vxlan(*mac);
    }
    return std::move(out_);
  }

 private:
  void fail(const char* hop, const std::string& what, std::string evidence) {
    out_.hops.push_back(subject_.damaged(hop,
                                         "network " + quote_input(from_.network_name) + " on " +
                                             subject_.hostname + " " + what + " " + address_.str(),
                                         std::move(evidence)));
  }

  bool leave_by(const std::string& port, const Mac& mac, bool needs_entry) {
    out_.port = port;
    std::string fault = port_fault(overlay_, port);
    const vxlan::Fdb* entry = fdb_entry(overlay_, mac, false);
    if (fault.empty() && (entry != nullptr ? entry->link != port : needs_entry)) {
      fault = entry == nullptr
                  ? "the bridge has no FDB entry for " + mac.str()
                  : "the bridge sends " + mac.str() + " to " + entry->link + " instead of " + port;
    }
    if (!fault.empty()) fail("fdb", "cannot forward frames to", fault);
    return fault.empty();
  }

  // Endpoints of one host answer each other's ARP and ND themselves.
  void follow_local(const AddressOwner& owner) {
    out_.mac = owner.mac;
    if (!leave_by(vxlan::port_name(owner.id), owner.mac, true)) return;
    out_.hops.push_back(diagnose::passed_hop(
        "fdb", owner.mac.str() + " is on this host, at the bridge port " + out_.port));
  }

  std::optional<Mac> find_neighbor() {
    // The ingress network has no neighbor entries in its namespace.
    if (from_.ingress && owner_ != nullptr) return owner_->mac;
    const auto entry = std::ranges::find(overlay_.neighs, address_, &vxlan::Neigh::ip);
    if (entry == overlay_.neighs.end() && owner_ == nullptr) {
      out_.hops.push_back(diagnose::failed_hop(
          "neighbor",
          diagnose::make_finding(
              Code::kUnknownAddress,
              {subject_.hostname + " knows no endpoint with the address " + address_.str() +
                   " on network " + quote_input(from_.network_name),
               "check the address with `shoal network inspect`; if an endpoint has it, gossip has "
               "not delivered it, so run `shoal doctor`; if a workload adds the address by itself, "
               "reserve it with --aux-address",
               {"the overlay's namespace has no neighbor entry for " + address_.str(),
                "no node has announced the address to " + subject_.hostname},
               {subject_.hostname}})));
    } else if (entry == overlay_.neighs.end()) {
      fail("neighbor", "has no neighbor entry for",
           "gossip announced " + quote_input(owner_->name) + " with the MAC " + owner_->mac.str());
    } else if (owner_ != nullptr && owner_->mac != entry->mac) {
      fail("neighbor", "has a wrong neighbor entry for",
           "the entry has " + entry->mac.str() + ", but " + quote_input(owner_->name) + " has " +
               owner_->mac.str());
    } else {
      out_.hops.push_back(
          diagnose::passed_hop("neighbor", address_.str() + " is at " + entry->mac.str()));
      return entry->mac;
    }
    return std::nullopt;
  }

  std::string node_text(const Ip& vtep) const {
    return subject_.nodes.contains(vtep) ? subject_.node_at(vtep) + " (" + vtep.str() + ")"
                                         : vtep.str();
  }

  // The tunnel's own table is in shoald, which fills it from the same records as `owner_`.
  void follow_tunnel(const Mac& mac) {
    if (!leave_by(std::string(vxlan::kTunnelName), mac, true)) return;
    if (owner_ != nullptr) out_.vtep = owner_->vtep;
    out_.hops.push_back(diagnose::passed_hop(
        "fdb",
        mac.str() + " goes into the tunnel" + (out_.vtep ? " to " + node_text(*out_.vtep) : "")));
  }

  // The bridge floods unknown MACs to the VXLAN device, so it needs no entry of its own.
  void follow_vxlan(const Mac& mac) {
    const std::string device = vxlan::vxlan_device(overlay_, from_.encryption == "esp");
    if (!leave_by(device, mac, false)) return;
    const vxlan::Fdb* entry = fdb_entry(overlay_, mac, true);
    if (entry == nullptr || !entry->vtep) {
      return fail("fdb", "has no FDB entry for", "the VXLAN device has no entry for " + mac.str());
    }
    if (owner_ != nullptr && owner_->vtep && owner_->vtep != entry->vtep) {
      return fail("fdb", "has a wrong FDB entry for",
                  "the entry sends " + mac.str() + " to " + node_text(*entry->vtep) +
                      " instead of " + node_text(*owner_->vtep));
    }
    out_.vtep = entry->vtep;
    out_.vxlan = overlay_.find(device)->vxlan;
    const uint32_t vni = out_.vxlan ? out_.vxlan->vni.value : 0;
    out_.hops.push_back(diagnose::passed_hop(
        "fdb",
        mac.str() + " goes to " + node_text(*entry->vtep) + " with VNI " + std::to_string(vni)));
  }

  const TraceSubject& subject_;
  const TracedEndpoint& from_;
  const vxlan::NamespaceState& overlay_;
  const Ip address_;
  const AddressOwner* const owner_;
  OverlayHops out_;
};

}  // namespace

diagnose::Hop judge_bridge_port(const TraceSubject& subject, const TracedEndpoint& endpoint,
                                const vxlan::NamespaceState& links) {
  const std::string port = vxlan::port_name(endpoint.id);
  std::string fault = port_fault(links, port);
  // An overlay's bridge learns nothing, so it delivers only to the MACs in its table.
  if (fault.empty() && endpoint.driver == "overlay") {
    const vxlan::Fdb* entry = fdb_entry(links, endpoint.mac, false);
    if (entry == nullptr || entry->link != port) {
      fault = "the bridge has no FDB entry that sends " + endpoint.mac.str() + " to " + port;
    }
  }
  const std::string bridge = "the bridge of network " + quote_input(endpoint.network_name);
  if (fault.empty()) return diagnose::passed_hop("bridge", port + " is up on " + bridge);
  return subject.damaged(
      "bridge", subject.quoted() + " is cut off from " + bridge + " on " + subject.hostname, fault);
}

OverlayHops follow_overlay(const TraceSubject& subject, const TracedEndpoint& from,
                           const vxlan::NamespaceState& overlay, const Ip& address) {
  return OverlayWalk(subject, from, overlay, address).run();
}

}  // namespace shoal::diagnose
