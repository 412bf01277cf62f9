#include "tests/sim/cluster/fakes/kernel.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/types/list_changes.h"

namespace shoal::cluster_sim {

std::optional<NodeId> KernelTables::node_of(const Ip& address) const {
  const auto key_of = [](const worker::RemoteEndpoint& each) {
    return std::tie(each.network, each.ips.front());
  };
  const auto key = std::tie(ingress_network, address);
  const auto found = remote.lower_bound(key, key_of);
  if (found != remote.end() && key_of(*found) == key) return found->node;
  const auto left = leftovers.find(address);
  return left == leftovers.end() ? std::nullopt : std::optional(left->second);
}

std::vector<Ip> KernelTables::backends(uint16_t port) const {
  std::vector<Ip> out;
  const auto found = ports.find(port);
  if (found != ports.end())
    std::ranges::copy_if(found->second, std::back_inserter(out), &Ip::is_v4);
  return out;
}

void FakeKernel::pass(Job then) {
  process_.work(Work::kKernelPass, [this, then = std::move(then)] { process_.post(then); });
}

void FakeKernel::set_state(worker::WorkerState state,
                           std::function<void(worker::PassResult)> done) {
  state_ = std::move(state);
  awaiting_state_.push_back(std::move(done));
  if (awaiting_state_.size() > 1) return;
  pass([this] {
    const worker::PassResult result = apply(state_);
    if (applied_) applied_(state_);
    for (const auto& each : std::exchange(awaiting_state_, {})) {
      if (each) each(result);
    }
  });
}

worker::PassResult FakeKernel::apply(const worker::WorkerState& state) {
  const auto [removed, added] = list_changes(tables_.remote, state.remote);
  Process::charge(Work::kObject, removed.size() + added.size());
  for (const worker::RemoteEndpoint* const remote : removed) {
    for (const Ip& address : remote->ips) tables_.leftovers[address] = remote->node;
  }
  tables_.remote = state.remote;
  if (state.complete) {
    tables_.leftovers.clear();
    tables_.ingress_address.reset();
  }
  worker::PassResult result;
  for (const worker::LocalEndpoint& local : state.local) {
    result.attached[local.id] = {local.ifname.empty() ? "eth0" : local.ifname, 1450};
    if (!local.gate) continue;
    tables_.ingress_network = local.network;
    tables_.ingress_address = local.addresses.front().ip;
  }
  for (const worker::DepartedEndpoint& departed : state.departed)
    result.departed.insert(departed.id);
  return result;
}

void FakeKernel::set_ingress(worker::IngressState state,
                             std::function<void(worker::IngressPass)> done) {
  ingress_ = std::move(state);
  awaiting_ingress_.push_back(std::move(done));
  if (awaiting_ingress_.size() > 1) return;
  pass([this] {
    tables_.ports.clear();
    for (const auto& service : worker::PublishedServices::between({}, ingress_.services).after) {
      for (const worker::IngressPort& port : service->ports) {
        tables_.ports[port.published] = service->backends;
      }
    }
    for (const auto& each : std::exchange(awaiting_ingress_, {})) each({});
  });
}

void FakeKernel::check_namespace(NamespaceRef ref, std::string /*ifname*/,
                                 std::function<void(Result<NamespaceRef>)> done) {
  process_.post([ref = std::move(ref), done = std::move(done)] { done(ref); });
}

void FakeKernel::remove_all(Done done) {
  pass([this, done = std::move(done)] {
    tables_ = {};
    done(ok_status());
  });
}

void FakeKernel::lead(const NamespaceRef& /*space*/, std::vector<NetworkId> /*networks*/,
                      Done done) {
  pass([done = std::move(done)] { done(ok_status()); });
}

void FakeKernel::change(std::vector<worker::VipChange> changes, Job done) {
  if (!done) done = [] {};
  if (changes.empty()) return process_.post(std::move(done));
  pass(std::move(done));
}

}  // namespace shoal::cluster_sim
