#include "worker/overlay/peer_tracker.h"

#include <algorithm>

#include "base/runtime/log.h"

namespace shoal::worker {

PeerTracker::PeerTracker(WorkerContext& context, PeerLiveness& liveness, Peers& peers,
                         LanChannel& lan, Services& services, KernelSync& kernel)
    : context_(context),
      liveness_(liveness),
      peers_(peers),
      lan_(lan),
      services_(services),
      kernel_(kernel),
      adopt_timer_(context.ports.make_timer()),
      return_timer_(context.ports.make_timer()) {
  // A host that tries a backup has the gossip keys, and its leases would outrank those in use.
  peers_.ignore_if([this](const NodeId& owner, const EndpointRecord& record) {
    return record.rank.generation > context_.ports.generation() &&
           !context_.catalogue().nodes().contains(owner);
  });
  const auto on_change = [this](const AssignmentChange& change) {
    if (change.nodes && peers_.reconsider()) kernel_.mark_dirty();
    std::set<NodeId> nodes;
    for (const BackendChange& backend : change.backends) nodes.insert(backend.either().node);
    for (const NodeId& node : nodes) {
      if (liveness_.kept().contains(node)) update_kept_backends(node);
    }
  };
  context.assignments.subscribe(AssignmentStage::kPeers, "peers", on_change);
}

void PeerTracker::start(const GossipMembership& membership) {
  adopted_ = context_.locals().empty();
  adopt_later(membership);
  const auto on_change = [this, &membership](const AssignmentChange& change) {
    check_new_nodes(change, membership);
  };
  context_.assignments.subscribe(AssignmentStage::kPeers, "discovery", on_change);
}

// Gossip may never find a node that joins later either, so its first backend repeats the check.
void PeerTracker::check_new_nodes(const AssignmentChange& change,
                                  const GossipMembership& membership) {
  for (const BackendChange& backend : change.backends) {
    const NodeId& node = backend.either().node;
    if (context_.catalogue().backends_on(node).empty()) {
      nodes_with_backends_.erase(node);
    } else if (nodes_with_backends_.insert(node).second && !adopt_pending_) {
      adopt_later(membership);
    }
  }
}

void PeerTracker::adopt_later(const GossipMembership& membership) {
  adopt_pending_ = true;
  context_.wake_after(*adopt_timer_, kAdoptGrace, [this, &membership] { adopt(membership); });
}

// A node that hears no other node, or has lost its cache, cannot tell which peers are gone. It
// keeps what it found in the kernel, unless it is the only node of its cluster.
void PeerTracker::adopt(const GossipMembership& membership) {
  adopt_pending_ = false;
  if (membership.running() == nullptr) adopt_later(membership);
  const Catalogue& catalogue = context_.catalogue();
  bool informed = context_.cluster && catalogue.nodes().size() == 1;
  if (const gossip::Gossip* const gossip = membership.running()) {
    const std::vector<gossip::MemberInfo> members = gossip->members();
    informed = informed || std::ranges::count(members, gossip::MemberState::kAlive,
                                              &gossip::MemberInfo::state) > 0;
    for (const NodeId& node : liveness_.on_discovery_timeout(catalogue.services(), members)) {
      log::info("worker", "leaving out the tasks of a node that gossip has not found node={}",
                node.str());
      services_.set_missing(node, true);
      context_.notify_change();
    }
  }
  if (adopted_) return;
  // A kept node can announce its endpoints only when its daemon is back.
  for (const auto& [node, until] : liveness_.kept()) {
    informed = informed && peers_.hides_endpoints_of(node);
  }
  if (!informed) return adopt_later(membership);
  adopted_ = true;
  kernel_.mark_dirty();
}

// While a node's beacons arrive, its link works and only its daemon has stalled.
void PeerTracker::on_healed(const NodeId& member) {
  if (liveness_.state(member) == PeerState::kFailed) outages_.ended(member, context_.clock.now());
}

void PeerTracker::on_member(const gossip::MemberInfo& member) {
  context_.notify_change();
  log::info("worker", "gossip member changed node={} address={} state={}", member.id.str(),
            member.address.str(), gossip::to_string(member.state));
  lan_.on_member(member);
  const std::vector<manager::Node> none;
  apply(member.id,
        liveness_.on_member(member, context_.cluster ? context_.cluster->managers : none));
}

void PeerTracker::on_beacons(const NodeId& node, std::optional<WallTime> until) {
  const PeerEffects effects = liveness_.on_beacons(node, until);
  if (until) {
    update_kept_backends(node);
  } else {
    peers_.stop_keeping(node);
  }
  apply(node, effects);
  if (effects.missing.has_value()) context_.notify_change();
}

void PeerTracker::on_daemon_runs(const NodeId& node) {
  const PeerEffects effects = liveness_.on_daemon_runs(node);
  if (!effects.missing.has_value()) return;
  log::info("worker", "leaving out the tasks of a node that runs but does not answer node={}",
            node.str());
  apply(node, effects);
  context_.notify_change();
}

void PeerTracker::on_removed(const NodeId& node) {
  outages_.forget(node);
  apply(node, liveness_.on_removed(node));
  lan_.drop_node(node);
}

void PeerTracker::apply(const NodeId& node, const PeerEffects& effects) {
  if (effects.hurry_session) context_.ports.managers.hurry();
  if (effects.doubt_manager) context_.ports.managers.doubt(*effects.doubt_manager);
  if (effects.missing.has_value()) services_.set_missing(node, *effects.missing);
  if (effects.await_endpoints && peers_.hides_endpoints_of(node)) {
    context_.wake_after(*return_timer_, kAdoptGrace, [this] {
      if (peers_.drop_hidden()) kernel_.mark_dirty();
    });
  }
  if (effects.drop_endpoints && peers_.drop_node(node)) kernel_.mark_dirty();
}

void PeerTracker::update_kept_backends(const NodeId& node) {
  std::set<TaskId> backends;
  for (const auto& [service, task] : context_.catalogue().backends_on(node)) backends.insert(task);
  peers_.keep(node, std::move(backends));
}

void PeerTracker::on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                           const Bytes& value) {
  if (owner == context_.self) return;  // The driver has added these DNS records already.
  if (network == withdrawal_table()) return context_.ports.on_withdrawal(owner, key, value);
  if (LanChannel::is_report(key)) {
    if (!lan_.on_entry(network, key, owner, value)) ++bad_records_;
    return;
  }
  Result<EndpointRecord> record = decode_record(value);
  if (!record) {
    ++bad_records_;
    log::warn("worker", "ignoring a malformed endpoint record from gossip node={}", owner.str());
    return;
  }
  if (peers_.upsert(network, context_.network_name(network), key, owner, std::move(*record))) {
    kernel_.mark_dirty();
  }
}

void PeerTracker::on_entry_removed(const NetworkId& network, const std::string& key,
                                   const NodeId& owner) {
  if (owner == context_.self) return;
  if (network == withdrawal_table()) return context_.ports.on_withdrawal(owner, key, {});
  if (LanChannel::is_report(key)) return lan_.on_entry_removed(network, key, owner);
  if (peers_.remove(network, key, owner)) kernel_.mark_dirty();
}

void PeerTracker::on_note(const NodeId& from, const Bytes& body) {
  if (context_.ports.on_note) context_.ports.on_note(from, body);
}

void PeerTracker::on_marked_datagram(const HostPort& from, ByteView datagram) {
  if (context_.ports.on_marked_datagram) context_.ports.on_marked_datagram(from, datagram);
}

bool PeerTracker::may_have(const NetworkId& network, const Ip& ip) const {
  if (!adopted_ || peers_.has_address(network, ip)) return true;
  const auto has_it = [&ip](const auto& local) {
    return std::ranges::count(local.second->record.endpoint.addresses, ip, &Prefix::ip) != 0;
  };
  return std::ranges::any_of(context_.ports.sandboxes.table().on_network(network), has_it);
}

}  // namespace shoal::worker
