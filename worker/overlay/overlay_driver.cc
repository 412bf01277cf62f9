// This file holds Worker's side of NetworkDriver, and applies the managers' assignments to the
// endpoints of this host. See worker.h.
#include <algorithm>

#include "base/runtime/log.h"
#include "model/container/ipv6_option.h"
#include "model/rules/rules.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/publish/publish.h"
#include "worker/overlay/worker.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {
namespace {

// A Linux bridge has 1,023 ports, and one of them leads to the other hosts.
constexpr size_t kMaxLocalEndpoints = 1022;

// Most updates of a service change only its tasks.
bool changes_service_names(const Catalogue& before, const Assignments& update) {
  const auto is_renamed = [&before](const ServiceView& service) {
    const auto known = before.services().find(service.id);
    return known == before.services().end() || known->second->name != service.name ||
           known->second->networks != service.networks;
  };
  return !update.removed_services.empty() || std::ranges::any_of(update.services, is_renamed);
}

// The endpoints of this node reach the data plane by their attach, and not by an assignment.
bool changes_shared_objects(const Assignments& update) {
  return update.complete || !update.networks.empty() || !update.removed_networks.empty() ||
         !update.nodes.empty() || !update.removed_nodes.empty() || !update.services.empty() ||
         !update.removed_services.empty();
}

bool changes_task_endpoints(const Catalogue& before, const Assignments& update) {
  const auto has_task = [](const manager::Endpoint& endpoint) { return !endpoint.task_id.empty(); };
  const auto had_task = [&](const EndpointId& id) {
    const auto known = before.endpoints().find(id);
    return known != before.endpoints().end() && has_task(known->second);
  };
  return std::ranges::any_of(update.endpoints, has_task) ||
         std::ranges::any_of(update.removed_endpoints, had_task);
}

}  // namespace

Result<NetworkId> Worker::resolve(const std::string& network) const {
  const Result<manager::Network> known = catalogue_.find_network(network);
  if (known) return known->id;
  if (known.error().code != ErrorClass::kNotFound) return known.error();
  // An endpoint can be detached even if its network is missing from the assignment cache.
  for (const auto& [id, local] : locals()) {
    const NetworkId& own = local.record.endpoint.network_id;
    if (local.attached() && (local.record.network_name == network || own.view() == network)) {
      return own;
    }
  }
  return known.error();
}

const manager::Network* Worker::network(const NetworkId& id) const {
  const auto known = catalogue_.networks().find(id);
  return known == catalogue_.networks().end() ? nullptr : known->second.get();
}

NameLimits Worker::name_limits(const NetworkId& id) const {
  NameLimits limits{.network = network_name(id)};
  for (const auto& [service_id, service] : catalogue_.services()) {
    for (const ServiceView::Network& on : service->networks) {
      if (on.id != id) continue;
      limits.services.insert(manager::folded(service->name));
      for (const std::string& alias : on.aliases) limits.services.insert(manager::folded(alias));
    }
  }
  return limits;
}

void Worker::check_namespace(const AttachRequest& request, const std::string& ifname,
                             Done<NamespaceRef> done) {
  // Only the ingress endpoint may be in the host's own namespace. A handed-over endpoint gets its
  // namespace later.
  if (request.gate || request.handed_over) return done(NamespaceRef());
  ports_.kernel.check_namespace(request.space, ifname, std::move(done));
}

Result<NetworkId> Worker::validate(AttachRequest& request) const {
  SHOAL_TRY(take_ifname(request.spec.driver_options, request.ifname));
  // The managers may know a network that has not reached the assignment cache yet.
  const Result<manager::Network> known = catalogue_.find_network(request.network);
  if (!known) return NetworkId();
  SHOAL_TRY(manager::check_has_family(request.spec.driver_options, known->spec));
  const PublishGround ground{known->spec.name, known->spec.internal, Ip(), true, true};
  SHOAL_TRY(plan_ports(request.spec.ports, ground));
  return known->id;
}

void Worker::allocate(AllocateRequest request, Done<manager::Endpoint> done) {
  const std::optional<Mac> mac = request.spec.mac;
  leases_.acquire(
      std::move(request), [this, mac, done = std::move(done)](const Result<Lease>& lease) {
        if (!lease) return done(lease.error());
        if (mac && lease->endpoint.mac != *mac) {
          // This class of error makes the caller release the lease.
          return done(unavailable(
              "the leader is too old to assign a requested MAC address: upgrade all managers"));
        }
        std::vector<Ip> ips;
        for (const Prefix& address : lease->endpoint.addresses) ips.push_back(address.ip);
        peers_.drop_taken(lease->network.id, lease->endpoint.id.str(), ips, lease->endpoint.mac);
        if (network(lease->network.id) == nullptr) {
          Assignments update;
          update.networks.push_back(lease->network);
          catalogue_.apply(update);
          desired_networks_stale_ = true;
          uncached_networks_.insert(lease->network.id);
        }
        done(lease->endpoint);
      });
}

