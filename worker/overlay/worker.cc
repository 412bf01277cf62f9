#include "worker/overlay/worker.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/host/publish/publish.h"
#include "worker/overlay/operations.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "worker";

// Gossip reports only failures of nodes that it has known, so it never reports these.
std::set<NodeId> unknown_backend_nodes(const Catalogue& catalogue,
                                       const std::vector<gossip::MemberInfo>& members) {
  std::set<NodeId> nodes;
  for (const auto& [id, service] : catalogue.services()) {
    for (const auto& backend : service->backends) nodes.insert(backend.node);
  }
  for (const gossip::MemberInfo& member : members) nodes.erase(member.id);
  return nodes;
}

gossip::KeyRing gossip_keys(const manager::GossipKeyRing& ring) {
  gossip::KeyRing out;
  for (const manager::GossipKey& key : ring.keys) {
    gossip::KeyRing::Entry entry;
    entry.id = key.id;
    // A key of another length leaves the entry short and the ring is refused by gossip.
    if (key.key.size() == entry.key.size()) {
      std::copy(key.key.begin(), key.key.end(), entry.key.begin());
      out.keys.push_back(entry);
    }
  }
  out.primary = ring.primary;
  return out;
}

}  // namespace

Worker::Worker(WorkerConfig config, Ports ports)
    : config_(std::move(config)),
      ports_(std::move(ports)),
      policies_(std::make_unique<PolicyResolver>(catalogue_)),
      leases_(ports_, catalogue_),
      peers_(ports_.sandboxes.names(), config_.data_path),
      lan_(config_.self, config_.claims_dir, ports_.clock, ports_.make_timer(),
           [this] { kernel_dirty(); }),
      services_(
          ports_.sandboxes.names(), ports_.balance, ports_.clock, ports_.make_timer(),
          [this](const NetworkId& network) { return addresses_on(network); }, config_.self),
      in_place_([this](uint64_t round) { ports_.managers.tell_services_in_place(round); }),
      adopt_timer_(ports_.make_timer()),
      return_timer_(ports_.make_timer()),
      gossip_timer_(ports_.make_timer()),
      cache_timer_(ports_.make_timer()),
      remember_timer_(ports_.make_timer()) {}

Worker::~Worker() { stop(); }

void Worker::start(OverlayRecords state, std::optional<ClusterInfo> cluster,
                   Assignments assignments) {
  epoch_ = state.epoch;
  assignments.complete = true;
  catalogue_.apply(assignments);
  policies_->restore(assignments);
  follow_sites();
  Sandboxes& sandboxes = ports_.sandboxes;
  sandboxes.add_driver(Scope::kOverlay, *this, ports_.disk);
  for (auto& [id, attachment] : state.attachments) {
    if (attachment.phase == Attachment::Phase::kAttached) {
      sandboxes.restore(Scope::kOverlay, std::move(attachment));
      continue;
    }
    log::info(kLog, "rolling back an interrupted attach endpoint={}", id.str());
    leases_.queue_release(attachment.endpoint);
    sandboxes.resume_removal(Scope::kOverlay, std::move(attachment), true);
  }
  for (const auto& [id, local] : locals()) {
    const Attachment& record = local.record;
    if (record.endpoint.ports.empty()) continue;
    ports_.ways_out.publish_again(id, record.space,
                                  owner_text(record.endpoint.spec.name, record.network_name),
                                  record.endpoint.ports);
  }
  // Without the cache, services are as they were until the managers tell.
  if (cluster) services_.follow(catalogue_, assignments, {});
  for (const auto& [id, removal] : sandboxes.removals(Scope::kOverlay)) {
    const NamespaceRef& space = removal.record.space;
    const bool shared = !sandboxes.table().in_namespace(space_key(space), Scope::kOverlay).empty();
    if (!shared && !space.is_host()) services_.lead(space, {});
  }
  sync_all_sandboxes();
  for (const auto& [id, local] : locals()) advertise(local.record);
  begin_epoch();
  note_tasks();
  if (cluster) {
    remembered_ = cluster->gossip_seeds;
    on_cluster(std::move(*cluster));
  }
  adopted_ = locals().empty();
  adopt_later();
  kernel_dirty();
}

