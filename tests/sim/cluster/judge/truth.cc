#include "tests/sim/cluster/judge/truth.h"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

// A host that is slower than these factors is not healthy.
constexpr int kMaxCpuSlowdown = 10;
constexpr int kMaxDiskSlowdown = 50;
constexpr int kMaxContainerdSlowdown = 5;
// A busy virtual machine stalls for this long, so such a pause restarts no clock.
constexpr Duration kMaxHiccup = 3s;
constexpr double kMaxLightLoss = 0.1001;
// This many changes of the leader within this time are "repeated elections".
constexpr size_t kRepeatedElections = 3;
constexpr Duration kElectionWindow = 90s;
constexpr Duration kLongElection = 30s;
// A broken session ends well within this time, and TCP's backoff after a shorter fault does too.
constexpr Duration kTimeToBeInformed = 45s;

std::string_view daemon_ailment(const Machine& machine, bool runs, bool paused) {
  if (!runs) return "daemon-down";
  if (paused) return "daemon-paused";
  return machine.cpu.quota || machine.cpu.slowdown > kMaxCpuSlowdown ? "daemon-starved" : "";
}

std::string_view disk_ailment(const Device& disk) {
  if (disk.hung()) return "disk-hung";
  if (disk.full()) return "disk-full";
  return disk.slowdown() > kMaxDiskSlowdown ? "disk-slow" : "";
}

std::string_view containerd_ailment(const Containerd& containerd) {
  if (containerd.absent) return "containerd-down";
  if (containerd.device.hung()) return "containerd-hung";
  if (containerd.processes_fail) return "processes-fail";
  return containerd.device.slowdown() > kMaxContainerdSlowdown ? "containerd-slow" : "";
}

std::string_view kernel_ailment(const KernelTables& kernel) {
  if (kernel.calls_fail) return "kernel-fails";
  return kernel.taken_ports.empty() ? "" : "port-taken";
}

bool can_gossip(const HostTruth& host, const Machine& machine) {
  return host.daemon_works && host.node->member.holds() &&
         !machine.kernel.taken_ports.contains(kGossipPort);
}

}  // namespace

std::string first_of(std::initializer_list<std::string> circumstances) {
  const auto* const found =
      std::ranges::find_if(circumstances, [](const std::string& each) { return !each.empty(); });
  return found == circumstances.end() ? "no-fault" : *found;
}

Truth::Truth(Cluster& cluster, History& history)
    : cluster_(cluster), history_(history), hosts_(cluster.size()) {
  for (HostIndex index = 0; index < cluster.size(); ++index) {
    hosts_[index].node = &history.node(cluster.machine(index).node.id);
  }
}

HostIndex Truth::host_of(const TaskFacts& task) const {
  const std::optional<HostIndex> host = cluster_.network().host_of(task.stored.node_id);
  SHOAL_CHECK(host.has_value(), "a task is on a node that no host has been");
  return *host;
}

std::optional<Exception> Truth::disorder() const {
  if (heavy_loss_.holds()) return Exception::kHeavyLoss;
  return split_.holds() ? std::optional(Exception::kSplitCluster) : std::nullopt;
}

bool Truth::is_informed(HostIndex index) const {
  const HostTruth& own = host(index);
  if (!own.healthy() || !own.session.holds() || !own.managed.holds() ||
      own.contact != Contact::kLeader || !trouble_of_managers().empty()) {
    return false;
  }
  Instant last = std::max({own.changed, own.rerouted, own.session.began, own.managed.began,
                           heavy_loss_.ended, split_.ended, leaderless_.ended});
  if (!elections_.empty()) last = std::max(last, elections_.back());
  for (const HostTruth& each : hosts_) {
    if (each.node->stored.spec.role == manager::Role::kManager) last = std::max(last, each.changed);
  }
  return last <= now() - kTimeToBeInformed;
}

void Truth::allocated(const manager::Endpoint& endpoint) {
  if (history_.last_recovery() == kLongAgo || endpoint.addresses.empty()) return;
  const Ip& address = endpoint.addresses.front().ip;
  bool used = false;
  bool heard = false;
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    const KernelTables& kernel = cluster_.machine(index).kernel;
    const bool has = std::ranges::any_of(kernel.local, [&](const auto& each) {
      return each.first != endpoint.id && history_.is_rewound(each.first) &&
             each.second.addresses.front().ip == address;
    });
    used |= has;
    heard |= host(index).managed.holds() && (has || kernel.node_of(endpoint.network_id, address));
  }
  if (used && !heard) shared_addresses_[address] = Exception::kUnheardAddress;
}

