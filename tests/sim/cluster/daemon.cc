#include "tests/sim/cluster/daemon.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "manager/security/data_key.h"
#include "node/life_signs.h"
#include "node/membership/recovery.h"
#include "node/worker_views.h"
#include "tests/sim/cluster/certificates.h"
#include "tests/sim/cluster/disk_steps.h"
#include "tests/sim/cluster/manager_calls.h"
#include "tests/sim/cluster/manager_steps.h"

namespace shoal::cluster_sim {
namespace {

namespace membership = node::membership;

// These two are the times of node/steps.cc.
constexpr Duration kRegisterTimeout = 15s;
constexpr Duration kLeaveTimeout = 20s;

node::Identity at_address(node::Identity identity, const Ip& address) {
  identity.data_path = identity.advertise.ip = identity.listen.ip = address;
  return identity;
}

}  // namespace

// It owns the core and all its steps, and carries out those of the worker and the daemon itself.
class Daemon::Steps final : public membership::WorkerSteps, public membership::DaemonSteps {
 public:
  Steps(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
        ManagerDaemon::OnApplied on_applied)
      : context{machine, network, process},
        manager_steps(context, life_signs_, std::move(on_applied),
                      [this] { member.roles().on_manager_removed(); }),
        machine_(machine),
        data_plane_(data_plane) {}
  // The manager and the worker refer to each other until both have stopped.
  ~Steps() override { manager_steps.close(); }
  Steps(const Steps&) = delete;
  Steps& operator=(const Steps&) = delete;

  WorkerDaemon* worker() { return running() ? &workers_.back() : nullptr; }

  Status start_daemon() {
    SHOAL_TRY(member.start());
    host_.finish_restoring();
    tick_later();
    return ok_status();
  }

  // Runs `work` on the lifecycle thread, and cancels the work in `canceled` that is ahead of it.
  void preempt(const std::vector<node::Interruption*>& canceled, Job work) {
    for (node::Interruption* each : canceled) each->begin();
    context.lifecycle.wake();
    queue([canceled, work = std::move(work)] {
      for (node::Interruption* each : canceled) each->end();
      work();
    });
  }

  // Returns an identity that has only its addresses.
  Result<node::Identity> plan_addresses(const ClusterPorts& ports) const {
    const std::set<uint16_t>& taken = machine_.kernel.taken_ports;
    if (taken.contains(kClusterPort) || taken.contains(kGossipPort)) {
      return already_exists("a port of the cluster is in use");
    }
    node::Identity identity;
    identity.advertise.port = identity.listen.port = ports.cluster;
    identity.gossip_port = ports.gossip;
    return at_address(identity, address());
  }

  Result<node::Identity> plan_manager(const manager::Cluster& cluster, const ClusterPorts& ports) {
    node::Identity identity = SHOAL_TRY(plan_addresses(ports));
    identity.node = random_id<NodeId>(context.process.world().rng());
    identity.cluster = cluster.id;
    set_certificates(identity, issue_certificates(cluster, manager::Role::kManager));
    identity.data_path_port = cluster.data_path_port;
    identity.managers = {identity.advertise};
    context.network.add_node(machine_.index, identity.node);
    return identity;
  }

  const Ip& address() const { return context.network.address_of(machine_.index); }

