#include "worker/overlay/overlay_driver.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "base/types/strings.h"
#include "model/container/ipv6_option.h"
#include "model/overlay_client.h"
#include "model/rules/rules.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/publish/publish.h"
#include "worker/overlay/operations.h"

namespace shoal::worker {
namespace {

// A Linux bridge has 1,023 ports, and one of them leads to the other hosts.
constexpr size_t kMaxLocalEndpoints = 1022;

bool may_add_subnet(const AssignmentChange& change) {
  return std::ranges::any_of(change.update.networks, [](const manager::Network& network) {
    return network.update.id != 0 && network.subnets.size() > 1;
  });
}

// The runtime of a handed-over endpoint provides the default route, and a client's gateway must
// lead nowhere but into its overlay.
bool needs_default_route(const Attachment& record, const manager::Network& overlay) {
  return !overlay.spec.internal && !record.handed_over &&
         manager::client_kind(record.endpoint.spec).empty();
}

}  // namespace

OverlayDriver::OverlayDriver(WorkerContext& context, const Parts& parts)
    : context_(context),
      ports_(context.ports),
      parts_(parts),
      leases_(context.ports, context.catalogue()),
      reconciler_(context, leases_, std::bind_front(&OverlayDriver::advertise, this)) {
  // Gossip is in the middle of a change when it calls this.
  parts_.peers.watch_locals([this](const std::string& key) {
    ports_.post(context_.lifetime.guard([this, id = EndpointId(key)] {
      const auto local = context_.locals().find(id);
      if (local != context_.locals().end() && local->second.plumbed)
        advertise(local->second.record);
    }));
  });
  context.assignments.subscribe(AssignmentStage::kSandboxes, "sandboxes",
                                [this](const AssignmentChange& change) {
                                  for (const manager::Endpoint& each : change.update.endpoints) {
                                    reconciler_.release_if_orphan(each);
                                  }
                                  if (!networks_known_ || may_add_subnet(change)) sync_sandboxes();
                                });
  context.assignments.subscribe(AssignmentStage::kEndpoints, "endpoints",
                                std::bind_front(&OverlayDriver::reconcile_endpoints, this));
}

void OverlayDriver::restore(OverlayRecords records) {
  Sandboxes& sandboxes = ports_.sandboxes;
  sandboxes.add_driver(Scope::kOverlay, *this, ports_.disk);
  for (auto& [id, attachment] : std::exchange(records.attachments, {})) {
    if (attachment.phase == Attachment::Phase::kAttached) {
      sandboxes.restore(Scope::kOverlay, std::move(attachment));
      continue;
    }
    log::info("worker", "rolling back an interrupted attach endpoint={}", id.str());
    // A power failure can turn a container's attachment back into its intent. The lease is released
    // as an orphan if no container turns out to hold it.
    const bool releases =
        !sandboxes.leases().may_hold(attachment.endpoint) && !sandboxes.leases().holds(id);
    if (releases) leases_.queue_release(attachment.endpoint);
    sandboxes.resume_removal(Scope::kOverlay, std::move(attachment), releases);
  }
  for (const auto& [id, local] : context_.locals()) {
    const Attachment& record = local.record;
    if (record.endpoint.ports.empty()) continue;
    ports_.ways_out.publish_again(id, record.space,
                                  owner_text(record.endpoint.spec.name, record.network_name),
                                  record.endpoint.ports);
  }
}

void OverlayDriver::resume() {
  Sandboxes& sandboxes = ports_.sandboxes;
  for (const auto& [id, removal] : sandboxes.removals(Scope::kOverlay)) {
    const NamespaceRef& space = removal.record.space;
    const bool shared = !sandboxes.table().in_namespace(space_key(space), Scope::kOverlay).empty();
    if (!shared && !space.is_host()) parts_.services.lead(space, {});
  }
  sync_sandboxes();
  for (const auto& [id, local] : context_.locals()) advertise(local.record);
  mark_task_endpoints();
  reconciler_.review_held();
}

void OverlayDriver::on_leases_restored() {
  reconciler_.review_held();
  for (const auto& [id, assigned] : context_.catalogue().endpoints()) {
    reconciler_.release_if_orphan(assigned);
  }
  leases_.on_assignments(false);
}

bool OverlayDriver::can_allocate(const manager::Endpoint& endpoint) const {
  if (!endpoint.task_id.empty()) return context_.catalogue().endpoints().contains(endpoint.id);
  return leases_.trust() == LeaseTrust::kTrusted && network(endpoint.network_id) != nullptr &&
         (ports_.managers.reachable() || ports_.sandboxes.leases().holds(endpoint.id));
}

void OverlayDriver::stop() {
  leases_.stop();
  ports_.sandboxes.remove_driver(Scope::kOverlay);
}

void OverlayDriver::sync_sandboxes() {
  networks_known_ = true;
  for (const auto& [id, local] : context_.locals()) {
    const Status served = ports_.sandboxes.sync(Scope::kOverlay, local.record.space);
    // A namespace that is gone, as after a reboot, needs no resolver.
    if (!served && served.error().code != ErrorClass::kNotFound) {
      log::warn("worker", "cannot start the DNS resolver endpoint={} error={}", id.str(),
                served.error().message);
    }
  }
  if (networks_known_) ports_.ways_out.settle();
}

void OverlayDriver::advertise(const Attachment& attachment) {
  const manager::Endpoint& endpoint = attachment.endpoint;
  const EndpointRecord record = record_of(attachment, parts_.sites.vtep_on(endpoint.network_id));
  const NetworkId& network = endpoint.network_id;
  const std::string key = endpoint.id.str();
  const uint64_t revision = parts_.peers.revision(network);
  const bool loses = parts_.peers.put_local(network, key, record, attachment.is_pinned());
  const bool changed = ports_.sandboxes.leases().set_suspended(endpoint.id, loses);
  // An endpoint that loses during its attach keeps its interface until it is announced.
  if (changed || loses || parts_.peers.revision(network) != revision) parts_.kernel.mark_dirty();
  gossip::Gossip* const gossip = parts_.membership.running();
  if (gossip != nullptr) gossip->join_network(network);
  if (loses) {
    if (changed) {
      log::warn("worker",
                "suspending an endpoint whose address has a later lease endpoint={} name={}", key,
                endpoint.spec.name);
    }
    ports_.sandboxes.names().remove(network, key);
    if (gossip != nullptr) gossip->remove(network, key);
    return;
  }
  ports_.sandboxes.names().upsert(name_entry(network, context_.network_name(network), key, record));
  if (gossip == nullptr) return;
  const Status announced = gossip->upsert(network, key, encode_record(record));
  if (!announced) {
    log::error("worker", "cannot announce an endpoint through gossip endpoint={} error={}",
               endpoint.id.str(), announced.error().message);
  }
}

void OverlayDriver::advertise_all() {
  for (const auto& [id, local] : context_.locals()) {
    if (local.plumbed) advertise(local.record);
  }
}

Result<NetworkId> OverlayDriver::resolve(const std::string& network) const {
  const Result<manager::Network> known = context_.catalogue().find_network(network);
  if (known) return known->id;
  if (known.error().code != ErrorClass::kNotFound) return known.error();
  // An endpoint can be detached even if its network is missing from the assignment cache.
  for (const auto& [id, local] : context_.locals()) {
    const NetworkId& own = local.record.endpoint.network_id;
    if (local.attached() && (local.record.network_name == network || own.view() == network)) {
      return own;
    }
  }
  return known.error();
}

NameLimits OverlayDriver::name_limits(const NetworkId& id) const {
  NameLimits limits{.network = context_.network_name(id)};
  for (const ServiceId& service_id : context_.catalogue().services_on(id)) {
    const ServiceView* const service = context_.catalogue().service(service_id);
    for (const ServiceView::Network& on : service->networks) {
      if (on.id != id) continue;
      limits.services.insert(to_lowercase(service->name));
      for (const std::string& alias : on.aliases) limits.services.insert(to_lowercase(alias));
    }
  }
  return limits;
}

void OverlayDriver::check_namespace(const AttachRequest& request, const std::string& ifname,
                                    Done<NamespaceRef> done) {
  // Only the ingress endpoint may be in the host's own namespace. A handed-over endpoint gets its
  // namespace later.
  if (request.gate || request.handed_over) return done(NamespaceRef());
  ports_.kernel.check_namespace(request.space, ifname, std::move(done));
}

Result<NetworkId> OverlayDriver::validate(AttachRequest& request) const {
  SHOAL_TRY(take_ifname(request.spec.driver_options, request.ifname));
  // The managers may know a network that has not reached the assignment cache yet.
  const Result<manager::Network> known = context_.catalogue().find_network(request.network);
  if (!known) return NetworkId();
  SHOAL_TRY(manager::check_has_family(request.spec.driver_options, known->spec));
  const PublishGround ground{known->spec.name, known->spec.internal, Ip(), true, true};
  SHOAL_TRY(plan_ports(request.spec.ports, ground));
  return known->id;
}

void OverlayDriver::allocate(AllocateRequest request, Done<manager::Endpoint> done) {
  const bool resumed = request.resumed.has_value();
  leases_.acquire(std::move(request), [this, resumed,
                                       done = std::move(done)](const Result<Lease>& lease) {
    if (!lease) return done(lease.error());
    if (resumed) return done(lease->endpoint);
    std::vector<Ip> ips;
    for (const Prefix& address : lease->endpoint.addresses) ips.push_back(address.ip);
    parts_.peers.drop_taken(lease->network.id, lease->endpoint.id.str(), ips, lease->endpoint.mac);
    // The session may lag behind, and an update may have encrypted the network since.
    const manager::Network* const known = network(lease->network.id);
    if (known == nullptr || known->version < lease->network.version) {
      Assignments update;
      update.networks.push_back(lease->network);
      context_.assignments.preload(update);
      parts_.desired.invalidate_networks();
      parts_.cache.mark_unsaved(lease->network.id);
    }
    done(lease->endpoint);
  });
}

// The endpoint counts as plumbed as soon as this returns, so concurrent attaches cannot overshoot.
void OverlayDriver::join(const Attachment& record, const Done<void>& done) {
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
  const bool needs_gateway = overlay != nullptr && needs_default_route(record, *overlay);
  const Status room = needs_gateway ? ports_.ways_out.check_room(record.space) : ok_status();
  // A container that only restarts is better off without a way out than stopped.
  if (!room || !needs_gateway || ports_.sandboxes.leases().holds(record.endpoint.id))
    return done(room);
  ports_.ways_out.check_subnet(record.space, done);
}

void OverlayDriver::update(const NamespaceRef& space) {
  std::map<NetworkId, std::string> named;
  std::vector<Prefix> subnets;
  std::optional<int32_t> priority;  // the highest among the networks that are not internal
  bool known = true;
  for (const SandboxEndpoint* local :
       ports_.sandboxes.table().in_namespace(space_key(space), Scope::kOverlay)) {
    const manager::Endpoint& endpoint = local->record.endpoint;
    named.emplace(endpoint.network_id, context_.network_name(endpoint.network_id));
    const manager::Network* const overlay = network(endpoint.network_id);
    known = known && overlay != nullptr;
    if (overlay == nullptr) continue;
    if (needs_default_route(local->record, *overlay)) {
      priority = std::max(priority.value_or(INT32_MIN), endpoint.spec.gateway_priority);
    }
    for (const manager::Subnet& subnet : overlay->subnets) subnets.push_back(subnet.prefix);
  }
  // If the cache lost a network, the default route stays until the managers send the network.
  if (priority || known) {
    ports_.ways_out.lead(space, priority.has_value(), subnets, priority.value_or(0));
  }
  networks_known_ = networks_known_ && known;
  context_.notify_change();  // The path checks must know a network before its backends are chosen.
  parts_.services.lead(space, std::move(named));
}

void OverlayDriver::plumb(const Attachment& record, Done<PlumbedInterface> done) {
  // Peers begin to arrive while the kernel is made ready.
  if (auto* const gossip = parts_.membership.running())
    gossip->join_network(record.endpoint.network_id);
  parts_.kernel.refresh([this, record, done = std::move(done)](const PassResult& pass) {
    const manager::Endpoint& endpoint = record.endpoint;
    const auto failed = pass.endpoint_errors.find(endpoint.id);
    if (failed != pass.endpoint_errors.end()) return done(failed->second);
    const auto made = pass.attached.find(endpoint.id);
    if (made == pass.attached.end()) {
      return done(internal_error("the data plane did not create the interface"));
    }
    // The next start cannot restore the interface unless the cache has its network.
    parts_.cache.save_if_unsaved(endpoint.network_id);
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

void OverlayDriver::settle(const NamespaceRef& space, const std::function<void()>& done) {
  parts_.kernel.refresh([this, space, done](const PassResult&) {
    when_routed(space, context_.lifetime.guard([this, done](const Status&) {
      ports_.sandboxes.resolvers().when_redirected(context_.lifetime.guard(done));
    }));
  });
}

void OverlayDriver::announce(const Attachment& record, std::function<void()> done) {
  advertise(record);
  context_.notify_change();
  parts_.cache.retry_if_failed();
  // The data plane must learn that the endpoint is established, and so may lose IPv6.
  const auto is_v6 = [](const Prefix& address) { return address.ip.is_v6(); };
  if (record.handed_over || std::ranges::any_of(record.endpoint.addresses, is_v6)) {
    parts_.kernel.mark_dirty();
  }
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

void OverlayDriver::when_routed(const NamespaceRef& space, std::function<void(Status)> done) {
  ports_.ways_out.when_led(
      space, context_.lifetime.guard([this, space, done = std::move(done)](const Status& egress) {
        parts_.services.when_led(space, [egress, done](const Status& balanced) {
          if (!egress) return done(egress.error().wrap("cannot set up the default route"));
          if (!balanced)
            return done(balanced.error().wrap("cannot set up load balancing for services"));
          done(ok_status());
        });
      }));
}

void OverlayDriver::unplumb(const Attachment& record, std::function<void()> done) {
  const manager::Endpoint& endpoint = record.endpoint;
  ports_.sandboxes.names().remove(endpoint.network_id, endpoint.id.str());
  if (auto* const gossip = parts_.membership.running())
    gossip->remove(endpoint.network_id, endpoint.id.str());
  parts_.peers.remove_local(endpoint.network_id, endpoint.id.str());
  ports_.ways_out.withdraw(endpoint.id);
  const auto finish = [this, id = endpoint.network_id, done = std::move(done)](const Status&) {
    const auto is_plumbed = [](const auto& item) { return item.second->plumbed; };
    if (std::ranges::none_of(ports_.sandboxes.table().on_network(id), is_plumbed)) {
      if (auto* const gossip = parts_.membership.running()) gossip->leave_network(id);
      parts_.peers.remove_network(id);
      parts_.kernel.mark_dirty();
    }
    done();
  };
  parts_.kernel.refresh([this, space = record.space, finish](const PassResult&) {
    when_routed(space, context_.lifetime.guard(finish));
  });
}

void OverlayDriver::release(const manager::Endpoint& endpoint, bool awaited,
                            std::function<void()> done) {
  context_.notify_change();
  leases_.release(endpoint, awaited, std::move(done));
}

void OverlayDriver::reconcile_endpoints(const AssignmentChange& change) {
  const bool complete = change.update.complete;
  reconciler_.reconcile(change);
  if (complete) mark_task_endpoints();
  if (change.service_names) ports_.sandboxes.review_names();
  leases_.on_assignments(complete);
}

void OverlayDriver::mark_task_endpoints() {
  for (const auto& [id, assigned] : context_.catalogue().endpoints())
    ports_.sandboxes.set_task(assigned);
}

void OverlayDriver::leave(std::function<void(Status)> done) {
  leases_.set_trust(LeaseTrust::kRemoved);  // No container may reconnect from now on.
  std::vector<EndpointId> ids;
  for (const auto& [id, local] : context_.locals()) ids.push_back(id);
  const std::function<void()> remove_all = context_.lifetime.guard(
      [this, done = std::move(done)] { ports_.kernel.remove_all(context_.lifetime.guard(done)); });
  const std::vector<manager::Endpoint> parked = reconciler_.give_up_held();
  const auto pending = std::make_shared<size_t>(ids.size() + parked.size() + 1);
  const auto part_done = [this, pending, remove_all] {
    if (--*pending != 0) return;
    gossip::Gossip* const gossip = parts_.membership.running();
    if (gossip == nullptr) return remove_all();
    gossip->leave(remove_all);
  };
  for (const EndpointId& id : ids) ports_.sandboxes.remove(id, part_done);
  for (const manager::Endpoint& endpoint : parked) leases_.release(endpoint, true, part_done);
  part_done();
}

}  // namespace shoal::worker
