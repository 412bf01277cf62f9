#include "tests/sim/cluster/faults.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

namespace shoal::cluster_sim {
namespace {

constexpr Duration kLeaderPause = 2s;

bool reboots(Action action) {
  return action >= Action::kBlackout && action <= Action::kRebootWithoutKey;
}

void cut_off(Network& network, HostIndex host, bool outbound, bool inbound) {
  for (HostIndex other = 0; other < network.size(); ++other) {
    if (outbound) network.block(host, other);
    if (inbound) network.block(other, host);
  }
}

void split(Network& network, HostIndex one, HostIndex other, uint64_t variant) {
  SeededRng rng(variant);
  std::vector<bool> side(network.size());
  for (auto&& each : side) each = rng.below(2) == 0;
  side[other] = !side[one];
  for (HostIndex from = 0; from < network.size(); ++from) {
    for (HostIndex to = 0; to < network.size(); ++to) {
      if (side[from] != side[to]) network.block(from, to);
    }
  }
}

}  // namespace

void ActiveFaults::begin(const Step& step, HostIndex host, HostIndex peer) {
  World& world = cluster_.world();
  if (step.action == Action::kLeaderPauses) {
    return pause_leader(1s * step.amount, step.forever ? Instant::max() : world.now() + step.lasts);
  }
  const auto fault = active_.insert(active_.end(), Fault{step, host, peer});
  if (step.action == Action::kCpuQuota)
    fault->quota = std::make_shared<Quota>(1ms * step.amount, 1s);
  if (reboots(step.action)) {
    fault->boots_at = world.now() + 1s * step.amount;
    world.at(fault->boots_at, [this] { reconcile(); });
  }
  reconcile();
  if (step.forever) return;
  world.after(step.lasts, [this, fault] {
    cluster_.world().trace("step", std::string("end of ") + info_of(fault->step.action).name +
                                       " host=" + host_name(fault->host));
    active_.erase(fault);
    reconcile();
  });
}

void ActiveFaults::pause_leader(Duration interval, Instant until) {
  World& world = cluster_.world();
  if (world.now() + kLeaderPause > until) return;
  if (const ManagerDaemon* const leader = cluster_.leader()) {
    const HostIndex host = leader->process().host();
    world.trace("step", "pause of the leader host=" + host_name(host));
    begin({.action = Action::kPause, .lasts = kLeaderPause}, host, host);
  }
  world.after(interval, [this, interval, until] { pause_leader(interval, until); });
}

void ActiveFaults::reconcile() {
  cluster_.network().heal();
  for (HostIndex host = 0; host < cluster_.size(); ++host) cluster_.machine(host).clear_faults();
  for (const Fault& fault : active_) {
    apply_to_host(fault);
    apply_to_network(fault);
  }
  for (HostIndex host = 0; host < cluster_.size(); ++host) switch_power(host);
}

void ActiveFaults::apply_to_host(const Fault& fault) {
  Machine& machine = cluster_.machine(fault.host);
  const auto factor = static_cast<int>(fault.step.amount);
  switch (fault.step.action) {
    case Action::kRebootWithoutContainerd:
    case Action::kStoppedContainerd:
      machine.containerd.absent = true;
      break;
    case Action::kRebootWithoutPort: {
      const std::array ports = {kClusterPort, kGossipPort, kDataPort,
                                service_port(fault.step.service)};
      machine.kernel.taken_ports.insert(ports.at(fault.step.variant % ports.size()));
      break;
    }
    case Action::kRebootWithoutKey:
      machine.autolock = true;
      break;
    case Action::kPause:
      machine.cpu.paused = true;
      break;
    case Action::kSlowCpu:
      machine.cpu.slowdown = factor;
      break;
    case Action::kCpuQuota:
      machine.cpu.quota = fault.quota;
      break;
    case Action::kSlowDisk:
      return machine.disk.set_slowdown(factor);
    case Action::kHungDisk:
      return machine.disk.set_hung(true);
    case Action::kFailingWrites:
      return machine.disk.set_full(true);
    case Action::kSlowContainerd:
      return machine.containerd.device.set_slowdown(factor);
    case Action::kHungContainerd:
      return machine.containerd.device.set_hung(true);
    case Action::kFailingKernel:
      machine.kernel.calls_fail = true;
      break;
    default:
      break;
  }
}

void ActiveFaults::apply_to_network(const Fault& fault) {
  Network& network = cluster_.network();
  switch (fault.step.action) {
    case Action::kPacketLoss:
      return network.set_loss(0.01 * fault.step.amount);
    case Action::kPartition:
      return split(network, fault.host, fault.peer, fault.step.variant);
    case Action::kIsolation:
      return cut_off(network, fault.host, true, true);
    case Action::kCutOutbound:
      return cut_off(network, fault.host, true, false);
    case Action::kCutInbound:
      return cut_off(network, fault.host, false, true);
    case Action::kCutLink:
      network.block(fault.host, fault.peer);
      return network.block(fault.peer, fault.host);
    case Action::kBlockedClusterPort:
      return network.block_port(fault.host, kClusterPort);
    case Action::kBlockedGossipPort:
      return network.block_port(fault.host, kGossipPort);
    case Action::kBlockedDataPort:
      return network.block_port(fault.host, kDataPort);
    case Action::kBlockedTunnelPort:
      return network.block_port(fault.host, kTunnelPort);
    default:
      break;
  }
}

void ActiveFaults::switch_power(HostIndex host) {
  const auto keeps_off = [this, host](const Fault& fault) {
    if (fault.host != host) return fault.step.action == Action::kBlackout;
    return fault.step.action == Action::kPowerFailure || cluster_.world().now() < fault.boots_at;
  };
  const auto stops_daemon = [host](const Fault& fault) {
    return fault.host == host && fault.step.action == Action::kDaemonCrash;
  };
  if (std::ranges::any_of(active_, keeps_off)) {
    if (cluster_.network().host(host).powered) cluster_.power_off(host);
  } else if (std::ranges::any_of(active_, stops_daemon)) {
    cluster_.power_on(host);
    cluster_.kill_daemon(host);
  } else {
    cluster_.start_daemon(host);
  }
}

}  // namespace shoal::cluster_sim
