#include "vxlan/plan/interface_setup.h"

#include <algorithm>

namespace shoal::vxlan {
namespace {

class SetupPlanner {
 public:
  SetupPlanner(const InterfaceSetup& setup, Provided& provided, Plan& plan)
      : setup_(setup), desired_(setup.desired), provided_(provided), plan_(plan) {}

  void run() {
    const std::vector<Route> wanted = desired_routes();
    is_new_ = !has(Kind::kEndpoint);
    if (is_new_) provided_.forget_absent(setup_.inside);
    const bool is_first = provided_.done.empty();
    std::erase_if(provided_.done, [&](const Provision& each) { return is_outdated(each, wanted); });
    set_up_ = has(Kind::kInterface);
    // A workload that adds the interface to a bridge moves the addresses and routes to that bridge.
    const bool bridged = setup_.link != nullptr && setup_.link->port.has_value();
    if (!bridged) plan_addresses();
    if (!set_up_ && !setup_.handed_over) raise(is_first);
    if (!bridged) plan_routes(wanted);
    provide(Kind::kEndpoint);
    provide(Kind::kInterface);
    if (provided_.process.empty()) return;
    provided_.planned.insert({Kind::kProcess, EndpointId(provided_.process)});
  }

 private:
  using Kind = Provision::Kind;

  template <typename Action>
  void add(Action action) {
    plan_.push_back({Place::kEndpoint, std::move(action)});
  }
  bool has(Kind kind, const Prefix& prefix = {}) const {
    return provided_.done.contains({kind, desired_.id, prefix});
  }
  void provide(Kind kind, const Prefix& prefix = {}) {
    provided_.planned.insert({kind, desired_.id, prefix});
  }

  bool is_outdated(const Provision& each, const std::vector<Route>& wanted) const {
    const bool routed = std::ranges::count(wanted, each.prefix, &Route::destination) > 0;
    // A new endpoint brings the routes of its own network, but no default route that was removed.
    // For a container, it may be a reconnection that nobody has asked for, so it brings neither.
    if (each.kind == Kind::kRemoved) {
      return is_new_ && routed && each.prefix.length != 0 && provided_.process.empty();
    }
    if (each.endpoint != desired_.id || each.kind == Kind::kEndpoint) return false;
    if (setup_.link == nullptr) return true;
    if (each.kind == Kind::kAddress)
      return std::ranges::count(desired_.addresses, each.prefix) == 0;
    return each.kind == Kind::kRoute && !routed;
  }

  void plan_addresses() {
    for (const Prefix& leased : setup_.addresses) {
      if (has(Kind::kAddress, leased)) continue;
      bool there = false;
      for (const Address& address : setup_.inside.addresses) {
        if (!is_on_link(address.link) || address.prefix.ip != leased.ip) continue;
        if (address.prefix == leased) {
          there = true;
        } else if (leased.ip.is_v6()) {
          // A link holds an IPv6 address only once, and its prefix length cannot be changed.
          add(DeleteAddress{{setup_.name, address.prefix}});
        }
      }
      if (!there) add(PutAddress{{setup_.name, leased}});
      provide(Kind::kAddress, leased);
    }
  }

  void raise(bool with_loopback) {
    const auto& links = setup_.inside.links;
    const auto loopback = std::ranges::find(links, LinkKind::kLoopback, &Link::kind);
    if (with_loopback && loopback != links.end() && !loopback->up) {
      add(SetLink{.name = loopback->name, .index = loopback->index, .up = true});
    }
    if (setup_.link == nullptr || !setup_.link->up) add(SetLink{.name = setup_.name, .up = true});
  }

