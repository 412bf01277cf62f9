#include "tests/sim/cluster/faults.h"

#include <array>
#include <memory>
#include <span>

namespace shoal::cluster_sim {
namespace {

enum class Kind : uint8_t {
  kLocal,  // The host stays alive and reachable, however badly its daemon, disk or containerd do.
  kPower,
  kPort,     // One of the host's ports is blocked.
  kPaths,    // The host is cut off in one or both directions.
  kNetwork,  // Any path may be affected.
};

struct Fault {
  const char* name;
  Kind kind;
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
    {"daemon crash", Kind::kLocal, [](Cluster& all, HostIndex host) { all.kill_daemon(host); }},
    {"power failure", Kind::kPower, [](Cluster& all, HostIndex host) { all.power_off(host); }},
    {"task crash", Kind::kLocal, kill_task},
    {"pause", Kind::kLocal,
     [](Cluster& all, HostIndex host) { all.machine(host).cpu.paused = true; }},
    {"slow CPU", Kind::kLocal,
     [](Cluster& all, HostIndex host) { all.machine(host).cpu.slowdown = factor_up_to(all, 100); }},
    {"CPU quota", Kind::kLocal,
     [](Cluster& all, HostIndex host) {
       all.machine(host).cpu.quota = std::make_shared<Quota>(1ms * factor_up_to(all, 20), 1s);
     }},
    {"slow disk", Kind::kLocal,
     [](Cluster& all, HostIndex host) {
       all.machine(host).disk.set_slowdown(factor_up_to(all, 500));
     }},
    {"hung disk", Kind::kLocal,
     [](Cluster& all, HostIndex host) { all.machine(host).disk.set_hung(true); }},
    {"slow containerd", Kind::kLocal,
     [](Cluster& all, HostIndex host) {
       all.machine(host).containerd.device.set_slowdown(factor_up_to(all, 30));
     }},
    {"hung containerd", Kind::kLocal,
     [](Cluster& all, HostIndex host) { all.machine(host).containerd.device.set_hung(true); }},
    {"packet loss", Kind::kNetwork,
     [](Cluster& all, HostIndex) { all.network().set_loss(0.01 * factor_up_to(all, 20)); }},
    {"partition", Kind::kNetwork, split},
    {"isolation", Kind::kPaths, [](Cluster& all, HostIndex host) { cut(all, host, true, true); }},
    {"one-way partition, outbound", Kind::kPaths,
     [](Cluster& all, HostIndex host) { cut(all, host, true, false); }},
    {"one-way partition, inbound", Kind::kPaths,
     [](Cluster& all, HostIndex host) { cut(all, host, false, true); }},
    {"blocked cluster port", Kind::kPort,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kClusterPort); }},
    {"blocked gossip port", Kind::kPort,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kGossipPort); }},
    {"blocked data port", Kind::kPort,
     [](Cluster& all, HostIndex host) { all.network().block_port(host, kDataPort); }},
}};

void excuse_all(Run& run, Instant until) {
  for (HostIndex host = 0; host < run.cluster.size(); ++host) run.checker.note_fault(host, until);
}

// A single fault may cost a host its tasks only if nobody can hear that host.
void excuse(Run& run, Kind kind, HostIndex host, Instant until) {
  if (kind == Kind::kPower || kind == Kind::kPaths) run.checker.note_fault(host, until);
  // The only manager cannot tell its own isolation from the death of two workers.
  const bool only_manager = host == 0 && !run.cluster.machine(1).is_manager();
  const bool no_brake = run.cluster.size() <= manager::kMinSilentNodes;
  if (kind == Kind::kNetwork || (kind == Kind::kPaths && only_manager && no_brake)) {
    excuse_all(run, until);
  }
}

// Two faults can silence a host although neither does alone, if one of them is in the network.
void excuse_overlaps(Run& run, const std::vector<InjectedFault>& injected) {
  const InjectedFault& newest = injected.back();
  for (const InjectedFault& other : std::span(injected).first(injected.size() - 1)) {
    if (other.until + Checker::kAftermath < run.world.now()) continue;
    if (!other.in_network && !newest.in_network) continue;
    for (const InjectedFault* each : {&other, &newest}) {
      run.checker.note_fault(each->host, newest.until);
      if (each->in_network && run.cluster.machine(each->host).is_manager()) {
        excuse_all(run, newest.until);
      }
    }
  }
}

}  // namespace

std::vector<std::string> fault_names() {
  std::vector<std::string> names;
  names.reserve(kFaults.size());
  for (const Fault& fault : kFaults) names.emplace_back(fault.name);
  return names;
}

std::string inject_fault(Run& run, Instant until, std::vector<InjectedFault>& injected) {
  Rng& rng = run.world.rng();
  const Fault& fault = kFaults.at(rng.below(kFaults.size()));
  auto host = static_cast<HostIndex>(rng.below(run.cluster.size()));
  const ManagerDaemon* const leader = run.cluster.leader();
  if (leader != nullptr && rng.below(4) == 0) host = leader->process().host();
  run.world.trace("fault", std::string(fault.name) + " on " + host_name(host));
  excuse(run, fault.kind, host, until);
  injected.push_back({host, fault.kind == Kind::kPort || fault.kind == Kind::kPaths, until});
  excuse_overlaps(run, injected);
  fault.inject(run.cluster, host);
  return fault.name;
}

}  // namespace shoal::cluster_sim
