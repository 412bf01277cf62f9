#include "tests/sim/cluster/judge/names_are_true.h"

#include <algorithm>
#include <optional>
#include <variant>

namespace shoal::cluster_sim::judge {
namespace {

// A host changes its names and its routes one after the other.
constexpr Duration kStrangerLimit = 3s;
constexpr Duration kStaleLimit = 30s;

}  // namespace

void NamesAreTrue::applied(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const lease = std::get_if<manager::Endpoint>(&change.object);
    const ContainerFacts* const facts = lease != nullptr ? containers_.owner_of(*lease) : nullptr;
    if (facts == nullptr || change.removed) continue;
    names_.insert(lease->spec.name);
    Claim& claim = claims_[{lease->spec.name, lease->addresses.front().ip}];
    claim.network = lease->network_id;
    if (std::ranges::count(claim.owners, facts->asked) == 0) claim.owners.push_back(facts->asked);
  }
}

void NamesAreTrue::check_stranger(const Answer& answer, const NetworkId& network) {
  const auto& [own, name, address] = answer;
  const auto [host, interface] = receiver_of(truth_.cluster(), own, network, address);
  if (interface == nullptr) return;
  const Standalone* const receiver = containers_.owner_of(host, *interface);
  if (receiver != nullptr && receiver->names.contains(name)) return;
  if (!strangers_.overdue(answer, containers_.ailing(own).ended, kStrangerLimit,
                          truth_.excuse_for(address)))
    return;
  verdicts_.violation("name/leads-to-a-stranger", "on " + host_name(own) + ", " + name +
                                                      " leads to " + interface->name + " on " +
                                                      host_name(host) + " (" + address.str() + ")");
}

// During a rename, the container may answer to its old name or to its new one.
bool NamesAreTrue::answers_to(const Standalone& container, const std::string& name,
                              const Ip& address) const {
  if (!containers_.runs(container)) return false;
  const containers::Container& record = containers_.stored(container)->record.container;
  const auto has_address = [&address](const auto& each) {
    return each.second.addresses.front().ip == address;
  };
  return (record.spec().name() == name || record.status().renaming()) &&
         std::ranges::any_of(containers_.interfaces(container), has_address);
}

void NamesAreTrue::check_stale(const Answer& answer, const Claim& claim) {
  const auto& [own, name, address] = answer;
  Instant event = truth_.host(own).changed;
  std::optional<Exception> exception;
  for (const Standalone* const owner : claim.owners) {
    if (answers_to(*owner, name, address)) return;
    const HostTruth& host = truth_.host(owner->host);
    event = std::max(event, host.changed);
    if (!host.powered) continue;
    if (!truth_.reaches(own, owner->host)) return;
    if (!host.programs || !host.containerd_works || !host.disk_works) {
      exception = Exception::kUnobservedExit;
    }
    if (truth_.are_strangers(own, owner->host)) exception = Exception::kOutdatedKeys;
  }
  if (truth_.disorder()) exception = truth_.disorder();
  if (!stale_.overdue(answer, event, kStaleLimit, exception)) return;
  const Standalone& last = *claim.owners.back();
  verdicts_.violation("name/outlives-its-container/" + truth_.trouble_between(own, last.host),
                      "on " + host_name(own) + ", " + name + " still resolves to " + address.str() +
                          " of " + last.id + " on " + host_name(last.host));
}

void NamesAreTrue::check() {
  if (names_.empty()) return;
  Cluster& cluster = truth_.cluster();
  uint64_t answers = 0;
  for (HostIndex own = 0; own < truth_.hosts().size(); ++own) {
    if (!truth_.host(own).healthy()) continue;
    for (const Client& client : clients_inside(cluster, own)) {
      for (const std::string& name : names_) {
        for (const Ip& address : cluster.machine(own).data_plane.resolve(*client.space, name)) {
          ++answers;
          const auto claim = claims_.find({name, address});
          if (claim == claims_.end()) {
            verdicts_.violation("name/never-leased", name + " resolves to " + address.str());
            continue;
          }
          check_stranger({own, name, address}, claim->second.network);
          check_stale({own, name, address}, claim->second);
        }
      }
    }
  }
  if (answers > 0) verdicts_.saw("a client resolves a container's name", answers);
  strangers_.end_round();
  stale_.end_round();
}

}  // namespace shoal::cluster_sim::judge
