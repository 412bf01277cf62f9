// LocalNetworks: the networks that every host has; see predefined.h.
//
// The default bridge is in the kernel while it has an endpoint, a container runs or a port is
// published on its address, and for ten more seconds, so that a series of short containers does not
// create and remove it each time. Other hosts have no interface, rule or forwarding for it. Its
// subnets are allocated at the start. While it has no endpoint, they are allocated again if the
// host uses them elsewhere or no pool has them. A changed configuration also takes effect only
// while it has no endpoint. If that fails, the bridge stays unchanged or absent, and the problem is
// reported. Other networks are not affected.
#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/check.h"
#include "worker/host/local/local_networks.h"
#include "worker/host/local/needed_addresses.h"
#include "worker/host/local/published.h"
#include "worker/host/local/templates.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "local";

bool has_endpoint(const EndpointRecords& attachments, const NetworkId& network) {
  return std::any_of(attachments.begin(), attachments.end(), [&](const auto& item) {
    const Attachment& attachment = item.second;
    return attachment.phase == Attachment::Phase::kAttached &&
           attachment.endpoint.network_id == network;
  });
}

// Whether a subnet that was drawn for it would not be drawn now. Who names a subnet knows why.
bool is_misplaced(const manager::Network& network, const std::vector<LocalPool>& pools,
                  const std::vector<Prefix>& avoid) {
  return std::ranges::any_of(network.subnets, [&](const manager::Subnet& subnet) {
    const auto names = [&](const auto& asked) { return asked.subnet == subnet.prefix; };
    const auto holds = [&](const LocalPool& pool) { return pool.base.contains(subnet.prefix); };
    const auto takes = [&](const Prefix& other) {
      return manager::route_takes_addresses(other) && other.overlaps(subnet.prefix);
    };
    return std::ranges::none_of(network.spec.subnets, names) &&
           (std::ranges::none_of(pools, holds) || std::ranges::any_of(avoid, takes));
  });
}

bool collides(const manager::Network& network, const std::vector<Prefix>& routes) {
  return std::ranges::any_of(routes, [&](const Prefix& route) {
    const auto overlaps = [&](const manager::Subnet& own) { return route.overlaps(own.prefix); };
    return manager::route_takes_addresses(route) && std::ranges::any_of(network.subnets, overlaps);
  });
}

}  // namespace

Status LocalNetworks::predefine(const LocalRecords& records, const EndpointRecords& attachments,
                                const std::vector<Prefix>& routes) {
  bool changed = false;
  for (const std::string_view name : kPredefined) {
    const auto stored =
        std::find_if(records.networks.begin(), records.networks.end(),
                     [name](const manager::Network& network) { return network.spec.name == name; });
    const bool known = stored != records.networks.end();
    const NetworkId id = known ? stored->id : draw_id<NetworkId>();
    if (known) {
      SHOAL_TRY(book_->restore(*stored));
    } else if (name != kDefaultBridge) {
      SHOAL_TRY(book_->predefine(predefined_spec(name), id, ports_.clock.wall(), routes));
      changed = true;
    }
    if (name == kDefaultBridge) default_bridge_ = id;
  }
  wanted_bridge_ = settings_.default_bridge;
  const manager::Network* const bridge = book_->network(default_bridge_);
  const bool used = bridge != nullptr && has_endpoint(attachments, default_bridge_);
  if (used && bridge->spec != wanted_bridge_) {
    bridge_problem_ =
        "the default bridge keeps its old configuration because it has endpoints: the new "
        "configuration applies after the last one is detached";
    log::warn(kLog, "{}", bridge_problem_);
  }
  const bool renewed = !used && renew_default_bridge(routes);
  if (settings_.bridge_exists && !renewed && bridge_problem_.empty()) linger();
  if (renewed || changed) {
    save_networks(lifetime_.guard([](const Status& saved) {
      if (!saved)
        log::error(kLog, "cannot persist the predefined networks error={}", saved.error().message);
    }));
  }
  return ok_status();
}