// A host that hears nobody cannot tell which peers are gone, so it keeps what it found.
void Worker::adopt_later() {
  const auto adopt = [this] {
    // Nor can it while it does not know the cluster (a lost cache).
    bool hears = cluster_ && catalogue_.nodes().size() == 1;
    if (gossip_) {
      const std::vector<gossip::MemberInfo> members = gossip_->members();
      for (const gossip::MemberInfo& member : members) {
        hears = hears || member.state == gossip::MemberState::kAlive;
      }
      for (const NodeId& node : unknown_backend_nodes(catalogue_, members)) {
        if (node == config_.self || kept_.contains(node) || missing().contains(node)) continue;
        log::info(kLog, "leaving out the tasks of a node that gossip has not found node={}",
                  node.str());
        services_.set_missing(node, true);
        if (ports_.on_change) ports_.on_change();
      }
    }
    if (adopted_) return;
    // A kept node can announce its endpoints only when its daemon is back.
    for (const auto& [node, until] : kept_) hears = hears && peers_.hides_endpoints_of(node);
    if (!hears) {
      adopt_later();
      return;
    }
    adopted_ = true;
    kernel_dirty();
  };
  adopt_timer_->wake_at(ports_.clock.now() + kAdoptGrace, guarded(adopt));
}

void Worker::stop() {
  if (stopping_) return;
  if (cache_pending_) cache_now();
  stopping_ = true;
  alive_.reset();
  for (const auto& timer : {adopt_timer_.get(), return_timer_.get(), gossip_timer_.get(),
                            cache_timer_.get(), remember_timer_.get()}) {
    timer->cancel();
  }
  leases_.stop();
  policy_watchers_.clear();
  ports_.sandboxes.remove_driver(Scope::kOverlay);
  lan_.set_gossip(nullptr);
  if (gossip_) gossip_->stop();
  gossip_.reset();
}

void Worker::update_desired_endpoints() {
  for (const EndpointId& id : ports_.sandboxes.take_changed_overlays()) {
    const auto local = locals().find(id);
    std::optional<LocalEndpoint> wanted;
    if (local != locals().end() && local->second.plumbed) {
      const Attachment& record = local->second.record;
      wanted = local_endpoint_of(record, ports_.sandboxes.resolvers().port(record.space));
      wanted->siblings = endpoint_table().siblings_of(local->second);
      policies_->add_local(record.endpoint, wanted->established);
    } else {
      policies_->remove_local(id);
    }
    const auto held = desired_.local.lower_bound(id, &LocalEndpoint::id);
    const bool known = held != desired_.local.end() && held->id == id;
    if (known && wanted == *held) continue;
    if (wanted && ++endpoints_on_[wanted->network] == 1) desired_networks_stale_ = true;
    if (known) {
      if (--endpoints_on_[held->network] == 0) {
        endpoints_on_.erase(held->network);
        desired_networks_stale_ = true;
      }
      desired_.local.erase(held);
    }
    if (!wanted) continue;
    desired_.local.insert(desired_.local.lower_bound(id, &LocalEndpoint::id), std::move(*wanted));
  }
}

void Worker::update_desired_networks() {
  if (!std::exchange(desired_networks_stale_, false)) return;
  std::vector<OverlayNetwork>& networks = desired_.networks;
  networks.clear();
  for (const auto& [id, endpoints] : endpoints_on_) {
    if (const manager::Network* const known = network(id)) networks.push_back(overlay_of(*known));
  }
  for (const auto& [id, service] : catalogue_.services()) {
    for (const auto& joined : service->networks) {
      const auto overlay = std::ranges::lower_bound(networks, joined.id, {}, &OverlayNetwork::id);
      if (overlay == networks.end() || overlay->id != joined.id) continue;
      overlay->vips.insert(overlay->vips.end(), joined.vips.begin(), joined.vips.end());
    }
  }
  desired_.tunnel_hosts = tunnel_hosts_of(catalogue_.nodes(), config_.self);
  desired_.site = site_;
  desired_.keeps_tunnel = keeps_tunnel();
}