// The endpoint counts as plumbed as soon as this returns, so concurrent attaches cannot overshoot.
void Worker::join(const Attachment& record, const Done<void>& done) {
  if (record.is_gate()) return done(ok_status());
  const NetworkId& id = record.endpoint.network_id;
  const auto& endpoints = ports_.sandboxes.table().on_network(id);
  const auto is_plumbed = [](const auto& item) { return item.second->plumbed; };
  if (endpoints.size() > kMaxLocalEndpoints &&
      static_cast<size_t>(std::ranges::count_if(endpoints, is_plumbed)) >= kMaxLocalEndpoints) {
    return done(resource_exhausted("this host has reached its limit of " +
                                   std::to_string(kMaxLocalEndpoints) + " endpoints on network " +
                                   record.network_name +
                                   ": detach one, or use another host or network"));
  }
  const manager::Network* const overlay = network(id);
  const bool needs_gateway = overlay != nullptr && !overlay->spec.internal && !record.handed_over;
  done(needs_gateway ? ports_.ways_out.check_room(record.space) : ok_status());
}

void Worker::update(const NamespaceRef& space) {
  std::map<NetworkId, std::string> named;
  std::vector<Prefix> subnets;
  std::optional<int32_t> priority;  // the highest among the networks that are not internal
  bool known = true;
  for (const SandboxEndpoint* local :
       ports_.sandboxes.table().in_namespace(space_key(space), Scope::kOverlay)) {
    const manager::Endpoint& endpoint = local->record.endpoint;
    named.emplace(endpoint.network_id, network_name(endpoint.network_id));
    const manager::Network* const overlay = network(endpoint.network_id);
    known = known && overlay != nullptr;
    if (overlay == nullptr) continue;
    // The runtime of a handed-over endpoint provides the default route.
    if (!overlay->spec.internal && !local->record.handed_over) {
      priority = std::max(priority.value_or(INT32_MIN), endpoint.spec.gateway_priority);
    }
    for (const manager::Subnet& subnet : overlay->subnets) subnets.push_back(subnet.prefix);
  }
  // If the cache lost a network, the default route stays until the managers send the network.
  if (priority || known) {
    ports_.ways_out.lead(space, priority.has_value(), subnets, priority.value_or(0));
  }
  ways_known_ = ways_known_ && known;
  services_.lead(space, std::move(named));
}

void Worker::plumb(const Attachment& record, Done<PlumbedInterface> done) {
  // Peers begin to arrive while the kernel is made ready.
  if (gossip_) gossip_->join_network(record.endpoint.network_id);
  refresh_kernel([this, record, done = std::move(done)](const PassResult& pass) {
    const manager::Endpoint& endpoint = record.endpoint;
    const auto failed = pass.endpoint_errors.find(endpoint.id);
    if (failed != pass.endpoint_errors.end()) return done(failed->second);
    const auto made = pass.attached.find(endpoint.id);
    if (made == pass.attached.end()) {
      return done(internal_error("the data plane did not create the interface"));
    }
    // The next start cannot restore the interface unless the cache has its network.
    if (uncached_networks_.contains(endpoint.network_id)) cache_now();
    const AttachedInterface& link = made->second;
    if (endpoint.spec.ports.empty()) {
      return done(PlumbedInterface{link.ifname, link.mtu, endpoint.ports});
    }
    ports_.ways_out.publish(
        endpoint.id, record.space, owner_text(endpoint.spec.name, record.network_name),
        endpoint.spec.ports, [link, done](const Result<std::vector<std::string>>& published) {
          if (!published) return done(published.error());
          done(PlumbedInterface{link.ifname, link.mtu, *published});
        });
  });
}

void Worker::settle(const NamespaceRef& space, const std::function<void()>& done) {
  refresh_kernel([this, space, done](const PassResult&) {
    when_routed(space, guarded([this, done](const Status&) {
                  ports_.sandboxes.resolvers().when_redirected(guarded(done));
                }));
  });
}

void Worker::announce(const Attachment& record, std::function<void()> done) {
  advertise(record);
  if (ports_.on_change) ports_.on_change();
  if (cache_failed_) cache_soon();
  // The data plane must learn that the endpoint is established, and so may lose IPv6.
  const auto is_v6 = [](const Prefix& address) { return address.ip.is_v6(); };
  if (std::ranges::any_of(record.endpoint.addresses, is_v6)) kernel_dirty();
  when_routed(record.space,
              [id = record.endpoint.id, done = std::move(done)](const Status& routed) {
                // The overlay itself works. `status` reports the problem, and it is retried.
                if (!routed) {
                  log::warn("worker", "attached with limited connectivity endpoint={} error={}",
                            id.str(), routed.error().message);
                }
                done();
              });
}

void Worker::when_routed(const NamespaceRef& space, std::function<void(Status)> done) {
  ports_.ways_out.when_led(
      space, guarded([this, space, done = std::move(done)](const Status& egress) {
        services_.when_led(space, [egress, done](const Status& balanced) {
          if (!egress) return done(egress.error().wrap("cannot set up the default route"));
          if (!balanced)
            return done(balanced.error().wrap("cannot set up load balancing for services"));
          done(ok_status());
        });
      }));
}

