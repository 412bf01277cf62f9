#include "tests/sim/cluster/judge/leases_last.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "tests/sim/cluster/operator.h"

namespace shoal::cluster_sim::judge {
namespace {

constexpr Duration kReturnLimit = 30s;
// After starts that failed, Docker's delay between two restarts may have reached a minute.
constexpr Duration kLongestRestartDelay = 1min;
constexpr Duration kReleaseLimit = 20s;

}  // namespace

bool LeasesLast::was_forced(const manager::Endpoint& lease) const {
  return std::ranges::any_of(containers_.ledger().forced, [&](const ForcedDisconnect& request) {
    const std::optional<Status>& outcome = *request.outcome;
    const bool may_apply =
        request.asked + Operator::kDeadline >= truth_.now() || !outcome ||
        (!outcome->ok() && outcome->error().code == ErrorClass::kDeadlineExceeded);
    return may_apply && request.name == lease.spec.name &&
           request.network == truth_.history().network_name(lease.network_id);
  });
}

// The fixed address of another container is not free, even while that container is stopped.
bool LeasesLast::is_free_for(const ContainerFacts& facts, const NetworkId& network,
                             const Ip& address) const {
  const auto holds = [&](const auto& each) {
    const manager::Endpoint& lease = each.second;
    return lease.network_id == network && lease.addresses.front().ip == address &&
           containers_.owner_of(lease) != &facts;
  };
  const auto reserves = [&](const auto& each) { return each.second.fixed == address; };
  return std::ranges::none_of(truth_.history().endpoints(), holds) &&
         std::ranges::none_of(containers_.ledger().containers, reserves);
}

void LeasesLast::released(const ContainerFacts& facts, const manager::Endpoint& lease) {
  Past& past = past_of(facts, lease.network_id);
  // A restore has brought back a lease that the container had given up.
  const auto kept = facts.kept.find(lease.network_id);
  if (truth_.history().is_rewound(lease.id) &&
      (kept == facts.kept.end() || kept->second.id != lease.id || replaced_.contains(lease.id))) {
    return;
  }
  if (!was_forced(lease)) {
    past.released = truth_.now();
    return;
  }
  if (facts.due.holds()) past.banned = truth_.now();
  containers_.acquit(*facts.asked);
}

void LeasesLast::allocated(const ContainerFacts& facts, const manager::Endpoint& lease) {
  const Standalone& container = *facts.asked;
  const Ip& address = lease.addresses.front().ip;
  Past& past = past_of(facts, lease.network_id);
  const auto lifts_ban = [&](const ContainerRequest& each) { return each.ended >= past.banned; };
  if (past.banned != kLongAgo && std::ranges::none_of(container.requests, lifts_ban)) {
    verdicts_.violation("lease/returns-after-force",
                        container.id + " was disconnected by force, and reconnects by itself");
  }
  if (container.fixed && container.fixed != address &&
      container.networks.front() == truth_.history().network_name(lease.network_id)) {
    verdicts_.violation("lease/not-the-fixed-address", container.id + " gets " + address.str());
  }
  if (const auto kept = facts.kept.find(lease.network_id); kept != facts.kept.end()) {
    if (kept->second.id != lease.id) replaced_.insert(kept->second.id);
    // Its node may or may not have saved the addresses that came after the last settled run.
    std::set<Ip> remembered{kept->second.addresses.front().ip};
    for (const auto& [earlier, when] : past.addresses) {
      if (when >= facts.due.began) remembered.insert(earlier);
    }
    const auto is_free = [&](const Ip& ip) { return is_free_for(facts, lease.network_id, ip); };
    if (remembered.contains(address)) {
      verdicts_.saw("a container gets its last address back");
    } else if (std::ranges::all_of(remembered, is_free)) {
      displaced_[lease.id] = kept->second.addresses.front().ip;
    } else {
      verdicts_.saw("a container's last address is taken");
    }
  }
  past.addresses[address] = truth_.now();
}

void LeasesLast::applied(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const lease = std::get_if<manager::Endpoint>(&change.object);
    const ContainerFacts* const facts = lease != nullptr ? containers_.owner_of(*lease) : nullptr;
    if (facts == nullptr) continue;
    // A rename removes the endpoint and adds it again.
    if (!truth_.history().endpoints().contains(lease->id)) {
      released(*facts, *lease);
    } else if (known_.insert(lease->id).second) {
      allocated(*facts, *lease);
    }
  }
}

void LeasesLast::recovered() {
  const auto& leases = truth_.history().endpoints();
  for (const auto& [id, facts] : containers_.all()) {
    if (!facts.due.holds()) continue;
    for (const auto& [network, kept] : facts.kept) {
      if (leases.contains(kept.id)) continue;
      verdicts_.saw("a lease is newer than the backup");
      const auto is_rival = [&, &own = facts, &interface = kept](const auto& each) {
        const manager::Endpoint& lease = each.second;
        return lease.network_id == interface.network && containers_.owner_of(lease) != &own &&
               (lease.addresses.front() == interface.addresses.front() ||
                own.asked->names.contains(lease.spec.name));
      };
      if (std::ranges::none_of(leases, is_rival)) continue;
      verdicts_.excuse(Exception::kNewerLease);
      containers_.acquit(*facts.asked);
    }
  }
}

