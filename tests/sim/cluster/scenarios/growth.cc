// The work of each event is counted in a small cluster, in one with ten times the nodes, and in one
// with ten times the networks, services and endpoints. No count may grow faster than kEvents says.
#include <iostream>
#include <string>
#include <vector>

#include "tests/sim/cluster/scenarios/support.h"
#include "tests/sim/cluster/work_meter.h"

namespace shoal::cluster_sim {
namespace {

constexpr HostIndex kFirstLeader = 0;
constexpr HostIndex kFiller = 2;  // This manager runs the tasks that no other node uses.
constexpr HostIndex kInvolved = 3;
constexpr HostIndex kBystander = 4;

struct GrowthSize {
  size_t nodes = 5;
  size_t objects = 100;  // so many networks and services, and a fifth as many endpoints
};

class GrowingCluster {
 public:
  GrowingCluster(uint64_t seed, const GrowthSize& size)
      : world_(seed, false),
        cluster_(world_, {.hosts = size.nodes + 1,
                          .managers = 3,
                          .path_checks = true,
                          .join_batch = 100,
                          .spare_hosts = 1}),
        user_(cluster_) {
    // No judge watches, because its work would grow with the cluster too.
    for (HostIndex host = 0; host < cluster_.size(); ++host) {
      const auto ignore = [](const auto&...) {};
      cluster_.machine(host).containerd.observer = {ignore, ignore, ignore};
    }
    user_.form_cluster();
    for (size_t i = 0; i < size.objects; ++i) user_.create_network("unused" + std::to_string(i));
    world_.run_for(5s);
    for (size_t i = 0; i < size.objects; ++i) {
      const std::string name = "unused" + std::to_string(i);
      user_.create(service(name, kFiller, i % 5 == 0 ? 1 : 0, name));
    }
    user_.must(user_.create(service("alone", kInvolved, 1, "")));
    for (const HostIndex host : {kInvolved, kBystander}) user_.must(user_.attach(host));
    world_.run_for(30s);
    require(leader().store().networks().size() > size.objects &&
                cluster_.catalogue(kBystander)->backend_count() == size.objects / 5,
            "the unused objects are missing");
  }

  WorkMeter::Counts measure(void (GrowingCluster::*event)(), Duration time) {
    WorkMeter::Hosts hosts{{{kFirstLeader}, {kInvolved}, {kBystander}}};
    if (event == &GrowingCluster::elect) hosts.front() = {1, 2};
    if (event == &GrowingCluster::join) hosts.at(1) = {spare()};
    require(leader().process().host() == kFirstLeader, "the leader has changed");
    const Instant end = world_.now() + time;
    return WorkMeter::measure(cluster_, hosts, [&] {
      (this->*event)();
      world_.run_for(std::max<Duration>(end - world_.now(), 1s));
    });
  }

  void idle() {}
  void create_network() { user_.must(user_.create_network("new")); }
  void create_service() { user_.must(user_.create(service("new", kInvolved, 0, "new"))); }
  void update_service() {
    user_.must(user_.update("new", "update", [](manager::ServiceSpec& spec) {
      spec.task.networks.front().aliases = {"newer"};
    }));
  }
  void publish_port() {
    manager::ServiceSpec web = service("web", kInvolved, 1, "net");
    web.ports = user_.web_service("web", kWebPort, 1).ports;
    user_.must(user_.create(web));
  }
  void attach_and_detach() {
    user_.must(user_.attach(kInvolved));
    user_.must(user_.detach(kInvolved));
  }
  void replace_task() { replace("web"); }
  void replace_task_without_network() { replace("alone"); }
  void restart_daemon() {
    cluster_.kill_daemon(kInvolved);
    return_node();
  }
  void stall_daemon() {
    cluster_.machine(kInvolved).cpu.paused = true;
    world_.run_for(3s);
    cluster_.machine(kInvolved).cpu.paused = false;
  }
  void lose_node() {
    cluster_.power_off(kInvolved);
    await([this] { return !cluster_.all_ready(); });
  }
  void return_node() {
    cluster_.start_daemon(kInvolved);
    await([this] { return cluster_.has_session(kInvolved); });
  }
  void join() { user_.must(user_.join(spare())); }
  void rotate_keys() {
    const auto key = [this] { return leader().store().cluster()->gossip_keys.keys.back().id; };
    const uint64_t before = key();
    user_.must(user_.remove_node(spare()));
    await([&] { return key() != before; });
  }
  void elect() {
    const raft::RaftId next = cluster_.manager(1)->assembly().raft_id();
    leader().process().post([this, next] { (void)leader().assembly().driver()->transfer(next); });
    await([this] {
      return cluster_.leader() != nullptr && leader().process().host() != kFirstLeader &&
             cluster_.all_ready();
    });
  }

 private:
  HostIndex spare() const { return cluster_.size() - 1; }
  ManagerDaemon& leader() {
    require(cluster_.leader() != nullptr, "the cluster has lost its leader");
    return *cluster_.leader();
  }
  void await(const std::function<bool()>& holds) {
    require(world_.run_until(30s, holds), "an event does not take place");
  }

  manager::ServiceSpec service(const std::string& name, HostIndex host, uint32_t replicas,
                               const std::string& network) {
    manager::ServiceSpec spec{.name = name, .replicas = replicas};
    spec.task.image = "web:1";
    spec.task.restart.delay = 100ms;
    spec.task.placement.constraints = {"node.hostname==" + host_name(host)};
    if (!network.empty()) spec.task.networks = {{(*leader().store().find_network(network))->id}};
    return spec;
  }

