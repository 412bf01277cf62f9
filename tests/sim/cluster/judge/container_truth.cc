#include "tests/sim/cluster/judge/container_truth.h"

#include <algorithm>
#include <utility>

namespace shoal::cluster_sim::judge {
namespace {

using Kind = ContainerRequest::Kind;
using Policy = PlannedContainer::Policy;

bool has_open_restart(const Standalone& container) {
  return std::ranges::any_of(container.requests, [](const ContainerRequest& request) {
    return request.kind == Kind::kRestart && request.is_open();
  });
}

}  // namespace

ContainerFacts& ContainerTruth::facts_of(const std::string& id) {
  return facts_.try_emplace(id, ContainerFacts{&ledger_.containers.at(id)}).first->second;
}

void ContainerTruth::follow_ledger() {
  for (const auto& [id, container] : ledger_.containers) facts_of(id);
}

void ContainerTruth::starting(const std::string& id) { facts_of(id).started = truth_.now(); }

void ContainerTruth::exited(const std::string& id, int code) {
  const Standalone& container = ledger_.containers.at(id);
  const bool ends =
      container.policy == Policy::kNo || (container.policy == Policy::kOnFailure && code == 0);
  if (ends && !has_open_restart(container)) acquit(container);
}

void ContainerTruth::acquit(const Standalone& container) {
  facts_of(container.id).due.set(false, truth_.now());
}

bool ContainerTruth::is_in_doubt(const ContainerFacts& facts) const {
  const Standalone& container = *facts.asked;
  const Period& ailment = ailing(container.host);
  const Machine& machine = truth_.cluster().machine(container.host);
  if (truth_.host(container.host).node != facts.node || facts.node->removed() ||
      !machine.identity || ledger_.leaving.contains(container.host) ||
      machine.markers.contains(node::membership::File::kLeaving)) {
    return true;
  }
  // This policy gives up after a start that fails, and promises nothing for a reboot.
  if (container.policy == Policy::kOnFailure && ailment.holds() && !runs(container)) return true;
  return std::ranges::any_of(container.requests, [&](const ContainerRequest& request) {
    if (request.kind == Kind::kStart || request.ended < facts.due.began) return false;
    if (request.kind != Kind::kRestart) return true;
    return ailment.ended >= request.asked && ailment.began - kSettleTime <= request.ended;
  });
}

bool ContainerTruth::has_settled(const ContainerFacts& facts) const {
  const Standalone& container = *facts.asked;
  const Instant since = std::max(facts.started, ailing(container.host).ended);
  if (!runs(container) || since > truth_.now() - kSettleTime) return false;
  if (is_restarting(container)) return false;
  const auto may_stop_it = [&facts](const ContainerRequest& request) {
    const bool harmless =
        request.kind == Kind::kStart || (request.kind == Kind::kRestart && request.status.ok());
    return !harmless && request.ended >= facts.started;
  };
  if (std::ranges::any_of(container.requests, may_stop_it)) return false;
  const auto is_leased = [this](const auto& each) {
    return truth_.history().endpoints().contains(each.second.id);
  };
  return std::ranges::count_if(interfaces(container), is_leased) == std::ssize(container.networks);
}

void ContainerTruth::refresh() {
  if (ledger_.containers.empty()) return;
  const Instant now = truth_.now();
  ledger_.end_abandoned(now);
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    const HostTruth& host = truth_.host(index);
    HostFacts& own = hosts_[index];
    const bool rebooted = std::exchange(own.boots, host.boots) != host.boots;
    own.ailing.set(!host.healthy() || rebooted, now);
    own.impaired.set(
        !host.ailments.empty() && host.ailments != "host-dead" && host.ailments != "daemon-down",
        now);
  }
  for (const auto& [id, container] : ledger_.containers) {
    ContainerFacts& facts = facts_of(id);
    if (runs(container)) facts.seen_running = now;
    if (facts.due.holds()) {
      facts.due.set(!is_in_doubt(facts), now);
    } else if (has_settled(facts)) {
      facts.due.set(true, now);
      facts.node = truth_.host(container.host).node;
      facts.kept = interfaces(container);
    }
  }
}

const ContainerFacts* ContainerTruth::owner_of(const manager::Endpoint& lease) const {
  const auto found = facts_.find(lease.spec.names.hostname);
  return found == facts_.end() ? nullptr : &found->second;
}

const Standalone* ContainerTruth::owner_of(HostIndex host,
                                           const worker::LocalEndpoint& interface) const {
  for (const auto& [id, container] : ledger_.containers) {
    const Container* const found = container.host == host ? stored(container) : nullptr;
    if (found != nullptr && found->space.inode == interface.space.inode && !interface.gate)
      return &container;
  }
  return nullptr;
}

const Container* ContainerTruth::stored(const Standalone& container) const {
  return truth_.cluster().machine(container.host).containerd.find(container.id);
}

bool ContainerTruth::runs(const Standalone& container) const {
  const Container* const found = stored(container);
  return found != nullptr && found->runs();
}

std::map<NetworkId, worker::LocalEndpoint> ContainerTruth::interfaces(
    const Standalone& container) const {
  std::map<NetworkId, worker::LocalEndpoint> out;
  const Container* const found = stored(container);
  if (found == nullptr) return out;
  for (const auto& [id, each] : truth_.cluster().machine(container.host).kernel.local) {
    if (!each.gate && each.space.inode == found->space.inode) out.emplace(each.network, each);
  }
  return out;
}

// A full disk keeps the stored record behind the daemon's.
bool ContainerTruth::is_listed_as_restarting(const Standalone& container) const {
  WorkerDaemon* const worker = truth_.cluster().worker(container.host);
  const containers::Container* const live =
      worker != nullptr ? worker->containers().find(container.id) : nullptr;
  if (live != nullptr) return live->status().state() == containers::ContainerStatus::RESTARTING;
  const Container* const found = stored(container);
  return found != nullptr && found->is_listed_as_restarting();
}

bool ContainerTruth::is_restarting(const Standalone& container) const {
  return std::ranges::any_of(container.requests, [this](const ContainerRequest& request) {
    return request.kind == Kind::kRestart && request.ended >= truth_.now() - kSettleTime;
  });
}

}  // namespace shoal::cluster_sim::judge
