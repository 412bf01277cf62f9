#include "tests/sim/cluster/fakes/kernel.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace shoal::cluster_sim {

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
  // An incomplete state removes nothing that an earlier daemon left.
  if (state.complete) {
    tables_.remote.clear();
    tables_.ingress_address.reset();
  }
  for (const worker::RemoteEndpoint& remote : state.remote) {
    for (const Ip& address : remote.ips) tables_.remote[address] = remote.node;
  }
  Process::charge(Work::kObject, tables_.remote.size());
  worker::PassResult result;
  for (const worker::LocalEndpoint& local : state.local) {
    result.attached[local.id] = {local.ifname.empty() ? "eth0" : local.ifname, 1450};
    if (local.gate) tables_.ingress_address = local.addresses.front().ip;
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
    tables_.backends.clear();
    for (const auto& service : worker::PublishedServices::between({}, ingress_.services).after) {
      for (const worker::IngressPort& port : service->ports) {
        std::ranges::copy_if(service->backends,
                             std::back_inserter(tables_.backends[port.published]), &Ip::is_v4);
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