  // WorkerSteps
  bool running() override { return !workers_.empty() && workers_.back().assembly().running(); }
  Status start(const node::Identity& identity) override {
    context.next_part();
    registered_ = nat_checked_ = false;
    workers_.emplace_back(identity, machine_, context.network, context.process, data_plane_, host_,
                          hooks());
    life_signs_.set_worker(&assembly().worker());
    return ok_status();
  }
  void stop() override {
    if (!running()) return;
    context.next_part();
    life_signs_.set_worker(nullptr);
    workers_.back().stop();
  }
  void remove_leftover_tasks() override {
    host_.containers.remove_tasks([](const Status&) {});
  }
  void clear_kernel() override {
    context.next_part();
    data_plane_.stop_beacons();
    machine_.data_plane.tunnel_peers.clear();
    machine_.kernel.clear_overlays();
  }
  membership::SessionView session() override { return node::session_view(assembly()); }
  bool knows_other_managers() override {
    if (assembly().session().reachable()) return true;
    const auto& cluster = assembly().worker().cluster();
    if (!cluster) return member.self().managers.size() > 1;
    return std::ranges::count(cluster->managers, member.self().node, &manager::Node::id) <
           std::ssize(cluster->managers);
  }
  bool wait_registered(membership::Work work) override {
    wait_for(registered_, kRegisterTimeout, work);
    return registered_;
  }
  // No simulated host is behind NAT.
  std::optional<Ip> wait_nat_address(std::chrono::seconds timeout) override {
    wait_for(nat_checked_, timeout, membership::Work::kJoin);
    return std::nullopt;
  }
  size_t count_standalone_endpoints() override {
    return static_cast<size_t>(std::ranges::count_if(
        assembly().worker().sandboxes().table().attached_endpoints(worker::Scope::kOverlay),
        [](const manager::Endpoint& each) {
          return each.task_id.empty() && !each.spec.name.starts_with("ingress-");
        }));
  }
  void remove_tasks() override {
    context.next_part();
    assembly().end_tasks();
    std::ignore =
        context.lifecycle.await("removing the tasks", BlockingThread::kForever,
                                [this](const Done& done) { host_.containers.remove_tasks(done); });
  }
  void detach() override {
    context.next_part();
    std::ignore = context.lifecycle.await("detaching", kLeaveTimeout,
                                          [this](const Done& done) { assembly().leave(done); });
  }
  Status report_leave() override {
    return context.lifecycle.await("reporting the leave", kLeaveTimeout, [this](const Done& done) {
      assembly().session().report_leave(done);
    });
  }
  void relocate(const node::Identity& identity) override { workers_.back().relocate(identity); }
  void report_addresses(const node::Identity& identity) override {
    assembly().session().set_addresses(node::addresses_of(identity));
  }
  void report_certificate(const node::Identity& /*identity*/) override {
    assembly().session().set_certificate({}, {});
  }
  void reconnect_soon() override { assembly().session().hurry(); }
  void try_manager(const HostPort& address) override { assembly().session().try_manager(address); }
  void follow_successor() override {
    if (!manager_steps.is_open()) return;
    if (const ca::Successor* const next = manager_steps.current()->succession().successor()) {
      assembly().session().follow(next->generation(), *HostPort::parse(next->address()));
    }
  }