std::optional<Exception> Truth::excuse_for(const Ip& address) const {
  const auto found = shared_addresses_.find(address);
  return found == shared_addresses_.end() ? std::nullopt : std::optional(found->second);
}

void Truth::refresh() {
  heavy_loss_.set(cluster_.network().loss() > kMaxLightLoss, now());
  for (HostIndex index = 0; index < hosts_.size(); ++index) examine(index);
  find_quorum();
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    if (hub_) locate(index, *hub_);
    HostTruth& each = hosts_[index];
    // A former manager follows the new cluster only once it has yielded.
    const ManagerDaemon* const own = cluster_.manager(index);
    const bool former =
        own != nullptr && own->generation().value_or(history_.generation()) < history_.generation();
    each.managed.set(quorum_.holds() && each.daemon_works && each.node->member.holds() &&
                         !each.cut_off.holds() && !former,
                     now());
  }
  follow_tasks();
}

void Truth::examine(HostIndex index) {
  HostTruth& own = hosts_[index];
  const Machine& machine = cluster_.machine(index);
  const Network::Sockets& sockets = cluster_.network().host(index);
  const NodeFacts* const node = &history_.node(machine.node.id);
  if (node != own.node || sockets.address != own.address) own.changed = now();
  own.node = node;
  own.address = sockets.address;
  own.session.set(cluster_.has_session(index), now());
  // A node that is cut off takes some seconds to notice that its session has ended.
  if (own.session.holds() && !own.cut_off.holds()) own.registered = {own.address, machine.boots};
  own.unproven = own.registered && own.registered->first != own.address &&
                 own.registered->second != machine.boots;
  own.powered = sockets.powered && (machine.identity || cluster_.worker(index) != nullptr);
  own.port_taken.set(!machine.kernel.taken_ports.empty(), now());
  own.paused.set(machine.cpu.paused, now());
  const std::string_view daemon =
      !own.powered ? (sockets.powered ? "node-left" : "host-dead")
                   : daemon_ailment(machine, cluster_.catalogue(index) != nullptr,
                                    own.paused.age(now()) >= kMaxHiccup);
  const std::string_view disk = disk_ailment(machine.disk);
  const std::string_view kernel = machine.markers.contains(node::membership::File::kLeaving)
                                      ? "node-leaves"
                                      : kernel_ailment(machine.kernel);
  own.daemon_works = daemon.empty();
  own.disk_works = disk.empty();
  own.containerd_works = !machine.containerd.absent && !machine.containerd.device.hung();
  own.programs = own.daemon_works && kernel.empty();
  std::string ailments;
  own.ailment = {};
  for (const std::string_view each :
       {daemon, containerd_ailment(machine.containerd), disk, kernel}) {
    if (own.ailment.empty()) own.ailment = each;
    ailments += each;
  }
  if (ailments != own.ailments || machine.boots != own.boots) own.changed = now();
  own.ailments = std::move(ailments);
  own.boots = machine.boots;
}

bool Truth::can_vote(HostIndex index) const {
  const ManagerDaemon* const manager = cluster_.manager(index);
  return host(index).daemon_works && host(index).disk_works && manager != nullptr &&
         manager->generation().value_or(history_.generation()) == history_.generation();
}

void Truth::note_voters(const raft::RaftStatus& status) {
  voters_index_ = status.last_index;
  voters_.clear();
  for (const raft::MemberStatus& each : status.members) {
    if (!each.member.learner) voters_.push_back(each.member.id);
  }
}