// A parked lease does not keep the bridge on a subnet that it must leave.
bool LocalNetworks::default_bridge_in_use() const {
  return on_default_bridge_ > 0 ||
         std::ranges::any_of(book_->endpoints_of(default_bridge_),
                             [this](const auto* each) { return !parked_.contains(each->id); });
}

// True when it is another now.
bool LocalNetworks::renew_default_bridge(std::vector<Prefix> avoid) {
  if (default_bridge_in_use()) return false;
  bridge_problem_.clear();
  avoid.insert(avoid.end(), settings_.gwbridge.subnets.begin(), settings_.gwbridge.subnets.end());
  std::ranges::copy(needed_addresses(ports_, *book_, policies_), std::back_inserter(avoid));
  std::optional<manager::Network> before;
  if (const manager::Network* const found = book_->network(default_bridge_)) {
    if (found->spec == wanted_bridge_ && !is_misplaced(*found, book_->pools(), avoid)) return false;
    before = *found;
    for (const manager::Endpoint* each : book_->endpoints_of(default_bridge_)) {
      book_->release(EndpointId(each->id));
    }
    const Status removed = book_->remove(default_bridge_);
    SHOAL_CHECK(removed.ok(), "nobody is on it");
  }
  if (!wanted_bridge_) return before.has_value();
  const WallTime created = before ? before->created_at : ports_.clock.wall();
  const auto made = book_->predefine(*wanted_bridge_, default_bridge_, created, avoid);
  if (made) return true;
  bridge_problem_ = std::string(before ? "the default bridge keeps its old configuration"
                                       : "there is no default bridge") +
                    " because the configuration cannot be applied (bip, default-address-pools): " +
                    made.error().message;
  log::warn(kLog, "{}", bridge_problem_);
  const Status restored = before ? book_->restore(*before) : ok_status();
  if (!restored)
    log::error(kLog, "cannot restore the default bridge error={}", restored.error().message);
  return false;
}

// Before an endpoint gets its lease.
void LocalNetworks::prepare_network(const NetworkId& network, std::function<void()> done) {
  if (network != default_bridge_ || on_default_bridge_ > 0) return done();
  if (bridge_problem_.empty()) return review_default_bridge(std::move(done));
  // Those who leave, as all do after a reboot, hold their leases till the kernel has had its pass.
  refresh_kernel([this, done = std::move(done)](const HostPass&) { review_default_bridge(done); });
}

void LocalNetworks::review_default_bridge(std::function<void()> done) {
  if (default_bridge_in_use()) return done();
  ports_.kernel.host_routes(lifetime_.guard([this, done = std::move(done)](
                                                const Result<std::vector<Prefix>>& routes) {
    std::vector<Prefix> avoid = ports_.cluster_subnets();
    if (routes) avoid.insert(avoid.end(), routes->begin(), routes->end());
    if (!renew_default_bridge(avoid)) return done();
    if (std::exchange(bridge_lingers_, false)) {
      note_networks();
      refresh_kernel([](const HostPass&) {});
    }
    save_networks(lifetime_.guard([done](const Status& saved) {
      if (!saved)
        log::error(kLog, "cannot persist the predefined networks error={}", saved.error().message);
      done();
    }));
  }));
}

// The caller refreshes the kernel. A bridge that waits for a new configuration does not linger.
void LocalNetworks::leave_default_bridge() {
  if (--on_default_bridge_ > 0) return;
  bridge_lingers_ = bridge_problem_.empty();
  bridge_lingers_ ? linger() : note_networks();
}