  // DaemonSteps. A simulated daemon never stops in an orderly way.
  Status require_running() override { return ok_status(); }
  bool join_canceled() override { return context.join_work.token().stop_requested(); }
  void on_strand(const Job& work) override { work(); }
  void queue(Job work) override { context.lifecycle.queue(std::move(work)); }
  void queue_leave(bool force, std::function<void(const Status&)> done) override {
    std::vector<node::Interruption*> canceled;
    if (force) canceled = {&context.join_work, &context.role_work};
    preempt(canceled, [this, force, done = std::move(done)] { done(member.leave(force)); });
  }
  void log(Level /*level*/, const std::string& pattern, const Values& values) override {
    log::write_values(log::Level::kInfo, "node", pattern, values);
  }
  void set_move_warning(std::optional<HealthWarning> /*warning*/) override {}
  Error locked_error() override { return manager::locked_error(); }
  Error no_cluster_error() override { return conflict("this node is not part of a cluster"); }
  Status check_key(const node::Identity& /*identity*/) override { return ok_status(); }
  bool is_trusted_by(const manager::Cluster& cluster, const node::Identity& identity) override {
    return cluster.id == identity.cluster;
  }
  // Like the survey of the quorum, this reads the managers directly.
  std::optional<HostPort> find_live_manager(const ClusterId& /*cluster*/,
                                            const std::vector<HostPort>& addresses) override {
    const Network& network = context.network;
    for (const HostPort& each : addresses) {
      const std::optional<HostIndex> host = network.host_at(each.ip);
      if (!host || !network.passes(machine_.index, *host, kClusterPort) ||
          !network.passes(*host, machine_.index, kClusterPort)) {
        continue;
      }
      const Network::Sockets& peer = network.host(*host);
      if (peer.manager != nullptr && peer.cluster_port == each.port && peer.manager->generation() &&
          peer.manager->raft_status().leader != 0) {
        return each;
      }
    }
    return std::nullopt;
  }
  Result<node::Renewed> renew_certificate(const std::vector<HostPort>& managers) override {
    return cluster_sim::renew_certificate(context, managers);
  }
  Result<node::Renewed> prove_unlock(const std::vector<HostPort>& managers,
                                     const std::string& /*unlock_key*/) override {
    return unlock_certificate(context, managers);
  }
  void schedule_renewal() override {}
  node::Identity follow_addresses(const node::Identity& identity) override {
    return at_address(identity, address());
  }
  Result<node::Identity> with_advertise(node::Identity identity,
                                        const std::string& advertise) override {
    return at_address(std::move(identity), SHOAL_TRY(Ip::parse(advertise)));
  }
  void forget_addresses() override {}

  DaemonContext context;
  cluster_sim::ManagerSteps manager_steps;

 private:
  worker::Assembly& assembly() { return workers_.back().assembly(); }

  void tick_later() {
    tick_timer_->wake_at(context.process.world().now() + 1s, [this] {
      queue([this] {
        member.tick();
        tick_later();
      });
    });
  }

  void wait_for(const bool& event, Duration timeout, membership::Work work) {
    context.next_part();
    const std::stop_token stop = context.token_of(work);
    context.lifecycle.wait(timeout, [&] { return event || stop.stop_requested(); });
  }

  std::vector<HealthWarning> warnings() {
    std::vector<HealthWarning> all = context.process.warnings();
    // In shoald, LimitWatch measures the disks.
    if (machine_.disk.full()) all.push_back({Code::kDiskFull, "the disk is full", "enlarge it"});
    for (HealthWarning& each : assembly().network_warnings()) all.push_back(std::move(each));
    if (member.locked()) all.push_back(manager::locked_warning());
    if (!manager_steps.is_open()) return all;
    for (HealthWarning& each : manager_steps.current()->warnings()) all.push_back(std::move(each));
    return all;
  }

  worker::AssemblyHooks hooks() {
    worker::AssemblyHooks out = node::hooks_for(member);
    out.on_registered = [this] {
      registered_ = true;
      context.lifecycle.wake();
    };
    out.on_cluster = [this, inner = out.on_cluster](const worker::ClusterInfo& cluster) {
      inner(cluster);
      if (!cluster.checking_nat && !std::exchange(nat_checked_, true)) context.lifecycle.wake();
    };
    out.health = [this] { return warnings(); };
    out.own_manager = [this]() -> worker::OwnManager {
      if (!manager_steps.is_open()) {
        return {member.locked() && disk_steps_->has(membership::File::kSuccessor)};
      }
      ManagerDaemon& own = *manager_steps.current();
      return {own.generation().has_value(), own.generation(), own.succession().is_paused()};
    };
    return out;
  }

  Machine& machine_;
  DataPlane& data_plane_;
  node::GossipSigns life_signs_;
  const std::unique_ptr<membership::DiskSteps> disk_steps_ = make_disk_steps(context);
  const std::unique_ptr<Timer> role_timer_ = context.process.make_timer();
  const std::unique_ptr<Timer> tick_timer_ = context.process.make_timer();
  bool registered_ = false;
  bool nat_checked_ = false;