void Truth::find_quorum() {
  std::optional<HostIndex> leader;
  if (const ManagerDaemon* const lead = cluster_.leader()) {
    const raft::RaftStatus status = lead->raft_status();
    const std::pair term(history_.generation(), status.term);
    if (term > term_) elections_.push_back(now());
    if (term >= term_) {
      term_ = term;
      leader = lead->process().host();
      note_voters(status);
    }
  }
  // A leader may have changed the voters and died since the last refresh.
  for (HostIndex index = 0; !leader && index < hosts_.size(); ++index) {
    const ManagerDaemon* const each = cluster_.manager(index);
    if (each == nullptr || each->generation() != term_.first) continue;
    const raft::RaftStatus status = each->raft_status();
    if (status.term >= term_.second && status.last_index > voters_index_) note_voters(status);
  }
  std::vector<HostIndex> voters;
  bool split = false;
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    const raft::RaftId id = cluster_.machine(index).manager_files.raft_id;
    if (std::ranges::count(voters_, id) > 0) voters.push_back(index);
    const ManagerDaemon* const each = cluster_.manager(index);
    split |= each != nullptr && each->is_leader() && each->is_set_aside(history_.generation());
  }
  split_.set(split, now());
  const auto has_majority = [&](HostIndex candidate) {
    const auto follows = [&](HostIndex voter) {
      return can_vote(voter) && passes(candidate, voter, kClusterPort);
    };
    return 2 * std::ranges::count_if(voters, follows) > std::ssize(voters_);
  };
  const auto electable = std::ranges::find_if(
      voters, [&](HostIndex each) { return can_vote(each) && has_majority(each); });
  quorum_.set(electable != voters.end(), now());
  hub_ = quorum_.holds() && !(leader && has_majority(*leader)) ? *electable : leader;
  leaderless_.set(quorum_.holds() && hub_ != leader, now());
}

Contact Truth::contact_of(HostIndex index, HostIndex hub) const {
  if (!host(index).powered) return Contact::kNone;
  if (passes(index, hub, kClusterPort)) return Contact::kLeader;
  Contact best = Contact::kNone;
  const Network& network = cluster_.network();
  for (HostIndex other = 0; other < hosts_.size(); ++other) {
    if (other == index || !host(other).node->member.holds()) continue;
    const bool linked = passes(other, hub, kClusterPort);
    if (linked && can_vote(other) && passes(index, other, kClusterPort)) return Contact::kFollowers;
    if (!linked && !passes(other, hub, kGossipPort)) continue;
    if (network.passes(index, other, kGossipPort)) best = Contact::kFaint;
  }
  return best == Contact::kFaint && has_witness(index, hub) ? Contact::kGossip : best;
}

bool Truth::has_witness(HostIndex index, HostIndex hub) const {
  if (cluster_.machine(hub).kernel.taken_ports.contains(kGossipPort)) return false;
  // A host without a daemon has the keys for beacons only to the nodes that it knew.
  bool known = host(index).daemon_works;
  bool heard = passes(index, hub, kGossipPort);
  for (HostIndex other = 0; other < hosts_.size() && (!known || !heard); ++other) {
    if (other == index) continue;
    const Period& member = host(other).node->member;
    known = known || (member.holds() && member.began <= host(index).session.ended);
    heard = heard || (can_gossip(host(other), cluster_.machine(other)) &&
                      passes(index, other, kGossipPort) && passes(other, hub, kGossipPort));
  }
  return known && heard;
}

// A host knows the nodes of its last assignments, and the managers that it was ever told of.
bool Truth::knows_a_way(HostIndex index) const {
  if (host(index).session.holds() || !host(index).daemon_works) return true;
  worker::Assembly& own = cluster_.worker(index)->assembly();
  const auto leads_on = [&](const HostPort& address) {
    const std::optional<HostIndex> other = cluster_.network().host_at(address.ip);
    return other && can_vote(*other) && passes(index, *other, kClusterPort);
  };
  if (can_vote(index) || std::ranges::any_of(own.session().managers(), leads_on)) return true;
  return std::ranges::any_of(own.worker().catalogue().nodes(), [&](const auto& each) {
    const std::optional<HostPort>& address = each.second.addresses.gossip;
    const auto other = address ? cluster_.network().host_at(address->ip) : std::nullopt;
    return other && host(*other).session.holds() && host(*other).programs &&
           host(*other).node->stored.id == each.first && passes(index, *other, kGossipPort);
  });
}

void Truth::locate(HostIndex index, HostIndex hub) {
  HostTruth& own = hosts_[index];
  Contact contact = contact_of(index, hub);
  own.stranded = contact <= Contact::kFollowers && !knows_a_way(index);
  if (own.stranded) contact = Contact::kFaint;
  // An election changes only which of the managers is the leader.
  if (std::max(contact, Contact::kFollowers) != std::max(own.contact, Contact::kFollowers))
    own.changed = now();
  if (contact != own.contact) own.rerouted = now();
  own.contact = contact;
  const bool sends = own.daemon_works ? can_gossip(own, cluster_.machine(index))
                                      : cluster_.data_plane(index).runs();
  const bool heard = (own.daemon_works && contact == Contact::kLeader) ||
                     (own.powered && sends && has_witness(index, hub));
  own.unheard.set(!heard, now());
  own.silent.set(contact == Contact::kNone, now());
  own.cut_off.set(contact > Contact::kFollowers, now());
}

