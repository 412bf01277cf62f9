#include "worker/assembly/worker.h"

#include <algorithm>

#include "worker/policy/policy_resolver.h"

namespace shoal::worker {

Worker::Worker(const WorkerConfig& config, Ports ports)
    : context_{{config.self, ports.clock, ports.make_timer, ports.on_change,
                AssignmentFeed(
                    [this](RoundKind kind, uint64_t round) {
                      if (context_.lifetime.ended()) return;
                      ManagerCalls& managers = context_.ports.managers;
                      if (kind == RoundKind::kServices)
                        return managers.tell_services_in_place(round);
                      managers.tell_identities_in_place(round);
                    },
                    config.self)},
               std::move(ports)},
      resolver_(std::make_unique<PolicyResolver>(context_.catalogue())),
      liveness_(config.self),
      peers_(context_.ports.sandboxes.names(), config.data_path, liveness_),
      kernel_(
          context_, [this] { return desired_.build(); }, [this] { lan_.leave_unused(); }),
      lan_(config.self, config.claims_dir, context_.ports.clock, context_.ports.make_timer(),
           [this] { kernel_.mark_dirty(); }),
      services_(context_, context_.ports.sandboxes, context_.ports.balance,
                [this](const NetworkId& id, const Ip& ip) { return tracker_.may_have(id, ip); }),
      cache_(context_, context_.ports.disk, *resolver_, [this] { return membership_.seeds(); }),
      policies_(context_.assignments, *resolver_, kernel_),
      tracker_(context_, liveness_, peers_, lan_, services_, kernel_),
      membership_(context_, tracker_,
                  {.started =
                       [this](gossip::Gossip& gossip) {
                         driver_.advertise_all();
                         lan_.set_gossip(&gossip);
                         context_.ports.on_gossip_started();
                       },
                   .stopping = [this] { lan_.set_gossip(nullptr); },
                   .allowed_changed = [this] { kernel_.mark_dirty(); },
                   .seeds_changed = [this] { cache_.save_cluster_soon(); }}),
      sites_(context_, config.data_path, config.local.value_or(config.data_path), peers_,
             membership_, kernel_, [this] { driver_.advertise_all(); }),
      desired_(context_, kernel_, {*resolver_, peers_, lan_, tracker_, membership_, sites_}),
      driver_(context_, {kernel_, desired_, cache_, services_, peers_, membership_, sites_}) {}

Worker::~Worker() { stop(); }

void Worker::start(OverlayRecords state, std::optional<ClusterInfo> cluster,
                   Assignments assignments) {
  const uint64_t epoch = state.epoch;
  assignments.complete = true;
  context_.assignments.preload(assignments);
  resolver_->restore(assignments);
  sites_.update();
  driver_.restore(std::move(state));
  // Without a cache, the VIPs stay as they are until a leader sends the services.
  if (cluster) services_.follow({}, {});
  driver_.resume();
  membership_.start(epoch, cluster ? cluster->gossip_seeds : std::vector<HostPort>());
  if (cluster) on_cluster(std::move(*cluster));
  tracker_.start(membership_);
  kernel_.mark_dirty();
}

void Worker::stop() {
  if (context_.lifetime.ended()) return;
  cache_.flush();
  context_.lifetime.end();
  policies_.stop();
  driver_.stop();
  membership_.stop();
}

void Worker::on_cluster(ClusterInfo cluster) {
  const bool first = !context_.cluster;
  const uint16_t port_before = context_.cluster ? context_.cluster->data_path_port : 0;
  const ClusterInfo& current = context_.cluster.emplace(std::move(cluster));
  membership_.on_cluster();
  for (const NodeId& node : current.removed_nodes) tracker_.on_removed(node);
  if (current.data_path_port != port_before) kernel_.mark_dirty();
  // A node that has just joined must find the others again after a crash.
  if (first) return cache_.save_now();
  cache_.save_cluster_soon();
}

void Worker::on_endpoint_gone(const EndpointId& id, const std::string& reason) {
  const SandboxEndpoint* const own = sandboxes().table().find(id);
  if (own != nullptr && !own->record.endpoint.task_id.empty()) {
    context_.ports.on_task_gone(own->record.endpoint.task_id);
  }
  context_.ports.sandboxes.on_namespace_gone(id, reason);
}

std::vector<std::string> Worker::warnings() const {
  std::vector<std::string> out;
  if (!membership_.error().empty()) out.push_back("cannot start gossip: " + membership_.error());
  for (const auto* problems : {&kernel_.problems(), &services_.problems()}) {
    out.insert(out.end(), problems->begin(), problems->end());
  }
  return out;
}

WorkerSnapshot Worker::snapshot() const {
  WorkerSnapshot out;
  out.cluster = context_.cluster;
  if (const gossip::Gossip* const gossip = membership_.running()) out.members = gossip->members();
  out.networks = catalogue().networks().size();
  out.endpoints = static_cast<size_t>(std::ranges::count_if(
      context_.locals(), [](const auto& item) { return item.second.attached(); }));
  out.peers = peers_.size();
  out.releases = driver_.pending_releases();
  out.warnings = warnings();
  const Sandboxes::Counters& operations = context_.ports.sandboxes.counters(Scope::kOverlay);
  out.counters = {{"worker_attaches_total", operations.attaches},
                  {"worker_attach_failures_total", operations.attach_failures},
                  {"worker_detaches_total", operations.detaches},
                  {"worker_orphans_released_total", driver_.orphans_released()},
                  {"worker_bad_records_total", tracker_.bad_records()}};
  for (const auto& [reason, count] : kernel_.drops()) {
    out.counters["encrypted_dropped_" + reason + "_total"] = count;
  }
  membership_.add_counters(out.counters);
  return out;
}

}  // namespace shoal::worker