 public:
  membership::Member member{
      {*disk_steps_, *this, manager_steps, *this}, context.process.world(), *role_timer_};

 private:
  HostParts host_{machine_, context.network, context.process};
  std::deque<WorkerDaemon> workers_;  // Only the last one can run.
};

Daemon::Daemon(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
               ManagerDaemon::OnApplied on_applied)
    : steps_(
          std::make_unique<Steps>(machine, network, process, data_plane, std::move(on_applied))) {}

Daemon::~Daemon() = default;

void Daemon::start(const Done& done) {
  steps_->queue([this, done] { done(steps_->start_daemon()); });
}

void Daemon::init(manager::Cluster cluster, const Done& done) {
  steps_->queue([&steps = *steps_, cluster = std::move(cluster), done] {
    done(status_of(steps.member.init([&]() -> Result<membership::Founding> {
      const node::Identity self =
          SHOAL_TRY(steps.plan_manager(cluster, steps.context.machine.ports));
      return membership::Founding{
          self, [&, self] { return steps.manager_steps.bootstrap(cluster, self); }};
    })));
  });
}

void Daemon::join(const std::vector<HostPort>& remotes, manager::Role role, const Done& done) {
  steps_->queue([&steps = *steps_, remotes, role, done] {
    DaemonContext& context = steps.context;
    if (steps.member.identity()) {
      const Serve probe = [](ManagerDaemon& leader, const manager::Caller&, const CallDone& reply) {
        reply(std::any(leader.address()));
      };
      const auto find = [&]() -> Result<HostPort> {
        return std::any_cast<HostPort>(SHOAL_TRY(call_leader(context, {remotes, 10s}, probe)));
      };
      return steps.member.rejoin().begin(find, done);
    }
    done(status_of(steps.member.join([&]() -> Result<membership::Joining> {
      return membership::Joining{
          SHOAL_TRY(steps.plan_addresses(context.machine.ports)),
          [&](node::Identity& self) { return request_certificate(context, remotes, role, self); }};
    })));
  });
}

void Daemon::leave(bool force, const Done& done) { steps_->queue_leave(force, done); }

void Daemon::force_new_cluster(const Done& done) {
  steps_->preempt({&steps_->context.role_work}, [&member = steps_->member, done] {
    done(status_of(membership::force_new_cluster(member, {})));
  });
}

// The operator names no ports.
void Daemon::restore(membership::Snapshot backup, const Done& done) {
  backup.is_backup = true;
  const auto plan_node = [&steps = *steps_](
                             const manager::Cluster& cluster,
                             membership::Snapshot from) -> Result<membership::Founding> {
    const manager::NodeAddresses former =
        membership::former_manager(from.objects, {steps.address()})
            .value_or(manager::NodeAddresses());
    ClusterPorts ports;
    if (former.control) ports.cluster = former.control->port;
    if (former.gossip) ports.gossip = former.gossip->port;
    const node::Identity self = SHOAL_TRY(steps.plan_manager(cluster, ports));
    return membership::Founding{self, [&steps, self, from = std::move(from)] {
                                  return steps.manager_steps.refound(self, from);
                                }};
  };
  steps_->preempt({&steps_->context.role_work},
                  [&member = steps_->member, backup = std::move(backup), plan_node, done] {
                    const auto read = [&backup] { return Result<membership::Snapshot>(backup); };
                    done(status_of(membership::restore(member, {}, read, plan_node)));
                  });
}

void Daemon::unlock(std::string key, const Done& done) {
  steps_->queue([this, key = std::move(key), done] { done(steps_->member.unlock(key)); });
}

bool Daemon::locked() const { return steps_->member.locked(); }

WorkerDaemon* Daemon::worker() { return steps_->worker(); }

ManagerDaemon* Daemon::manager() { return steps_->manager_steps.current(); }

}  // namespace shoal::cluster_sim