bool Truth::passes(HostIndex a, HostIndex b, uint16_t port) const {
  return cluster_.network().passes(a, b, port) && cluster_.network().passes(b, a, port);
}

bool Truth::reaches(HostIndex a, HostIndex b) const {
  return passes(a, b, kGossipPort) && passes(a, b, kDataPort) && passes(a, b, kTunnelPort);
}

bool Truth::hears_of(HostIndex a, HostIndex b) const {
  const Network& network = cluster_.network();
  for (HostIndex relay = 0; relay < hosts_.size(); ++relay) {
    if (network.passes(b, relay, kGossipPort) && network.passes(relay, a, kGossipPort)) return true;
  }
  return false;
}

bool Truth::missed_removal(HostIndex index) const {
  return host(index).node->member.holds() &&
         host(index).managed.ended <= history_.last_removal() + kMaxHiccup;
}

bool Truth::are_strangers(HostIndex a, HostIndex b) const {
  const auto lacks = [this](HostIndex own, HostIndex other) {
    const worker::Catalogue* const known = cluster_.catalogue(own);
    return known != nullptr && !host(own).managed.holds() &&
           !known->nodes().contains(host(other).node->stored.id);
  };
  const auto keys_of = [this](HostIndex index) {
    WorkerDaemon* const daemon = cluster_.worker(index);
    if (daemon == nullptr) return manager::GossipKeyRing();
    return daemon->assembly().worker().cluster().value_or(worker::ClusterInfo()).gossip_keys;
  };
  // A backup has earlier keys, which a node gets only when it is back and has found the managers.
  const auto searches = [this, recovery = history_.last_recovery()](const HostTruth& own) {
    const bool was_away = !own.session.holds() && own.session.ended < recovery;
    return (was_away ? std::max(recovery, own.changed) : recovery) >= now() - kTimeToLearn;
  };
  const bool rewound = (searches(host(a)) || searches(host(b))) && keys_of(a) != keys_of(b);
  return lacks(a, b) || lacks(b, a) || rewound || missed_removal(a) != missed_removal(b);
}

const Life& Truth::starting(HostIndex host, const Container& container) {
  Life& life = lives_.emplace_back(
      Life{.task = &history_.task(container.task),
           .node = &history_.node(cluster_.machine(host).node.id),
           .host = host,
           .boot = cluster_.machine(host).boots,
           .container = container.record.container.id(),
           .name = container.record.container.spec().name() + " on " + host_name(host),
           .addresses = container.addresses,
           .started = container.started_at});
  running_.push_back(&life);
  by_task_[container.task] = &life;
  for (const Ip& address : life.addresses) by_address_[address] = &life;
  return life;
}

const Life& Truth::stopping(const Container& container) {
  Life& life = *by_task_.at(container.task);
  life.stopped = true;
  return life;
}

void Truth::completed(const Container& container) {
  Life& life = *by_task_.at(container.task);
  if (!life.stopped) life.completed_at = now();
}

const Container* Truth::container_of(const Life& life) const {
  const Container* const found = cluster_.machine(life.host).containerd.find(life.container);
  return found != nullptr && found->started_at == life.started ? found : nullptr;
}

bool Truth::runs_now(const Life& life) const {
  const Container* const container = container_of(life);
  return container != nullptr && container->runs();
}

void Truth::follow_tasks() {
  for (Life* life : running_) {
    const Container* const container = container_of(*life);
    const bool runs = container != nullptr && container->runs();
    const HostTruth& own = host(life->host);
    life->serves = runs && container->serves(now()) && own.powered && own.node == life->node;
    if (!runs) life->ended = now();
    if (life->died || life->stopped || (runs && now() < container->unhealthy_from)) continue;
    life->died = true;
    life->died_at = now();
    const manager::ServiceId& service = life->task->stored.service_id;
    deaths_[service] = now();
    const bool exited = !runs && container != nullptr && !rebooted_since(*life);
    if (exited && container->record.container.status().exit_code() == 0 &&
        container->process.exit_code == 0)
      completed_.insert(service);
  }
  if (std::erase_if(running_, [](const Life* life) { return !life->runs(); }) == 0) return;
  // After a recovery, the earlier of two owners may outlive the later one.
  if (history_.last_recovery() == kLongAgo) return;
  for (const Life* life : running_) {
    for (const Ip& address : life->addresses) by_address_[address] = life;
  }
}

