// The Dispatcher decides here which host gets a node's session when two hosts may have the node's
// state. docs/protocol/sessions.md explains the rules.
#include <algorithm>
#include <utility>

#include "base/types/format.h"
#include "manager/dispatcher/dispatcher.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

// A gossip packet that arrives this soon after a registration may have been sent before it.
constexpr Duration kGossipInFlight = std::chrono::milliseconds(500);

// Names a host in a warning.
std::string host_text(const NodeDescription& description, const NodeAddresses& addresses) {
  constexpr size_t kMaxHostname = 64;
  const std::string name = description.hostname.substr(0, kMaxHostname);
  return addresses.gossip ? name + " at " + addresses.gossip->ip.str() : name;
}

}  // namespace

void Dispatcher::registered(StreamId stream, NodeDescription description, NodeAddresses addresses,
                            Instant now, HostClaim host, SessionOrigin origin,
                            std::optional<PartOffer> offer) {
  const auto it = sessions_.find(stream);
  if (it == sessions_.end()) return;
  Session& session = it->second;
  const NodeId node = session.node;
  if (!registrations_.contains(node)) {
    close(stream, permission_denied("node " + node.str() +
                                    " is not part of the cluster: it was removed; run `shoal leave "
                                    "--force` on it, and join it again"));
    return;
  }
  if (refuse_outdated(stream, description)) return;
  if (const Status own = check_tunnel_key(node, description.tunnel_key); !own) {
    return close(stream, own.error());
  }
  // One attempt per host is enough, and an abandoned one must not displace its successor.
  for (const auto& [other, claim] : std::map(claims_)) {
    if (other != stream && sessions_.at(other).node == node && claim.host.host_id == host.host_id) {
      close(other, conflict("node " + node.str() + " opened a newer session"));
    }
  }
  Duration wait = kChallengeTime;
  // The original's daemon may be restarting. That cannot be the case for the leader's own node.
  if (host.unconfirmed && node != self_ && !liveness_.is_down(node)) {
    wait = std::clamp(liveness_.deadline(node) - now, kChallengeTime, kMaxWaitForOriginal);
  }
  unregistered_.erase({session.register_by, stream});
  if (encode_part_ != nullptr) session.offer = std::move(offer);
  claims_[stream] = {
      std::move(description), std::move(addresses), std::move(host), now, now + wait, origin};
  judge_claim(stream, now);
}

// The node is then cut off like any other without a session, and this warning gives the reason.
bool Dispatcher::refuse_outdated(StreamId stream, const NodeDescription& description) {
  const Status allowed = check_node_version(store_, description);
  if (allowed) return false;
  const NodeId node = sessions_.at(stream).node;
  close(stream, allowed.error());
  if (by_node_.contains(node)) return true;
  board_.report(node,
                {{Code::kVersionMismatch,
                  format("the node gets no session, because it runs Shoal {} and the cluster "
                         "needs {} or later",
                         printable(description.version), release_name(cluster_version(store_))),
                  format("install Shoal {} on the node", release_name(state_version()))}});
  return true;
}

// A node may have registered with the previous release while the version was being raised.
void Dispatcher::close_outdated_streams() {
  for (const auto& [stream, claim] : std::map(claims_)) refuse_outdated(stream, claim.description);
  for (const auto& [node, stream] : std::unordered_map(by_node_)) {
    refuse_outdated(stream, *description_of(node));
  }
}

