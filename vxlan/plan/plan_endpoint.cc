#include <algorithm>

#include "vxlan/plan/endpoint_mtu.h"
#include "vxlan/plan/interface_setup.h"
#include "vxlan/plan/link_change.h"
#include "vxlan/plan/plan.h"
#include "vxlan/plan/plan_handover.h"

namespace shoal::vxlan {
namespace {

// A workload may want IPv6 of its interface where Shoal has no use for it, or hear its routers.
Inet6Config inside_inet6(const DesiredEndpoint& desired, bool has_v6) {
  Inet6Config out{!has_v6, false};
  for (const LinkSysctl& sysctl : desired.sysctls) {
    if (sysctl.family != "ipv6" || sysctl.table != "conf") continue;
    const bool on = sysctl.value.find_first_not_of('0') != std::string::npos;
    if (sysctl.name == "disable_ipv6") out.disabled = on;
    if (sysctl.name == "accept_ra") out.accept_ra = on;
  }
  return out;
}

// Indices alone may match by chance, because each namespace has its own.
bool is_end_of(const Link& port, const Link& link, const Mac& mac) {
  return link.kind == LinkKind::kVeth && port.peer_index == link.index &&
         link.peer_index == port.index && link.mac == mac;
}

class EndpointPlanner {
 public:
  EndpointPlanner(const DesiredEndpoint& desired, const ObservedEndpoint& observed,
                  uint32_t applied_mtu, Provided& provided)
      : desired_(desired),
        observed_(observed),
        applied_mtu_(applied_mtu),
        provided_(provided),
        set_up_(provided.done.contains({Provision::Kind::kInterface, desired.id})) {
    port_.name = port_name(desired.id);
    port_.kind = LinkKind::kVeth;
    port_.alias = endpoint_alias(desired.id);
    port_.mtu = desired.mtu;
    port_.port = desired.port;
    port_.inet6 = desired.port_inet6;
    inside_.kind = desired.kind;
    inside_.parent = desired.parent;
    inside_.alias = port_.alias;
    inside_.mac = desired.mac;
    inside_.mtu = desired.mtu;
    inside_.gso_max_size = desired.gso_max_size;
    const bool has_v6 = std::any_of(desired.addresses.begin(), desired.addresses.end(),
                                    [](const Prefix& address) { return address.ip.is_v6(); });
    // Without an IPv6 address the link has no use for IPv6, and makes no noise. Routers are never
    // listened to: any endpoint of the network could pose as one.
    inside_.inet6 = inside_inet6(desired, has_v6);
    mute_ = has_v6 && inside_.inet6->disabled;
  }

  Result<Plan> run() {
    if (mute_) {
      return invalid_argument(
          "the endpoint has an IPv6 address, but the sysctl disable_ipv6 disables IPv6 on its "
          "interface: remove the address or the sysctl");
    }
    if (!desired_.lent.empty()) {
      SHOAL_TRY(pick_lent());
    } else if (desired_.parent) {
      SHOAL_TRY(pick_child());
    } else {
      pick_pair();
    }
    if (!made_ && old_inside_->name == making_name(desired_.id) && old_inside_->alias.empty()) {
      forget_earlier_interface();
    }
    inside_.name = SHOAL_TRY(choose_name());
    if (made_) {
      make();
    } else {
      SetLink change = keep_inside();
      if (old_inside_->name != inside_.name) change.rename = inside_.name;
      if (old_inside_->name == making_name(desired_.id)) put_settings(change);
      if (!change.empty()) add(Place::kEndpoint, std::move(change));
    }
    configure_inside();
    if (has_port(desired_)) open_port();
    return std::move(plan_);
  }

  Plan run_handed_over(bool in_container) {
    handed_over_ = true;
    inside_.alias = handover_alias(desired_.id);
    old_port_ = observed_.overlay.find(port_.name);
    made_ = old_port_ == nullptr;
    if (made_) {
      inside_.name = handover_name(desired_.id);
      add(Place::kOverlay, CreateVethPair{port_, inside_});
      add(Place::kEndpoint, SetLink{.name = inside_.name, .alias = inside_.alias});
    } else {
      old_inside_ = find_handed_over(desired_, *old_port_, observed_.inside);
      keep_handed_over(in_container);
    }
    open_port();
    return std::move(plan_);
  }

 private:
  template <typename Action>
  void add(Place place, Action action) {
    plan_.push_back({place, std::move(action)});
  }

  bool is_own(const Link& link) const {
    return link.kind == inside_.kind &&
           (link.alias == inside_.alias || link.name == making_name(desired_.id));
  }