const Life* Truth::life_of(const manager::TaskId& task) const {
  const auto found = by_task_.find(task);
  return found == by_task_.end() ? nullptr : found->second;
}

const Life* Truth::life_at(const Ip& address) const {
  const auto found = by_address_.find(address);
  return found == by_address_.end() ? nullptr : found->second;
}

Instant Truth::last_death(const ServiceFacts& service) const {
  const auto found = deaths_.find(service.stored.id);
  return found == deaths_.end() ? kLongAgo : found->second;
}

bool Truth::ended_unobserved(const Life& life) const {
  const HostTruth& own = host(life.host);
  if ((life.runs() && !life.died) || !own.powered) return false;
  if (!own.daemon_works)
    return own.ailment == "daemon-starved" || cluster_.data_plane(life.host).runs();
  // A health check also needs the disk.
  return !rebooted_since(life) && (!own.containerd_works || (life.runs() && !own.disk_works));
}

bool Truth::may_restart(const ServiceFacts& service) const {
  const manager::Restart& restart = service.stored.spec.task.restart;
  if (restart.condition == manager::RestartCondition::kNone || restart.most_attempts != 0)
    return false;
  return restart.condition == manager::RestartCondition::kAny ||
         !completed_.contains(service.stored.id);
}

bool Truth::lacks_image(const ServiceFacts& service) const {
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    if (!cluster_.machine(index).containerd.missing_images.contains(service.stored.spec.task.image))
      return false;
  }
  return true;
}

bool Truth::exits_by_itself(const ServiceFacts& service) const {
  const auto& programs = cluster_.machine(0).containerd.programs;
  const auto found = programs.find(service.stored.spec.task.image);
  if (found == programs.end()) return false;
  const Program& program = found->second;
  return program.unhealthy_after ||
         (program.exits_after && (program.exit_code != 0 || !service.stored.is_job()));
}

bool Truth::fits(const ServiceFacts& service, HostIndex index) const {
  const NodeFacts& node = *host(index).node;
  const manager::ServiceSpec& spec = service.stored.spec;
  if (!node.member.holds() || node.stored.spec.availability != manager::Availability::kActive ||
      !meets_constraints(spec, node.stored)) {
    return false;
  }
  manager::Resources needed = spec.task.reserved;
  if (needed == manager::Resources()) return true;
  for (const Life* life : running_) {
    const ServiceFacts& other = history_.service_of(*life->task);
    if (life->host != index || &other == &service) continue;
    needed.nano_cpus += other.stored.spec.task.reserved.nano_cpus;
    needed.memory += other.stored.spec.task.reserved.memory;
  }
  return needed.nano_cpus <= node.stored.description.nano_cpus &&
         needed.memory <= node.stored.description.memory;
}

std::string Truth::trouble_of_managers() const {
  if (!quorum_.holds()) return "no-quorum";
  if (hub_ && !can_vote(*hub_)) return "leader-unhealthy";
  if (leaderless_.age(now()) >= kLongElection) return "no-leader";
  // The first election formed the cluster.
  const bool repeated =
      elections_.size() > kRepeatedElections &&
      elections_[elections_.size() - kRepeatedElections] + kElectionWindow >= now();
  return repeated ? "repeated-elections" : "";
}

std::string Truth::trouble_of(HostIndex index) const {
  const HostTruth& own = host(index);
  if (own.node->removed()) return "node-removed";
  if (own.daemon_works && quorum_.holds()) {
    if (own.contact == Contact::kFollowers) return "node-reaches-only-followers";
    if (own.cut_off.holds()) return "node-reaches-no-manager";
  }
  return std::string(own.ailment);
}

std::string Truth::trouble_between(HostIndex a, HostIndex b) const {
  const bool freed = std::max(host(a).port_taken.ended, host(b).port_taken.ended) + 1min >= now();
  return first_of(
      {freed ? "port-was-taken" : "", trouble_of(a), trouble_of(b), trouble_of_managers()});
}

std::string Truth::trouble_of(const Life& life) const {
  const HostTruth& own = host(life.host);
  const bool bare = rebooted_since(life) && own.daemon_works && !own.containerd_works;
  return bare ? "rebooted-without-containerd" : trouble_of(life.host);
}

}  // namespace shoal::cluster_sim::judge
