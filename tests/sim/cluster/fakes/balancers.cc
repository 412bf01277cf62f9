#include "tests/sim/cluster/fakes/balancers.h"

#include <algorithm>
#include <utility>

namespace shoal::cluster_sim {

FakeBalance::FakeBalance(KernelTables& tables, Process& process, OnProblems on_problems)
    : tables_(tables),
      process_(process),
      loop_(process, std::bind_front(&FakeBalance::pass, this), std::move(on_problems)) {}

void FakeBalance::lead(const worker::NamespaceRef& space, std::vector<NetworkId> networks,
                       std::function<void(Status)> done) {
  networks_[space.inode] = std::move(networks);
  outdated_.insert(space.inode);
  loop_.request([done = std::move(done)](const Pass& result) {
    done(result.failed() ? Status(kernel_refusal()) : ok_status());
  });
}

// As with the real balancer, `done` does not wait for a table that the kernel refuses.
void FakeBalance::change(std::vector<worker::VipChange> changes, Job done) {
  if (!done) done = [] {};
  for (const worker::VipEdit& edit : vips_.apply(changes)) {
    for (const auto& [inode, networks] : networks_) {
      if (std::ranges::count(networks, edit.network) > 0) outdated_.insert(inode);
    }
  }
  if (outdated_.empty()) return process_.post(std::move(done));
  loop_.request([done = std::move(done)](const Pass&) { done(); });
}

FakeBalance::Pass FakeBalance::pass() {
  Pass result;
  std::erase_if(outdated_, [&](uint64_t inode) {
    const auto space = tables_.namespaces.find(inode);
    if (space == tables_.namespaces.end()) {
      networks_.erase(inode);
      return true;
    }
    if (tables_.calls_fail) {
      result.problems.insert(kernel_refusal().message);
      return false;
    }
    space->second.vips.clear();
    for (const NetworkId& network : networks_.at(inode)) {
      for (const auto& [vip, list] : vips_.on_network(network)) {
        space->second.vips.emplace(vip, list.slots());
      }
    }
    return true;
  });
  return result;
}

FakeMesh::FakeMesh(KernelTables& tables, Process& process, OnProblems on_problems)
    : tables_(tables),
      loop_(process, std::bind_front(&FakeMesh::pass, this), std::move(on_problems)) {}

void FakeMesh::set_state(worker::IngressState state,
                         std::function<void(worker::IngressPass)> done) {
  state_ = std::move(state);
  loop_.request(std::move(done));
}

worker::IngressPass FakeMesh::pass() {
  worker::IngressPass result;
  if (tables_.calls_fail) {
    result.errors.push_back(kernel_refusal().wrap("cannot configure the routing mesh"));
    return result;
  }
  tables_.ports.clear();
  const std::set<uint16_t> held = std::exchange(bound_, {});
  for (const auto& service : worker::PublishedServices::between({}, state_.services).after) {
    for (const worker::IngressPort& port : service->ports) {
      const uint16_t number = port.published;
      if (tables_.taken_ports.contains(number) && !held.contains(number)) {
        result.problems.push_back(conflict("port " + std::to_string(number) + " is in use"));
        continue;
      }
      bound_.insert(number);
      if (state_.own_gate) tables_.ports[number] = service->backends;
    }
  }
  return result;
}

}  // namespace shoal::cluster_sim
