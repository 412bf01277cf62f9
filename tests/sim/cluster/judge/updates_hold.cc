#include "tests/sim/cluster/judge/updates_hold.h"

#include <algorithm>
#include <string>
#include <variant>

namespace shoal::cluster_sim::judge {
namespace {

// Before updates have run for this long, the leader must wait for each healthy node that is not
// down, also across an election.
constexpr Duration kLeastUpdatePatience = 8s;
// A node may still be declared down this long after its fault has ended.
constexpr Duration kFaultAftermath = 20s;
constexpr Duration kCatchUpLimit = 15s;

}  // namespace

bool UpdatesHold::is_member(HostIndex host) const {
  const NodeFacts& node = *truth_.host(host).node;
  return node.member.holds() && node.stored.id == node_of(host);
}

bool UpdatesHold::has_endpoint(const NodeId& node, const NetworkId& network) const {
  return std::ranges::any_of(truth_.history().endpoints(), [&](const auto& each) {
    return each.second.node_id == node && each.second.network_id == network;
  });
}

// The managers alone cannot release themselves from a promise, so a user must have asked too.
bool UpdatesHold::is_undone(const NetworkFacts& network, const Promise& promise) const {
  const manager::NetworkUpdate& update = network.stored.update;
  const bool goal = update.stage == manager::NetworkUpdate::Stage::kCheck
                        ? update.to != manager::OverlayTransport::kVxlan
                        : network.is_encrypted();
  const auto asks = [&](const NetworkRequest& each) {
    return each.network == network.stored.spec.name && each.encrypts == goal;
  };
  return goal != promise.encrypted && std::ranges::any_of(ledger_.network_requests, asks);
}

void UpdatesHold::note_running() {
  const auto runs = [this](const auto& each) {
    return facts_of(each.first).stored.update.is_running();
  };
  running_.set(std::ranges::any_of(watches_, runs), truth_.now());
}

void UpdatesHold::note_silent(Watch& watch) const {
  const Instant recently = truth_.now() - kFaultAftermath;
  const bool overdue = running_.age(truth_.now()) >= kLeastUpdatePatience;
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    const HostTruth& own = truth_.host(host);
    if (!own.healthy() || own.cut_off.holds() || own.changed >= recently ||
        own.node->down.ended >= recently || truth_.disorder() ||
        (overdue && !truth_.is_informed(host))) {
      watch.silent.insert(node_of(host));
    }
  }
}

void UpdatesHold::applied(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const stored = std::get_if<manager::Network>(&change.object);
    if (stored == nullptr) continue;
    const NetworkFacts& network = facts_of(stored->id);
    if (network.removed) watches_.erase(stored->id);
    if (network.removed || !network.was_updated()) continue;
    Watch& watch = watches_[stored->id];
    note_silent(watch);
    // After a recovery, a node's report encrypts an overlay in one step, so that no node goes back
    // to cleartext. The nodes then switch in their own time.
    const manager::NetworkUpdate& update = stored->update;
    if (update.id == stored->version && update.from != update.to &&
        update.stage == manager::NetworkUpdate::Stage::kFinish) {
      for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
        watch.silent.insert(node_of(host));
      }
    }
    note_running();
    if (watch.promise && is_undone(network, *watch.promise)) watch.promise.reset();
    if (stored->update.is_running()) continue;
    watch.unlisted = watch.silent;
    std::erase_if(watch.unlisted,
                  [&](const NodeId& node) { return has_endpoint(node, stored->id); });
  }
}

// The recovered state may be older than any update, and each node learns of it in its own time.
void UpdatesHold::recovered() {
  for (auto& [network, watch] : watches_) {
    watch.promise.reset();
    for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
      watch.silent.insert(node_of(host));
    }
  }
}

void UpdatesHold::check_promise(const NetworkId& network, const Watch& watch, HostIndex host) {
  const std::optional<Promise>& promise = watch.promise;
  const KernelTables& kernel = kernel_of(host);
  if (!promise || promise->lagging.contains(node_of(host)) || !is_member(host) ||
      kernel.uses_only(network, promise->encrypted)) {
    return;
  }
  const std::string rest = " on " + facts_of(network).stored.spec.name +
                           ", although `network update` has returned without naming it";
  if (!promise->encrypted) {
    verdicts_.violation("transport/still-encrypted", host_name(host) + " uses the tunnel" + rest);
  } else if (kernel.is_encrypted(network)) {
    verdicts_.violation("transport/cleartext-accepted",
                        host_name(host) + " accepts cleartext" + rest);
  } else {
    verdicts_.violation("transport/cleartext-sent", host_name(host) + " sends cleartext" + rest);
  }
}