  std::vector<Route> desired_routes() const {
    std::vector<Route> routes;
    for (const Prefix& subnet : desired_.subnets) {
      const bool connected = std::ranges::any_of(
          desired_.addresses, [&](const Prefix& own) { return own.network().contains(subnet); });
      const Prefix* const source = first_lease(subnet.ip.family());
      if (connected || source == nullptr) continue;
      routes.push_back({setup_.name, subnet.network(), source->ip});
    }
    for (const Way& way : desired_.ways) {
      routes.push_back(
          {.link = setup_.name, .destination = way.destination, .gateway = way.gateway});
    }
    for (const Ip& gateway : desired_.gateways) {
      const Prefix all{gateway.is_v4() ? Ip() : Ip::v6({}), 0};
      Route route{.link = setup_.name, .destination = all};
      if (!gateway.is_unspecified()) route.gateway = gateway;
      routes.push_back(std::move(route));
    }
    return routes;
  }

  const Prefix* first_lease(Family family) const {
    const auto found = std::ranges::find(desired_.addresses, family,
                                         [](const Prefix& own) { return own.ip.family(); });
    return found == desired_.addresses.end() ? nullptr : &*found;
  }

  bool is_on_link(const std::string& name) const {
    return setup_.link != nullptr && name == setup_.link->name;
  }

  // A route of the workload to the same destination replaces ours, on any of its interfaces.
  bool is_replaced(const Route& route) const {
    return setup_.link != nullptr &&
           std::ranges::any_of(setup_.inside.routes, [&](const Route& other) {
             return !other.ours && other.destination == route.destination;
           });
  }

  // The kernel refuses a new route if the workload has taken away what the route needs.
  bool is_possible(const Route& route) const {
    const Family family = route.destination.ip.family();
    if (family == Family::kV6 && !setup_.ipv6) return false;
    if (!set_up_) return true;
    if (!setup_.link->up) return false;
    const Prefix* const lease = first_lease(family);
    if (lease == nullptr || !has(Kind::kAddress, *lease)) return true;
    const auto leads_to_gateway = [&](const Route& other) {
      return is_on_link(other.link) && !other.gateway && other.destination.contains(*route.gateway);
    };
    return std::ranges::count(setup_.inside.addresses, *lease, &Address::prefix) > 0 &&
           (!route.gateway || std::ranges::any_of(setup_.inside.routes, leads_to_gateway));
  }

  void plan_routes(const std::vector<Route>& wanted) {
    std::set<Prefix> present;
    for (Route route : setup_.inside.routes) {
      if (!is_on_link(route.link) || !route.ours) continue;
      route.link = setup_.name;
      const Prefix destination = route.destination;
      // The workload may have changed the source or the gateway.
      const bool fits = std::ranges::any_of(wanted, [&](const Route& other) {
        return other.destination == destination && (set_up_ || other.gateway == route.gateway);
      });
      // Otherwise this route would take over when the workload's own one goes.
      const bool replaced = provided_.edits.replaced.contains(destination) &&
                            provided_.done.contains({Kind::kRemoved, {}, destination});
      if (fits && !replaced) {
        present.insert(destination);
      } else {
        add(DeleteRoute{std::move(route)});
      }
    }
    for (const Route& route : wanted) {
      const Prefix& destination = route.destination;
      const Provision removed{Kind::kRemoved, {}, destination};
      if (has(Kind::kRoute, destination)) continue;
      if (present.contains(destination)) {
        provided_.done.erase(removed);
      } else if (is_replaced(route)) {
        if (is_new_) provided_.note_removed(destination);
        continue;
      } else if (provided_.done.contains(removed) || !is_possible(route)) {
        continue;
      } else {
        add(PutRoute{route, setup_.handed_over});
      }
      // This route takes the place of another endpoint's.
      std::erase_if(provided_.done, [&](const Provision& each) {
        return each.kind == Kind::kRoute && each.prefix == destination;
      });
      provide(Kind::kRoute, destination);
    }
  }

  const InterfaceSetup& setup_;
  const DesiredEndpoint& desired_;
  Provided& provided_;
  Plan& plan_;
  bool is_new_ = false;  // The record does not know the endpoint.
  bool set_up_ = false;  // An earlier plan has completed this interface.
};

}  // namespace

void plan_setup(const InterfaceSetup& setup, Provided& provided, Plan& plan) {
  SetupPlanner(setup, provided, plan).run();
}

}  // namespace shoal::vxlan