  // Shoal has yet to finish this interface, so the record can only describe an earlier one.
  void forget_earlier_interface() {
    set_up_ = false;
    std::erase_if(provided_.done, [this](const Provision& each) {
      return each.endpoint == desired_.id && each.kind != Provision::Kind::kEndpoint;
    });
  }

  bool is_peer(const Link& link) const {
    return old_port_ != nullptr && old_port_->kind == LinkKind::kVeth &&
           link.kind == LinkKind::kVeth && old_port_->peer_index == link.index &&
           link.peer_index == old_port_->index;
  }

  bool is_misnamed(const Link& link) const {
    return !set_up_ && !desired_.ifname.empty() && link.name != desired_.ifname && link.up;
  }

  // As pick_pair(). The kernel removes a link with its parent: one that is there may be upon
  // another only when somebody made it so.
  Status pick_child() {
    const Link* const parent = observed_.overlay.find(desired_.parent->name);
    if (parent == nullptr) {
      return unavailable("parent interface " + desired_.parent->name +
                         " does not exist on this host");
    }
    for (const Link& link : observed_.inside.links) {
      if (!is_own(link)) continue;
      const ParentConfig config = link.parent.value_or(ParentConfig());
      const bool fits = link.peer_index == parent->index && config.mode == desired_.parent->mode &&
                        config.flags == desired_.parent->flags;
      if (fits && !is_misnamed(link) && old_inside_ == nullptr) {
        old_inside_ = &link;
      } else {
        removed_.push_back(link.name);
        add(Place::kEndpoint, DeleteLink{link.name, link.index});
      }
    }
    made_ = old_inside_ == nullptr;
    return ok_status();
  }

  // The old pair is kept when both ends are there and are each other's; anything else of ours is
  // removed and the pair made anew. An interface that is up cannot be renamed on every kernel, so
  // one with the wrong name is made anew too.
  void pick_pair() {
    old_port_ = observed_.overlay.find(port_.name);
    for (const Link& link : observed_.inside.links) {
      // A workload may have replaced the alias.
      const bool other_end = old_port_ != nullptr && is_end_of(*old_port_, link, desired_.mac);
      if (!is_own(link) && !other_end) continue;
      if (is_peer(link) && !is_misnamed(link)) {
        old_inside_ = &link;
      } else {
        removed_.push_back(link.name);
        add(Place::kEndpoint, DeleteLink{link.name, link.index});
      }
    }
    if (old_inside_ != nullptr) return;
    // The port takes its other end along, also one that lost its mark.
    for (const Link& link : observed_.inside.links) {
      if (is_peer(link)) removed_.push_back(link.name);
    }
    if (old_port_ != nullptr) add(Place::kOverlay, DeleteLink{old_port_->name, old_port_->index});
    old_port_ = nullptr;
    made_ = true;
  }

  // It was moved here with our alias.
  Status pick_lent() {
    old_inside_ = observed_.inside.find_alias(inside_.alias);
    if (old_inside_ != nullptr) return ok_status();
    return unavailable("interface " + desired_.lent +
                       ", which the network plugin created for the endpoint, no longer exists");
  }

  const Link* foreign(const std::string& name) const {
    const Link* const link = observed_.inside.find(name);
    const bool removed = std::find(removed_.begin(), removed_.end(), name) != removed_.end();
    return link == old_inside_ || removed ? nullptr : link;
  }

  Result<std::string> choose_name() const {
    if (set_up_ && !made_) return old_inside_->name;
    if (!desired_.ifname.empty()) {
      if (foreign(desired_.ifname) != nullptr) {
        return already_exists("interface " + desired_.ifname +
                              " already exists in that namespace: choose another with --ifname");
      }
      return desired_.ifname;
    }
    if (old_inside_ != nullptr && old_inside_->name != making_name(desired_.id)) {
      return old_inside_->name;
    }
    for (size_t number = 0;; ++number) {
      const std::string name = desired_.ifname_prefix + std::to_string(number);
      if (foreign(name) == nullptr) return name;
    }
  }

  void make() {
    Link newborn = inside_;
    newborn.name = making_name(desired_.id);
    if (desired_.parent) {
      add(Place::kEndpoint, CreateChild{newborn});
    } else {
      add(Place::kOverlay, CreateVethPair{port_, newborn});
    }
    SetLink change{.name = newborn.name, .rename = inside_.name, .alias = inside_.alias};
    change.inet6 = inside_.inet6;
    put_settings(change);
    add(Place::kEndpoint, std::move(change));
  }