void LeasesLast::starting(HostIndex host, const Container& container) {
  const std::string& id = container.record.container.id();
  const ContainerFacts& facts = containers_.all().at(id);
  const HostTruth& own = truth_.host(host);
  const bool rebooted = std::exchange(boots_[id], own.boots) != own.boots;
  if (facts.due.holds() && (own.cut_off.holds() || !truth_.quorum().holds())) {
    verdicts_.saw(rebooted ? "a container boots without a manager"
                           : "a container restarts without a manager");
  }
  for (const auto& [network, interface] : containers_.interfaces(*facts.asked)) {
    if (!displaced_.contains(interface.id)) continue;
    verdicts_.violation("lease/address-not-returned",
                        id + " gets " + interface.addresses.front().ip.str() +
                            " although its last address " + displaced_.at(interface.id).str() +
                            " was free");
  }
  const Instant informed = std::max({own.node->member.ended, own.changed, own.cut_off.ended,
                                     truth_.quorum().began, truth_.heavy_loss().ended});
  if (own.node->removed() && !own.node->rewound && own.ailment.empty() &&
      truth_.trouble_of_managers().empty() && informed <= truth_.now() - kTimeToLearn &&
      !containers_.interfaces(*facts.asked).empty()) {
    verdicts_.violation("lease/used-after-removal",
                        id + " starts on an overlay of the removed node " + host_name(host));
  }
}

std::string LeasesLast::circumstance(const Standalone& container) const {
  return first_of({truth_.trouble_of(container.host), truth_.trouble_of_managers()});
}

void LeasesLast::check_restarts(const ContainerFacts& facts) {
  for (const ContainerRequest& request : facts.asked->requests) {
    if (request.kind != ContainerRequest::Kind::kRestart || request.asked < facts.due.began ||
        request.status.ok()) {
      continue;
    }
    verdicts_.violation(
        "lease/restart-fails/" + circumstance(*facts.asked),
        "the restart of " + facts.asked->id + " fails: " + request.status.error().message);
    return containers_.acquit(*facts.asked);
  }
}

void LeasesLast::check_kept(const ContainerFacts& facts) {
  const std::string& id = facts.asked->id;
  for (const auto& [network, kept] : facts.kept) {
    if (past_of(facts, network).released < facts.due.began) continue;
    verdicts_.violation("lease/released-early", "the lease of " + kept.addresses.front().ip.str() +
                                                    " is released although nobody stopped " + id);
  }
  for (const auto& [network, interface] : containers_.interfaces(*facts.asked)) {
    const worker::LocalEndpoint& kept = facts.kept.at(network);
    if (interface.addresses != kept.addresses) {
      verdicts_.violation("lease/address-changes", id + " moves from " +
                                                       kept.addresses.front().ip.str() + " to " +
                                                       interface.addresses.front().ip.str());
    }
    if (interface.mac != kept.mac) verdicts_.violation("lease/mac-changes", id + " has a new MAC");
  }
}

void LeasesLast::check_runs(const ContainerFacts& facts) {
  const Standalone& container = *facts.asked;
  const Period& ailing = containers_.ailing(container.host);
  const bool runs = containers_.runs(container);
  if (ailing.holds() || (runs && containers_.interfaces(container).size() == facts.kept.size()))
    return;
  const bool backs_off = containers_.impaired(container.host).ended >= facts.seen_running;
  const Duration limit = kReturnLimit + (backs_off ? kLongestRestartDelay : Duration());
  std::optional<Exception> exception;
  if (truth_.host(container.host).unproven) exception = Exception::kPossibleClone;
  if (!down_.overdue(container.id, ailing.ended, limit, exception)) return;
  const std::string where = container.id + " on " + host_name(container.host);
  if (runs) {
    return verdicts_.violation("lease/off-its-network/" + circumstance(container),
                               where + " runs without one of its networks");
  }
  verdicts_.violation("lease/stays-down/" + circumstance(container),
                      where + " does not run again: " +
                          containers_.stored(container)->record.container.status().error());
}

void LeasesLast::check_left_over(const ContainerFacts& facts, const manager::Endpoint& lease) {
  const Standalone& container = *facts.asked;
  const HostTruth& host = truth_.host(container.host);
  const Container* const stored = containers_.stored(container);
  const bool active =
      stored != nullptr && (stored->runs() || containers_.is_listed_as_restarting(container));
  if (active || std::ranges::any_of(container.requests, &ContainerRequest::is_open)) return;
  // A node that has left keeps its leases until it is removed.
  if (lease.node_id != host.node->stored.id) return;
  if (!host.healthy() || host.managed.age(truth_.now()) < kTimeToLearn ||
      !truth_.trouble_of_managers().empty()) {
    return;
  }
  const auto exception = truth_.disorder();
  if (!left_over_.overdue(lease.id, host.changed, kReleaseLimit, exception)) return;
  verdicts_.violation(stored != nullptr ? "lease/held-while-stopped" : "lease/held-after-removal",
                      container.id + " still holds " + lease.addresses.front().ip.str());
}

void LeasesLast::check() {
  if (containers_.all().empty()) return;
  for (const auto& [id, facts] : containers_.all()) {
    if (!facts.due.holds()) continue;
    // A fault of the host may still put the restart in doubt.
    if (!containers_.is_restarting(*facts.asked)) {
      check_restarts(facts);
      if (!facts.due.holds()) continue;
      check_kept(facts);
    }
    check_runs(facts);
  }
  for (const auto& [id, lease] : truth_.history().endpoints()) {
    if (const ContainerFacts* const facts = containers_.owner_of(lease))
      check_left_over(*facts, lease);
  }
  down_.end_round();
  left_over_.end_round();
}

}  // namespace shoal::cluster_sim::judge