void Worker::unplumb(const Attachment& record, std::function<void()> done) {
  const manager::Endpoint& endpoint = record.endpoint;
  ports_.sandboxes.names().remove(endpoint.network_id, endpoint.id.str());
  if (gossip_) gossip_->remove(endpoint.network_id, endpoint.id.str());
  ports_.ways_out.withdraw(endpoint.id);
  const auto finish = [this, id = endpoint.network_id, done = std::move(done)](const Status&) {
    if (!network_in_use(id)) {
      if (gossip_) gossip_->leave_network(id);
      peers_.remove_network(id);
      kernel_dirty();
    }
    done();
  };
  refresh_kernel([this, space = record.space, finish](const PassResult&) {
    when_routed(space, guarded(finish));
  });
}

void Worker::release(const manager::Endpoint& endpoint, bool awaited, std::function<void()> done) {
  if (ports_.on_change) ports_.on_change();
  leases_.release(endpoint, awaited, std::move(done));
}

void Worker::on_assignments(const Assignments& assignments, Instant opened) {
  const bool names_changed = assignments.complete || changes_service_names(catalogue_, assignments);
  const bool shared_changed = changes_shared_objects(assignments);
  const bool cache_stale = shared_changed || changes_task_endpoints(catalogue_, assignments);
  catalogue_.apply(assignments);
  follow_policies(assignments);
  desired_networks_stale_ = desired_networks_stale_ || shared_changed;
  if (assignments.complete || !assignments.nodes.empty() || !assignments.removed_nodes.empty()) {
    follow_sites();
  }
  for (const manager::Network& network : assignments.networks) {
    uncached_networks_.insert(network.id);
  }
  for (const manager::Endpoint& endpoint : assignments.endpoints) {
    if (!endpoint.task_id.empty() || locals().contains(endpoint.id)) continue;
    if (!leases_.queue_release(endpoint)) continue;
    log::warn("worker",
              "releasing the lease of an endpoint that this host does not have endpoint={} name={}",
              endpoint.id.str(), endpoint.spec.name);
    ++orphans_;
  }
  std::vector<EndpointId> unassigned = assignments.removed_endpoints;
  if (assignments.complete) {
    for (const auto& [id, local] : locals()) {
      if (local.allocated_at < opened && !catalogue_.endpoints().contains(id)) {
        unassigned.push_back(id);
      }
    }
  }
  if (!ways_known_) sync_all_sandboxes();
  follow_services(assignments);
  for (const EndpointId& id : unassigned) remove_unassigned(id);
  if (assignments.complete) note_tasks();
  if (names_changed) ports_.sandboxes.review_names();
  leases_.on_assignments(assignments.complete);
  // Only the answer to a new state reports that a failed removal has succeeded since.
  const bool removing = std::ranges::any_of(ports_.sandboxes.removals(Scope::kOverlay),
                                            [](const auto& item) { return item.second.in_kernel; });
  if (shared_changed || removing) kernel_dirty();
  // The routing mesh must acknowledge a generation even if no service changed with it.
  if (assignments.services_round != 0 && ports_.on_change) ports_.on_change();
  if (cache_stale || cache_failed_) cache_soon();
}

// The acknowledgement need not wait for the cache, because the next process leaves the kernel's
// rules alone until it has heard from a leader.
void Worker::follow_policies(const Assignments& update) {
  if (policies_->follow(update)) {
    for (const auto& changed : policy_watchers_) changed();
  }
  if (update.identities_round != 0) {
    refresh_kernel([this, round = update.identities_round](const PassResult&) {
      ports_.managers.tell_identities_in_place(round);
    });
  }
  if (policies_->is_stale()) kernel_dirty();
  if (update.identities_round != 0 || !update.reset_identities.empty()) cache_soon();
}

void Worker::remove_unassigned(const EndpointId& id) {
  const auto found = locals().find(id);
  if (found == locals().end() || found->second.leaving || !found->second.attached()) return;
  log::warn("worker",
            "removing an endpoint that is no longer assigned to this node endpoint={} name={}",
            id.str(), found->second.record.endpoint.spec.name);
  leases_.note_revoked(id);
  ports_.sandboxes.remove(id, nullptr);
}

void Worker::note_tasks() {
  for (const auto& [id, assigned] : catalogue_.endpoints()) ports_.sandboxes.set_task(assigned);
}

void Worker::leave(std::function<void(Status)> done) {
  std::vector<EndpointId> ids;
  for (const auto& [id, local] : locals()) ids.push_back(id);
  const auto remove_all =
      guarded([this, done = std::move(done)] { ports_.kernel.remove_all(guarded(done)); });
  const auto pending = std::make_shared<size_t>(ids.size() + 1);
  const auto part_done = [this, pending, remove_all] {
    if (--*pending != 0) return;
    if (!gossip_) return remove_all();
    gossip_->leave(remove_all);
  };
  for (const EndpointId& id : ids) ports_.sandboxes.remove(id, part_done);
  part_done();
}

}  // namespace shoal::worker