  // Before `change` gives the interface its name: one that has that has its settings too, whenever
  // we die.
  void put_settings(SetLink& change) {
    if (desired_.sysctls.empty()) return;
    SetLink first{.name = change.name, .index = change.index};
    first.inet6 = inside_.inet6;
    first.sysctls = desired_.sysctls;
    // `inet6` has this one, and also suits an interface whose MTU leaves it without IPv6 sysctls.
    std::erase_if(first.sysctls, [this](const LinkSysctl& each) {
      return each.family == "ipv6" && each.table == "conf" && each.name == "disable_ipv6" &&
             inside_inet6(desired_, true).disabled;
    });
    add(Place::kEndpoint, std::move(first));
    change.inet6.reset();
  }

  uint32_t previous_mtu() const {
    if (applied_mtu_ != 0) return applied_mtu_;
    return old_port_ == nullptr ? desired_.mtu : old_port_->mtu;
  }

  // VPN clients write net.ipv6.conf.all.disable_ipv6, which reaches the loopback too. An older
  // dockerd writes it as well, but enables IPv6 on the interface before it sets that up.
  bool workload_disabled_ipv6() const {
    const auto is_off = [](const Link* link) {
      return link != nullptr && link->inet6 && link->inet6->disabled;
    };
    return old_inside_->up && is_off(old_inside_) && is_off(observed_.inside.find(kLoopbackName));
  }

  // Returns the change to an interface that exists. The change leaves the workload's settings
  // alone.
  SetLink keep_inside() {
    const Link& old = *old_inside_;
    MtuChoice mtu =
        choose_mtu(desired_, previous_mtu(), old.mtu, old_port_ == nullptr ? "" : old_port_->alias);
    inside_.mtu = mtu.inside;
    port_.alias = std::move(mtu.port_alias);
    if (old_port_ != nullptr && old_port_->mtu > port_.mtu) {
      add(Place::kOverlay, SetLink{.name = port_.name,
                                   .index = old_port_->index,
                                   .alias = port_.alias,
                                   .mtu = port_.mtu});
      port_lowered_ = true;
    }
    const uint32_t resulting = inside_.mtu != 0 ? inside_.mtu : old.mtu;
    if (resulting < kMinLinkMtuV6 || workload_disabled_ipv6()) {
      std::erase_if(addresses_, [](const Prefix& address) { return address.ip.is_v6(); });
    }
    SetLink change = link_change(inside_, old);
    // On an overlay, the MAC is the endpoint's identity, and the MTU is what the paths carry.
    if (set_up_ && (!has_port(desired_) || desired_.port.learning)) {
      change.mac.reset();
      if (previous_mtu() == desired_.mtu) change.mtu.reset();
    }
    const bool smaller_gso = old.gso_max_size != 0 && old.gso_max_size < inside_.gso_max_size;
    if (smaller_gso && !change.mtu) change.gso_max_size.reset();
    // Once the interface is up, its IPv6 sysctls are the workload's, unless a new lease needs IPv6.
    const bool lease_blocked = old.inet6 && old.inet6->disabled && lacks_ipv6_lease();
    if ((old.up || set_up_) && old.inet6 && !lease_blocked) change.inet6.reset();
    return change;
  }

  void keep_handed_over(bool in_container) {
    if (old_inside_ == nullptr) {
      // The runtime is moving the interface. The port keeps the MTU that the interface has.
      port_.mtu = previous_mtu();
      if (old_port_->alias.starts_with(port_.alias)) port_.alias = old_port_->alias;
      return;
    }
    inside_.name = old_inside_->name;
    SetLink change = keep_inside();
    const bool configured = in_container && old_inside_->up;
    if (!configured) {
      change.mac.reset();
      change.inet6.reset();
    }
    if (!change.empty()) add(Place::kEndpoint, std::move(change));
    if (!configured) return;
    configure_inside();
    if (has_withdrawn_ipv6()) {
      add(Place::kEndpoint,
          SetLink{.name = inside_.name, .index = old_inside_->index, .inet6 = inside_.inet6});
    }
  }

  // dockerd 28 adds the IPv6 address before Shoal can learn that the container has disabled IPv6.
  bool has_withdrawn_ipv6() const {
    return inside_.inet6->disabled &&
           std::ranges::any_of(observed_.inside.addresses, [this](const Address& address) {
             const Ip& ip = address.prefix.ip;
             const auto holds = [&ip](const Prefix& subnet) { return subnet.contains(ip); };
             return address.link == inside_.name && ip.is_v6() &&
                    std::ranges::any_of(desired_.subnets, holds);
           });
  }

