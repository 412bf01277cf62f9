#include "tests/sim/cluster/container_workload.h"

#include <array>
#include <stdexcept>
#include <utility>
#include <vector>

#include "tests/sim/cluster/fakes/containers.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

constexpr char kSmallNetwork[] = "small";
// It has kSmallNetworkSize addresses for containers, after that of the gateway.
constexpr char kSmallSubnet[] = "10.99.0.0/29";
constexpr uint32_t kFirstSmallAddress = 2;
// A stop may return before its release has been committed.
constexpr Duration kReleaseTime = 10s;

std::string id_of(uint32_t container) { return "standalone" + std::to_string(container); }

std::vector<std::string> networks_of(const PlannedContainer& planned) {
  if (planned.networks == PlannedContainer::Networks::kMain) return {"net"};
  if (planned.networks == PlannedContainer::Networks::kSmall) return {kSmallNetwork};
  return {kSmallNetwork, "net"};
}

containers::ContainerSpec spec_of(const Standalone& container, const std::string& name) {
  using containers::RestartPolicy;
  constexpr std::array kConditions = {RestartPolicy::NO, RestartPolicy::ON_FAILURE,
                                      RestartPolicy::ALWAYS, RestartPolicy::UNLESS_STOPPED};
  containers::ContainerSpec spec;
  spec.set_name(name);
  spec.set_hostname(container.id);
  spec.set_image("web:1");
  spec.mutable_restart()->set_condition(kConditions.at(static_cast<size_t>(container.policy)));
  for (const std::string& network : container.networks) spec.add_networks()->set_network(network);
  if (container.fixed) {
    spec.mutable_networks(0)->mutable_spec()->add_addresses(container.fixed->str());
  }
  return spec;
}

}  // namespace

ContainerWorkload::ContainerWorkload(Run& run, const RunPlan& plan) : run_(run), plan_(plan) {
  if (plan.containers.empty()) return;
  run.user.must(
      run.user.create_network(kSmallNetwork, *Prefix::parse(kSmallSubnet), plan.encrypted));
}

Standalone* ContainerWorkload::find(uint32_t container) {
  const auto found = run_.ledger.containers.find(id_of(container));
  return found == run_.ledger.containers.end() ? nullptr : &found->second;
}

std::string ContainerWorkload::name_of(uint32_t container) {
  const Standalone* const known = find(container);
  const Container* const stored =
      known == nullptr ? nullptr : run_.cluster.machine(known->host).containerd.find(known->id);
  return stored == nullptr ? container_name(container) : stored->record.container.spec().name();
}

std::optional<Ip> ContainerWorkload::fixed_address_of(const PlannedContainer& planned) {
  if (planned.takes_address_of) {
    const Standalone* const other = find(*planned.takes_address_of);
    if (other == nullptr) return std::nullopt;
    const Container* const stored = run_.cluster.machine(other->host).containerd.find(other->id);
    if (stored == nullptr || stored->addresses.empty()) return std::nullopt;
    return stored->addresses.front();
  }
  if (!planned.fixed_address) return std::nullopt;
  const Ip subnet = Prefix::parse(kSmallSubnet)->ip;
  return Ip::from_number(subnet.family(),
                         subnet.number() + kFirstSmallAddress + *planned.fixed_address);
}

Operator::Outcome ContainerWorkload::create_and_start(uint32_t index, HostIndex host) {
  const PlannedContainer& planned = plan_.containers.at(index);
  const std::string name = name_of(planned.takes_name_of.value_or(index));
  Standalone& container = run_.ledger.containers[id_of(index)] = {
      id_of(index), host, planned.policy, networks_of(planned), fixed_address_of(planned),
      {name},       {}};
  const auto ask = [this, &container, name](WorkerDaemon& daemon, const Operator::Done& done) {
    daemon.containers().create(container.id, spec_of(container, name),
                               [this, &daemon, &container, done](const Status& created) {
                                 if (!created) return done(created);
                                 deliver(daemon, container, Kind::kStart, done);
                               });
  };
  return run_.user.ask_worker(host, "run " + name, ask);
}