void UpdatesHold::check_peers(const NetworkId& network, const Watch& watch, HostIndex host) {
  const auto answers = [&](HostIndex each) {
    return is_member(each) && !watch.silent.contains(node_of(each)) &&
           has_endpoint(node_of(each), network);
  };
  const KernelTables& own = kernel_of(host);
  for (HostIndex other = 0; other < truth_.hosts().size(); ++other) {
    const KernelTables& peer = kernel_of(other);
    if (own.is_encrypted(network) == peer.is_encrypted(network) || !own.has_interface(network) ||
        !peer.has_interface(network)) {
      continue;
    }
    verdicts_.saw("two hosts send by different transports");
    if (!own.disagrees_with(peer, network) || !answers(host) || !answers(other)) continue;
    verdicts_.violation("transport/hosts-lose-each-other",
                        host_name(host) + " and " + host_name(other) +
                            " both answer, but one drops the other's frames on " +
                            facts_of(network).stored.spec.name);
  }
}

void UpdatesHold::programmed(HostIndex host) {
  for (const auto& [network, watch] : watches_) {
    check_promise(network, watch, host);
    check_peers(network, watch, host);
  }
}

void UpdatesHold::check_refusal(const NetworkFacts& network, const NetworkRequest& request) {
  verdicts_.saw("an update of a network is refused");
  const auto may_have_changed = [&request](const NetworkRequest& each) {
    return each.network == request.network &&
           (each.uncertain || (&each != &request && each.ended >= request.asked));
  };
  if (network.edited < request.asked ||
      std::ranges::any_of(ledger_.network_requests, may_have_changed)) {
    return;
  }
  verdicts_.violation("transport/refused-but-changed",
                      request.network + " has changed, although the command failed with: " +
                          request.status.error().message);
}

void UpdatesHold::answered(const NetworkRequest& request) {
  const auto& networks = truth_.history().networks();
  const auto found = std::ranges::find_if(networks, [&request](const auto& each) {
    return !each.second.removed && each.second.stored.spec.name == request.network;
  });
  if (found == networks.end() || truth_.history().last_recovery() >= request.asked) return;
  const NetworkFacts& network = found->second;
  const manager::NetworkUpdate& update = network.stored.update;
  Promise promise{request.encrypts, request.named};
  if (!request.status.ok()) {
    // Without force, the command fails if a node lags. The promise holds for the others.
    const bool stored = update.id == request.update && !update.is_running() &&
                        update.refusal.empty() && !update.unconfirmed.empty();
    if (!stored) {
      if (!request.uncertain) check_refusal(network, request);
      return;
    }
    promise.lagging.insert(update.unconfirmed.begin(), update.unconfirmed.end());
  }
  if (!promise.lagging.empty()) verdicts_.saw("an update of a network leaves a node behind");
  if (is_undone(network, promise) || truth_.split().holds()) return;
  Watch& watch = watches_[found->first];
  promise.lagging.insert(watch.unlisted.begin(), watch.unlisted.end());
  watch.promise = std::move(promise);
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    check_promise(found->first, watch, host);
  }
}

void UpdatesHold::check() {
  note_running();
  if (truth_.split().holds()) recovered();
  for (auto& [id, watch] : watches_) {
    const NetworkFacts& network = facts_of(id);
    const bool runs = network.stored.update.is_running();
    const bool due = !runs && truth_.now() - network.stepped >= kCatchUpLimit;
    for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
      if (!is_member(host) || !truth_.is_informed(host)) continue;
      watch.silent.erase(node_of(host));
      if (watch.promise) watch.promise->lagging.erase(node_of(host));
      if (!due || kernel_of(host).uses_only(id, network.is_encrypted())) continue;
      verdicts_.violation(
          "transport/stays-behind",
          host_name(host) + " has not caught up with the update of " + network.stored.spec.name);
    }
    if (runs) note_silent(watch);
  }
}

}  // namespace shoal::cluster_sim::judge