// What the kernel should hold.
WorkerState Worker::desired() {
  update_desired_endpoints();
  update_desired_networks();
  WorkerState state = desired_;
  state.self = config_.self;
  state.data_path_address = config_.local.value_or(config_.data_path);
  state.behind_nat = state.data_path_address != config_.data_path;
  if (cluster_ && cluster_->data_path_port != 0) state.data_path_port = cluster_->data_path_port;
  state.policies = policies_->inbound();
  state.remote = peers_.remotes();
  if (!gossip_allowed_) state.tunnel_hosts.clear();
  for (const auto& [id, removal] : ports_.sandboxes.removals(Scope::kOverlay)) {
    if (!removal.in_kernel) continue;
    state.departed.push_back({id, removal.record.endpoint.network_id, removal.record.space});
  }
  if (const auto own = catalogue_.nodes().find(config_.self); own != catalogue_.nodes().end()) {
    state.gossip_port = own->second.addresses.gossip.value_or(HostPort()).port;
    state.control_port = own->second.addresses.control.value_or(HostPort()).port;
  }
  state.complete = adopted_;
  state.kernel_ipv6 = vxlan::kernel_has_ipv6();
  return state;
}

void Worker::kernel_dirty() {
  if (kernel_dirty_ || stopping_) return;
  kernel_dirty_ = true;
  ports_.post(guarded([this] { send_state(); }));
}

void Worker::refresh_kernel(std::function<void(const PassResult&)> done) {
  awaiting_pass_.push_back(std::move(done));
  kernel_dirty();
}

void Worker::send_state() {
  kernel_dirty_ = false;
  if (ports_.on_change) ports_.on_change();
  WorkerState state = desired();
  lan_.fill(state, peers_);
  auto passed = guarded([this, number = ++states_sent_,
                         awaiting = std::exchange(awaiting_pass_, {})](const PassResult& pass) {
    if (number == states_sent_) lan_.leave_unused();
    kernel_problems_.clear();
    for (const Error& problem : pass.problems) kernel_problems_.push_back(problem.message);
    for (const auto& [id, error] : pass.endpoint_errors) {
      if (!pass.gone.contains(id)) kernel_problems_.push_back(error.message);
    }
    for (const EndpointId& id : pass.departed) ports_.sandboxes.on_unplumbed(Scope::kOverlay, id);
    for (const auto& done : awaiting) done(pass);
  });
  ports_.kernel.set_state(std::move(state), std::move(passed));
}

void Worker::sync_all_sandboxes() {
  ways_known_ = true;
  for (const auto& [id, local] : locals()) {
    const Status served = ports_.sandboxes.sync(Scope::kOverlay, local.record.space);
    // A namespace that is gone, as after a reboot, needs no resolver.
    if (!served && served.error().code != ErrorClass::kNotFound)
      log::warn(kLog, "cannot start the DNS resolver endpoint={} error={}", id.str(),
                served.error().message);
  }
  if (ways_known_) ports_.ways_out.settle();
}

std::string Worker::network_name(const NetworkId& network) const {
  const auto known = catalogue_.networks().find(network);
  return known == catalogue_.networks().end() ? network.str() : known->second->spec.name;
}

std::optional<std::set<Ip>> Worker::addresses_on(const NetworkId& network) const {
  if (!knows_peers()) return std::nullopt;
  std::set<Ip> out;
  for (const EndpointRecord* peer : peers_.view(network)) {
    out.insert(peer->ips.begin(), peer->ips.end());
  }
  for (const auto& [id, local] : endpoint_table().on_network(network)) {
    for (const Prefix& address : local->record.endpoint.addresses) out.insert(address.ip);
  }
  return out;
}