  void replace(const std::string& name) {
    require(cluster_.running(name).size() == 1, name + " does not run once");
    cluster_.machine(kInvolved).containerd.exit(*cluster_.running(name).front().second, 1);
    await([&] { return !cluster_.running(name).empty(); });
  }

  World world_;
  Cluster cluster_;
  Operator user_;
};

// The letters stand for the leader, the involved worker and a bystander. With "-", a count may
// double. With "N", it may grow in proportion to the size, and by half again. With "+", it may grow
// fourfold, because nodes relay gossip's events only above 32 peers, and a stalled node sends
// beacons to the managers and eight witnesses, of which the small cluster has only four in all.
struct GrowthEvent {
  std::string_view name;
  void (GrowingCluster::*run)();
  Duration time;
  std::string_view with_nodes;
  std::string_view with_objects;
  uint64_t missed_messages = 0;  // The small cluster may lack so many by chance.
};

// Only some peers measure the loss on their path to a daemon that has just started. That lasts
// into the next event, the stall.
constexpr uint64_t kLossMeasurement = 90;

constexpr auto kEvents = std::to_array<GrowthEvent>({
    {"idle", &GrowingCluster::idle, 5s, "N--", "---"},
    {"network create", &GrowingCluster::create_network, 1s, "N--", "---"},
    {"service create", &GrowingCluster::create_service, 1s, "N--", "---"},
    {"service update", &GrowingCluster::update_service, 1s, "N--", "---"},
    {"attach and detach", &GrowingCluster::attach_and_detach, 1s, "N--", "---"},
    {"task without a network", &GrowingCluster::replace_task_without_network, 2s, "-N-", "---"},
    {"first published port", &GrowingCluster::publish_port, 5s, "NNN", "---"},
    {"task with a port", &GrowingCluster::replace_task, 2s, "NN+", "---"},
    {"daemon restart", &GrowingCluster::restart_daemon, 4s, "NN-", "-N-", kLossMeasurement},
    {"stalled daemon", &GrowingCluster::stall_daemon, 6s, "N+-", "---", kLossMeasurement},
    {"node death", &GrowingCluster::lose_node, 16s, "N--", "---"},
    {"node return", &GrowingCluster::return_node, 5s, "NN-", "-N-", kLossMeasurement},
    {"join", &GrowingCluster::join, 4s, "NNN", "NN-"},
    {"key rotation", &GrowingCluster::rotate_keys, 6s, "NNN", "---"},
    {"election", &GrowingCluster::elect, 4s, "NNN", "N--"},
});

uint64_t allowed_growth(char letter) {
  if (letter == '+') return 4;
  return letter == 'N' ? 15 : 2;
}

using EventCounts = std::vector<WorkMeter::Counts>;

EventCounts count_events(uint64_t seed, const GrowthSize& size) {
  GrowingCluster cluster(seed, size);
  EventCounts out;
  for (const GrowthEvent& event : kEvents) out.push_back(cluster.measure(event.run, event.time));
  WorkMeter::rest();
  return out;
}

// Prints the counts of one event, and returns those that have grown too much.
std::string compare_counts(const WorkMeter::Counts& small, const WorkMeter::Counts& large,
                           std::string_view expected, uint64_t missed_messages) {
  // Gossip's probes and exchanges fall into a short time by chance.
  constexpr std::array<uint64_t, WorkMeter::kUnits.size()> kChance = {100'000, 20, 4'000};
  std::string excess;
  for (size_t role = 0; role < WorkMeter::kRoles.size(); ++role) {
    std::cout << "  " << WorkMeter::kRoles.at(role) << ':';
    for (size_t unit = 0; unit < WorkMeter::kUnits.size(); ++unit) {
      const uint64_t before = small.at(role).at(unit);
      const uint64_t after = large.at(role).at(unit);
      const std::string text = ' ' + std::to_string(before) + " -> " + std::to_string(after) + ' ' +
                               std::string(WorkMeter::kUnits.at(unit));
      if (after != 0) std::cout << text;
      const uint64_t base = before + (unit == 1 ? missed_messages : 0);
      if (after <= base * allowed_growth(expected.at(role)) + kChance.at(unit)) continue;
      excess.append("; ").append(WorkMeter::kRoles.at(role)).append(text);
    }
    std::cout << '\n';
  }
  return excess;
}

Report growth(World& world) {
  const uint64_t seed = world.rng().next();
  const GrowthSize base;
  const EventCounts small = count_events(seed, base);
  Report report;
  for (const bool nodes : {true, false}) {
    const EventCounts large = count_events(seed, nodes ? GrowthSize{base.nodes * 10, base.objects}
                                                       : GrowthSize{base.nodes, base.objects * 10});
    for (size_t i = 0; i < kEvents.size(); ++i) {
      const GrowthEvent& event = kEvents.at(i);
      const std::string what =
          std::string(event.name) + (nodes ? ", more nodes" : ", more objects");
      std::cout << what << '\n';
      const std::string excess =
          compare_counts(small.at(i), large.at(i), nodes ? event.with_nodes : event.with_objects,
                         event.missed_messages);
      if (!excess.empty()) report.violations.push_back({"growth/too-fast", what + excess});
    }
  }
  return report;
}

}  // namespace

std::vector<Scenario> growth_scenarios() { return {{"growth", growth}}; }

}  // namespace shoal::cluster_sim
