#include "tests/sim/cluster/faults.h"

#include <array>
#include <memory>

namespace shoal::cluster_sim {
namespace {

// The hosts whose tasks a fault may cost.
enum class Blame : uint8_t {
  kNobody,
  kHost,
  // The fault affects the host's paths. If it is a manager, any node may lose the leader.
  kPaths,
  kEverybody,
};

struct Fault {
  const char* name;
  Blame blame;
  void (*inject)(Cluster& cluster, HostIndex host);
};

int factor_up_to(Cluster& cluster, uint64_t most) {
  return 2 + static_cast<int>(cluster.world().rng().below(most - 1));
}

void cut(Cluster& cluster, HostIndex host, bool outbound, bool inbound) {
  for (HostIndex other = 0; other < cluster.size(); ++other) {
    if (outbound) cluster.network().block(host, other);
    if (inbound) cluster.network().block(other, host);
  }
}

void split(Cluster& cluster, HostIndex /*host*/) {
  std::vector<bool> side(cluster.size());
  for (auto&& each : side) each = cluster.world().rng().below(2) == 0;
  for (HostIndex from = 0; from < cluster.size(); ++from) {
    for (HostIndex to = 0; to < cluster.size(); ++to) {
      if (side[from] != side[to]) cluster.network().block(from, to);
    }
  }
}

void kill_task(Cluster& cluster, HostIndex host) {
  Containerd& containerd = cluster.machine(host).containerd;
  for (auto& [id, container] : containerd.containers) {
    if (container.runs()) return containerd.exit(container, 137);
  }
}

constexpr std::array<Fault, 18> kFaults = {{
    {"daemon crash", Blame::kHost, [](Cluster& all, HostIndex host) { all.kill_daemon(host); }},
    {"power failure", Blame::kHost, [](Cluster& all, HostIndex host) { all.power_off(host); }},
    {"task crash", Blame::kNobody, kill_task},
    {"pause", Blame::kHost,
     [](Cluster& all, HostIndex host) { all.machine(host).cpu.paused = true; }},
    {"slow CPU", Blame::kHost,
     [](Cluster& all, HostIndex host) { all.machine(host).cpu.slowdown = factor_up_to(all, 100); }},
    {"CPU quota", Blame::kHost,
     [](Cluster& all, HostIndex host) {
       all.machine(host).cpu.quota = std::make_shared<Quota>(1ms * factor_up_to(all, 20), 1s);
     }},
    {"slow disk", Blame::kNobody,
     [](Cluster& all, HostIndex host) {
       all.machine(host).disk.set_slowdown(factor_up_to(all, 500));
     }},
    {"hung disk", Blame::kNobody,
     [](Cluster& all, HostIndex host) { all.machine(host).disk.set_hung(true); }},
    {"slow containerd", Blame::kNobody,
     [](Cluster& all, HostIndex host) {
       all.machine(host).containerd.device.set_slowdown(factor_up_to(all, 30));
     }},
    {"hung containerd", Blame::kNobody,
     [](Cluster& all, HostIndex host) { all.machine(host).containerd.device.set_hung(true); }},
    {"packet loss", Blame::kEverybody,
     [](Cluster& all, HostIndex) { all.network().set_loss(0.01 * factor_up_to(all, 20)); }},
    {"partition", Blame::kEverybody, split},
    {"isolation", Blame::kPaths, [](Cluster& all, HostIndex host) { cut(all, host, true, true); }},
    {"one-way partition, outbound", Blame::kPaths,
     [](Cluster& all, HostIndex host) { cut(all, host, true, false); }},
    {"one-way partition, inbound", Blame::kPaths,
     [](Cluster& all, HostIndex host) { cut(all, host, false, true); }},
    {"blocked cluster port", Blame::kPaths,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kClusterPort); }},
    {"blocked gossip port", Blame::kNobody,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kGossipPort); }},
    {"blocked data port", Blame::kNobody,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kDataPort); }},
}};

}  // namespace

std::vector<std::string> fault_names() {
  std::vector<std::string> names;
  names.reserve(kFaults.size());
  for (const Fault& fault : kFaults) names.emplace_back(fault.name);
  return names;
}

std::string inject_fault(Run& run, Instant until) {
  Rng& rng = run.world.rng();
  const Fault& fault = kFaults.at(rng.below(kFaults.size()));
  auto host = static_cast<HostIndex>(rng.below(run.cluster.size()));
  const ManagerDaemon* const leader = run.cluster.leader();
  if (leader != nullptr && rng.below(4) == 0) host = leader->process().host();
  run.world.trace("fault", std::string(fault.name) + " on " + host_name(host));
  const bool everybody = fault.blame == Blame::kEverybody ||
                         (fault.blame == Blame::kPaths && run.cluster.machine(host).is_manager());
  for (HostIndex each = 0; each < run.cluster.size(); ++each) {
    if (everybody || (each == host && fault.blame != Blame::kNobody)) {
      run.checker.note_fault(each, until);
    }
  }
  fault.inject(run.cluster, host);
  return fault.name;
}

}  // namespace shoal::cluster_sim