bool Worker::network_in_use(const NetworkId& network) const {
  return std::ranges::any_of(ports_.sandboxes.table().on_network(network),
                             [](const auto& item) { return item.second->plumbed; });
}

// The managers hear of it when all parts of this node follow; each calls what begin() gives.
void Worker::follow_services(const Assignments& news) {
  std::function<void()> part_done;
  if (news.services_round != 0) {
    // The cache; names and VIPs; published ports, when somebody keeps them.
    part_done = in_place_.begin(news.services_round, ports_.on_change ? 3 : 2);
    when_cached(part_done);
    if (ports_.on_change) ports_awaited_.insert_or_assign(news.services_round, part_done);
  }
  for (const auto& [node, until] : kept_) review_kept(node);
  if (!part_done) return services_.follow(catalogue_, news, {});
  services_.follow(catalogue_, news, guarded([this, part_done] {
                     ports_.sandboxes.resolvers().when_redirected(guarded(part_done));
                   }));
}

void Worker::on_published_ports_follow(uint64_t round) {
  const auto end = ports_awaited_.upper_bound(round);
  for (auto it = ports_awaited_.begin(); it != end; ++it) it->second();
  ports_awaited_.erase(ports_awaited_.begin(), end);
}

void Worker::advertise(const Attachment& attachment) {
  const manager::Endpoint& endpoint = attachment.endpoint;
  const EndpointRecord record = record_of(attachment, vtep_on(endpoint.network_id));
  ports_.sandboxes.names().upsert(name_entry(endpoint.network_id, network_name(endpoint.network_id),
                                             endpoint.id.str(), record));
  if (!gossip_) return;
  gossip_->join_network(endpoint.network_id);
  const Status told =
      gossip_->upsert(endpoint.network_id, endpoint.id.str(), encode_record(record));
  if (!told) {
    log::error(kLog, "cannot announce an endpoint through gossip endpoint={} error={}",
               endpoint.id.str(), told.error().message);
  }
}

void Worker::begin_epoch() {
  const auto wall_ms = static_cast<uint64_t>(ports_.clock.wall().nanoseconds / 1'000'000);
  epoch_ = std::max(epoch_ + 1, wall_ms);
  epoch_written_ = false;
  ports_.disk.save_epoch(epoch_, guarded([this](const Status& saved) {
                           if (!saved)
                             log::error(kLog, "cannot persist the worker's state error={}",
                                        saved.error().message);
                           epoch_written_ = true;
                           start_gossip();
                         }));
}

void Worker::allow_gossip(bool allowed) {
  if (stopping_ || std::exchange(gossip_allowed_, allowed) == allowed) return;
  kernel_dirty();
  if (allowed) return begin_epoch();
  lan_.set_gossip(nullptr);
  if (gossip_) gossip_->stop();
  gossip_.reset();
}

void Worker::start_gossip() {
  if (gossip_ || !gossip_allowed_ || stopping_ || !cluster_ || !epoch_written_) return;
  auto started = ports_.start_gossip(gossip_keys(cluster_->gossip_keys), epoch_, *this);
  if (!started) {
    if (gossip_error_ != started.error().message) {
      log::error(kLog, "cannot start gossip error={}", started.error().message);
    }
    gossip_error_ = started.error().message;
    gossip_timer_->wake_at(ports_.clock.now() + gossip_backoff_.next(),
                           guarded([this] { start_gossip(); }));
    return;
  }
  gossip_backoff_.reset();
  gossip_error_.clear();
  gossip_ = std::move(*started);
  if (second_network_) set_second_network();
  gossip_->set_seeds(seeds());
  for (const NodeId& node : cluster_->removed_nodes) gossip_->forget(node);
  for (const auto& [id, local] : locals()) {
    if (local.plumbed) advertise(local.record);
  }
  lan_.set_gossip(gossip_.get());
  remember_timer_->wake_at(ports_.clock.now() + kRememberInterval, guarded([this] { remember(); }));
}