// As in the command line, a restart is a stop and a start.
void ContainerWorkload::deliver(WorkerDaemon& daemon, Standalone& container, Kind kind,
                                const Operator::Done& done) {
  ContainerRequest& entry = container.requests.emplace_back(ContainerRequest{
      kind, run_.cluster.network().host(container.host).process, run_.world.now()});
  const Operator::Done end = lifetime_.guard([this, &entry, done](const Status& status) {
    entry.ended = run_.world.now();
    entry.status = status;
    done(status);
  });
  FakeContainers& runtime = daemon.containers();
  const std::string& id = container.id;
  switch (kind) {
    case Kind::kStart:
      return runtime.request(id, lifecycle::Start{}, end);
    case Kind::kStop:
      return runtime.request(id, lifecycle::Stop{}, end);
    case Kind::kRemove:
      return runtime.request(id, lifecycle::Remove{.force = true}, end);
    case Kind::kRestart:
      return runtime.request(id, lifecycle::Stop{.restarting = true},
                             [&runtime, id, end](const Status& stopped) {
                               if (!stopped) return end(stopped);
                               runtime.request(id, lifecycle::Start{}, end);
                             });
  }
}

Operator::Outcome ContainerWorkload::request(Standalone& container, Kind kind) {
  constexpr std::array kVerbs = {"start ", "restart ", "stop ", "remove "};
  return run_.user.ask_worker(
      container.host, kVerbs.at(static_cast<size_t>(kind)) + container.id,
      [this, &container, kind](WorkerDaemon& daemon, const Operator::Done& done) {
        deliver(daemon, container, kind, done);
      });
}

Operator::Outcome ContainerWorkload::rename(Standalone& container, const std::string& name) {
  container.names.insert(name);
  return run_.user.ask_worker(
      container.host, "rename " + container.id + " to " + name,
      [id = container.id, name](WorkerDaemon& daemon, const Operator::Done& done) {
        daemon.containers().rename(id, name, done);
      });
}

// The outcome is that of the container's first network.
Operator::Outcome ContainerWorkload::disconnect_by_force(uint32_t container) {
  const std::string name = name_of(container);
  Operator::Outcome first;
  for (const std::string& network : find(container)->networks) {
    const Operator::Outcome outcome = run_.user.disconnect_by_force(network, name);
    run_.ledger.forced.push_back({network, name, run_.world.now(), outcome});
    if (!first) first = outcome;
  }
  return first;
}

Status ContainerWorkload::crash(const Standalone& container, int code) {
  Containerd& containerd = run_.cluster.machine(container.host).containerd;
  Container* const found = containerd.find(container.id);
  if (found == nullptr || !found->runs()) return not_found("the container does not run");
  containerd.exit(*found, code);
  return ok_status();
}

Operator::Outcome ContainerWorkload::perform(const Step& step, HostIndex host) {
  if (step.action == Action::kRunContainer) return create_and_start(step.container, host);
  Standalone* const container = find(step.container);
  if (container == nullptr) return Operator::ended_with(not_found("no such container"));
  switch (step.action) {
    case Action::kCrashContainer:
      return Operator::ended_with(crash(*container, static_cast<int>(step.amount)));
    case Action::kRestartContainer:
      return request(*container, Kind::kRestart);
    case Action::kStopContainer:
      return request(*container, Kind::kStop);
    case Action::kStartContainer:
      return request(*container, Kind::kStart);
    case Action::kRemoveContainer:
      return request(*container, Kind::kRemove);
    case Action::kRenameContainer:
      return rename(*container, container_name(step.amount));
    case Action::kForceDisconnect:
      return disconnect_by_force(step.container);
    default:
      throw std::logic_error("not an event of a container: " + describe(step));
  }
}

void ContainerWorkload::wind_up() {
  if (plan_.containers.empty()) return;
  std::vector<Operator::Outcome> stops;
  for (auto& [id, container] : run_.ledger.containers) {
    if (run_.cluster.machine(container.host).containerd.find(id) == nullptr) continue;
    stops.push_back(request(container, Kind::kStop));
  }
  for (const Operator::Outcome& stop : stops) std::ignore = run_.user.wait(stop);
  run_.world.run_for(kReleaseTime);
  const Status removed = run_.user.wait(run_.user.remove_network(kSmallNetwork));
  if (!removed) run_.checker.violation("lease/blocks-network-removal", removed.error().message);
}

}  // namespace shoal::cluster_sim