  // Plans the addresses, the link state and the routes.
  void configure_inside() {
    const InterfaceSetup setup{desired_,     observed_.inside, made_ ? nullptr : old_inside_,
                               inside_.name, addresses_,       has_ipv6(),
                               handed_over_};
    plan_setup(setup, provided_, plan_);
  }

  bool has_ipv6() const {
    return addresses_ == desired_.addresses && !inside_inet6(desired_, true).disabled;
  }

  bool lacks_ipv6_lease() const {
    return std::ranges::any_of(addresses_, [&](const Prefix& address) {
      return address.ip.is_v6() &&
             !provided_.done.contains({Provision::Kind::kAddress, desired_.id, address});
    });
  }

  // Last of all: from here on frames flow.
  void open_port() {
    if (made_) {
      SetLink change = whole_change(port_);
      // An overlay namespace's defaults are those of a port already.
      if (desired_.port_inet6 != Inet6Config{}) change.inet6 = desired_.port_inet6;
      add(Place::kOverlay, std::move(change));
    } else {
      SetLink change = link_change(port_, *old_port_);
      if (port_lowered_) {
        change.mtu.reset();
        change.alias.reset();
      }
      if (!change.empty()) add(Place::kOverlay, std::move(change));
    }
    if (!desired_.port.learning) put_entry();
    if (old_port_ == nullptr || !old_port_->up) {
      add(Place::kOverlay, SetLink{.name = port_.name, .up = true});
    }
  }

  void put_entry() {
    const Fdb entry{port_.name, desired_.mac, {}};
    const auto& fdb = observed_.overlay.fdb;
    const bool bridged = old_port_ != nullptr && old_port_->port == port_.port;
    if (!bridged || std::find(fdb.begin(), fdb.end(), entry) == fdb.end()) {
      add(Place::kOverlay, PutFdb{entry});
    }
  }

  const DesiredEndpoint& desired_;
  const ObservedEndpoint& observed_;
  const uint32_t applied_mtu_;
  Provided& provided_;
  bool set_up_;  // An interface that still exists belongs to the workload.
  std::vector<Prefix> addresses_ = desired_.addresses;  // those that the interface's MTU allows
  Link port_;
  Link inside_;
  const Link* old_port_ = nullptr;
  const Link* old_inside_ = nullptr;
  bool made_ = false;  // by this plan
  bool mute_ = false;  // an address is wanted, and nothing that could have it
  bool handed_over_ = false;
  bool port_lowered_ = false;  // by this plan
  std::vector<std::string> removed_;
  Plan plan_;
};

}  // namespace

Result<Plan> plan_endpoint(const DesiredEndpoint& desired, const ObservedEndpoint& observed,
                           uint32_t applied_mtu, Provided* provided) {
  Provided none;
  return EndpointPlanner(desired, observed, applied_mtu, provided != nullptr ? *provided : none)
      .run();
}

const Link* find_handed_over(const DesiredEndpoint& desired, const Link& port,
                             const NamespaceState& links) {
  if (const Link* const marked = links.find_alias(handover_alias(desired.id))) return marked;
  const auto found = std::find_if(links.links.begin(), links.links.end(), [&](const Link& link) {
    return is_end_of(port, link, desired.mac);
  });
  return found == links.links.end() ? nullptr : &*found;
}

Plan plan_handover(const DesiredEndpoint& desired, const ObservedEndpoint& observed,
                   bool in_container, uint32_t applied_mtu, Provided* provided) {
  Provided none;
  return EndpointPlanner(desired, observed, applied_mtu, provided != nullptr ? *provided : none)
      .run_handed_over(in_container);
}

Plan plan_remove_child(const EndpointId& endpoint, const std::vector<Link>& inside) {
  Plan plan;
  for (const Link& link : inside) {
    const bool own = link.alias == endpoint_alias(endpoint) || link.name == making_name(endpoint);
    if (child_kind(link.kind).empty() || !own) continue;
    plan.push_back({Place::kEndpoint, DeleteLink{link.name, link.index}});
  }
  return plan;
}

Plan plan_remove_endpoint(const EndpointId& endpoint, const NamespaceState& overlay) {
  const Link* const port = overlay.find(port_name(endpoint));
  if (port == nullptr) return {};
  return {{Place::kOverlay, DeleteLink{port->name, port->index}}};
}

}  // namespace shoal::vxlan