void Worker::on_cluster(ClusterInfo cluster) {
  const bool first = !cluster_;
  const uint16_t port_before = cluster_ ? cluster_->data_path_port : 0;
  cluster_ = std::move(cluster);
  if (gossip_) {
    const Status set = gossip_->set_keys(gossip_keys(cluster_->gossip_keys));
    if (!set)
      log::error(kLog, "cannot use the gossip keys from the managers error={}",
                 set.error().message);
    gossip_->set_seeds(seeds());
    for (const NodeId& node : cluster_->removed_nodes) gossip_->forget(node);
  } else {
    start_gossip();
  }
  for (const NodeId& node : cluster_->removed_nodes) {
    if (peers_.drop_node(node)) kernel_dirty();
    lan_.drop_node(node);
    services_.set_missing(node, false);
  }
  if (cluster_->data_path_port != port_before) kernel_dirty();
  // A node that has just joined finds the others again after a crash.
  if (first) {
    cache_now();
  } else {
    cache_soon();
  }
}

void Worker::on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                      const Bytes& value) {
  if (owner == config_.self) return;  // advertise() told the names already
  if (LanChannel::is_report(key)) {
    if (!lan_.on_entry(network, key, owner, value)) ++bad_records_;
    return;
  }
  Result<EndpointRecord> record = decode_record(value);
  if (!record) {
    ++bad_records_;
    log::warn(kLog, "ignoring a malformed endpoint record from gossip node={}", owner.str());
    return;
  }
  if (peers_.upsert(network, network_name(network), key, owner, std::move(*record))) {
    kernel_dirty();
  }
}

void Worker::on_entry_removed(const NetworkId& network, const std::string& key,
                              const NodeId& owner) {
  if (owner == config_.self) return;
  if (LanChannel::is_report(key)) return lan_.on_entry_removed(network, key, owner);
  if (peers_.remove(network, key, owner)) kernel_dirty();
}

void Worker::on_member(const gossip::MemberInfo& member) {
  if (ports_.on_change) ports_.on_change();
  log::info(kLog, "gossip member changed node={} address={} state={}", member.id.str(),
            member.address.str(), gossip::to_string(member.state));
  lan_.on_member(member);
  switch (member.state) {
    case gossip::MemberState::kAlive:
      // After a long cut the session would wait some seconds for its next try.
      ports_.managers.hurry();
      doubt_if_moved(member);
      services_.set_missing(member.id, false);
      if (peers_.set_alive(member.id)) {
        return_timer_->wake_at(ports_.clock.now() + kAdoptGrace, guarded([this] {
                                 if (peers_.drop_hidden()) kernel_dirty();
                               }));
      }
      break;
    case gossip::MemberState::kFailed:
      doubt(member.id);
      peers_.set_failed(member.id);
      services_.set_missing(member.id, !kept_.contains(member.id));
      break;
    case gossip::MemberState::kLeft:
      services_.set_missing(member.id, true);
      if (peers_.drop_node(member.id)) kernel_dirty();
      break;
    case gossip::MemberState::kSuspect:
      doubt(member.id);
      break;
  }
}

// A manager that gossip misses may be gone with its connections unended.
void Worker::doubt(const NodeId& node) {
  if (!cluster_) return;
  for (const manager::Node& manager : cluster_->managers) {
    if (manager.id == node && manager.addresses.control) {
      ports_.managers.doubt(*manager.addresses.control);
    }
  }
}

std::vector<manager::Endpoint> Worker::endpoints() const {
  std::vector<manager::Endpoint> out;
  for (const auto& [id, local] : locals()) {
    if (local.attached()) out.push_back(local.record.endpoint);
  }
  return out;
}

}  // namespace shoal::worker