void LocalNetworks::keep_default_bridge(const std::function<void()>& done) {
  const Instant now = ports_.clock.now();
  if (stopping_ || !wanted_bridge_ || on_default_bridge_ > 0 || now < bridge_check_due_)
    return done();
  bridge_check_due_ = now + Gwbridge::kLinger / 3;
  ports_.kernel.host_routes(
      lifetime_.guard([this, done](const Result<std::vector<Prefix>>& routes) {
        std::vector<Prefix> others = ports_.cluster_subnets();
        if (routes) others.insert(others.end(), routes->begin(), routes->end());
        const manager::Network* const bridge = book_->network(default_bridge_);
        const bool usable = bridge != nullptr && bridge_problem_.empty();
        const bool keep =
            usable && !collides(*bridge, others) &&
            !is_misplaced(*bridge, book_->pools(), needed_addresses(ports_, *book_, policies_));
        const bool changed = std::exchange(bridge_lingers_, keep) != keep;
        if (keep) linger();
        // A subnet that the user has not named moves out of the way, and the next call keeps it.
        if (usable && !keep) review_default_bridge([] {});
        if (!changed) return done();
        note_networks();
        refresh_kernel([done](const HostPass&) { done(); });
      }));
}

void LocalNetworks::linger() {
  bridge_lingers_ = true;
  linger_timer_->wake_at(ports_.clock.now() + Gwbridge::kLinger, lifetime_.guard([this] {
    if (bridge_lingers_ && has_port_on_default_gateway()) return linger();
    if (!std::exchange(bridge_lingers_, false) || on_default_bridge_ > 0) return;
    note_networks();
    refresh_kernel([](const HostPass&) {});
  }));
}

bool LocalNetworks::is_default_gateway(const Ip& address) const {
  const manager::Network* const bridge = book_->network(default_bridge_);
  return bridge != nullptr &&
         std::ranges::count(bridge->subnets, address, &manager::Subnet::gateway) != 0;
}

bool LocalNetworks::has_port_on_default_gateway() const {
  for (const Scope scope : {Scope::kLocal, Scope::kOverlay}) {
    for (const auto& [id, each] : ports_.sandboxes.table().all(scope)) {
      for (const PortBinding& binding : bindings_of(each.record.endpoint)) {
        if (is_default_gateway(binding.host_ip)) return true;
      }
    }
  }
  return false;
}

void LocalNetworks::provide_default_gateway(const NetworkId& network,
                                            const std::vector<PortRequest>& requests,
                                            const std::function<void()>& done) {
  const auto needs_it = [this](const PortRequest& request) {
    return std::ranges::any_of(request.host_ips,
                               [this](const Ip& ip) { return is_default_gateway(ip); });
  };
  if (std::ranges::none_of(requests, needs_it)) return done();
  // The bridge may be on its way into the kernel for another endpoint.
  const auto await_kernel = [this, done] { refresh_kernel([done](const HostPass&) { done(); }); };
  if (network == default_bridge_) {
    linger();
    note_networks();
    return await_kernel();
  }
  bridge_check_due_ = ports_.clock.now();
  keep_default_bridge(await_kernel);
}

void LocalNetworks::check_namespace(const AttachRequest& request, const std::string& ifname,
                                    Done<NamespaceRef> done) {
  const Result<const manager::Network*> network = book_->find_network(request.network);
  if (!network || book_->driver((*network)->id).gives_addresses()) {
    return ports_.kernel.check_namespace(request.space, ifname, std::move(done));
  }
  if (const Status possible = check_attachable((*network)->spec); !possible) {
    return done(possible.error());
  }
  const std::string& name = (*network)->spec.name;
  if (!request.ifname.empty()) {
    return done(invalid_argument("an endpoint of network \"" + name +
                                 "\" gets no interface: remove --ifname"));
  }
  if (name == kHostNetwork) {
    return ports_.kernel.check_host_namespace(request.space, std::move(done));
  }
  ports_.kernel.check_namespace(request.space, "", std::move(done));
}

// Whether the kernel should hold anything of it.
bool LocalNetworks::is_made(const manager::Network& network) const {
  if (network.id == default_bridge_) return on_default_bridge_ > 0 || bridge_lingers_;
  // What plugins make is theirs.
  return !is_plugin(network.spec.driver) && book_->driver(network.id).gives_addresses();
}

}  // namespace shoal::worker