Dispatcher::Verdict Dispatcher::verdict_on(StreamId stream, Instant now) const {
  const Claim& claim = claims_.at(stream);
  const HostClaim& host = claim.host;
  const NodeId& node = sessions_.at(stream).node;
  const Registration& known = registrations_.at(node);
  const std::optional<StreamId> held = stream_of(node);
  if (host.clone) return Verdict::kRefuse;
  if (held) {
    const Session& holder = sessions_.at(*held);
    const bool same_host = holder.host_id == host.host_id;
    const bool same_address = known.addresses && known.addresses->gossip == claim.addresses.gossip;
    // The older stream is one whose end has not been noticed yet.
    if (*held == stream || (same_address && same_host)) {
      return Verdict::kAdmit;
    }
    if (host.is_original() && !same_host && now < holder.probation_until) return Verdict::kDisplace;
    if (liveness_.last_message(node) > claim.since) return Verdict::kRefuse;
  }
  if (host.refused && !liveness_.is_down(node)) return Verdict::kRefuse;
  if (host.is_silent() && liveness_.last_gossip(node) > claim.since + kGossipInFlight) {
    return Verdict::kRefuse;
  }
  const bool contested = held || host.is_silent();
  return contested && now < claim.until ? Verdict::kWait : Verdict::kAdmit;
}

void Dispatcher::judge_claim(StreamId stream, Instant now) {
  const NodeId node = sessions_.at(stream).node;
  const Registration& known = registrations_.at(node);
  switch (verdict_on(stream, now)) {
    case Verdict::kWait:
      // The holder has to answer, and the claimant learns that it must keep waiting.
      if (const auto held = stream_of(node)) send_ack(*held);
      send_ack(stream);
      liveness_.ping(node);
      return;
    case Verdict::kRefuse: {
      const Claim& claim = claims_.at(stream);
      std::string original = store_.node_name(node);
      if (const Node* stored = store_.node(node)) {
        original = host_text(stored->description, stored->addresses);
      }
      return refuse_clone(stream, host_text(claim.description, claim.addresses), original, now);
    }
    case Verdict::kDisplace: {
      const Claim& claim = claims_.at(stream);
      refuse_clone(by_node_.at(node),
                   host_text(known.description.value_or(NodeDescription()),
                             known.addresses.value_or(NodeAddresses())),
                   host_text(claim.description, claim.addresses), now);
      break;
    }
    case Verdict::kAdmit:
      break;
  }
  admit(stream, now);
}

void Dispatcher::refuse_clone(StreamId stream, const std::string& clone,
                              const std::string& original, Instant now) {
  const NodeId node = sessions_.at(stream).node;
  if (board_.note_clone(node, clone, now)) new_clones_.push_back({node, clone});
  close(stream, already_exists("another host (" + original + ") already runs node " + node.str()));
}

void Dispatcher::judge_claims(Instant now) {
  if (claims_.empty() || now < next_judgement_) return;
  next_judgement_ = now + kChallengeInterval;
  std::vector<StreamId> streams;
  streams.reserve(claims_.size());
  for (const auto& [stream, claim] : claims_) streams.push_back(stream);
  for (const StreamId stream : streams) judge_claim(stream, now);
}

void Dispatcher::admit(StreamId stream, Instant now) {
  Claim claim = std::move(claims_.extract(stream).mapped());
  Session& session = sessions_.at(stream);
  const NodeId node = session.node;
  if (const auto old = by_node_.find(node); old != by_node_.end() && old->second != stream) {
    close(old->second, conflict("node " + node.str() + " opened a newer session"));
  }
  by_node_[node] = stream;
  session.registered = true;
  if (!session.announced && store_.recovering_nodes().contains(node) &&
      store_.node(node)->recovery.must_report()) {
    session.holdings = HoldingsStage::kAsked;
  }
  // A returning node must report its ended tasks before their evictions are undone.
  queue_greeting(stream, liveness_.is_down(node));
  session.ack_due = false;
  session.host_id = std::move(claim.host.host_id);
  session.probation_until =
      now +
      (claim.host.unconfirmed ? kCopyProbation : std::min(claim.host.probation, kCopyProbation));
  liveness_.session_opened(node, now);
  nat_.registered(node, claim.description, claim.addresses, claim.origin, now);
  Registration& known = registrations_.at(node);
  known.description = std::move(claim.description);
  known.addresses = std::move(claim.addresses);
  board_.report(node, {});
  reconsider(node);
}

}  // namespace shoal::manager
