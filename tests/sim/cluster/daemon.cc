#include "tests/sim/cluster/daemon.h"

#include <fmt/args.h>

#include <stdexcept>
#include <string>
#include <utility>

#include "base/runtime/log.h"
#include "manager/security/data_key.h"
#include "node/life_signs.h"
#include "node/membership/member.h"
#include "node/worker_views.h"

namespace shoal::cluster_sim {
namespace {

namespace membership = node::membership;

// Only init, join, leave, a recovery or a change of address takes such a step.
[[noreturn]] void not_simulated() {
  throw std::logic_error("the membership core took a step that the simulator does not have");
}

class SimulatedDiskSteps final : public membership::DiskSteps {
 public:
  using File = membership::File;

  SimulatedDiskSteps(Machine& machine, Network& network, const ManagerControl& manager)
      : machine_(machine), network_(network), manager_(manager) {}

  bool has(File file) override {
    if (file == File::kManagerState) return manager_.has_state();
    return file == File::kManagerLock && machine_.autolock && manager_.has_state();
  }
  Status remove(File /*file*/) override { return ok_status(); }
  Result<node::Identity> load_identity() override {
    node::Identity identity;
    identity.node = machine_.node.id;
    identity.cluster = machine_.cluster;
    identity.role = machine_.node.spec.role;
    identity.data_path = address_of(machine_.index);
    identity.advertise = identity.listen = {identity.data_path, kClusterPort};
    identity.gossip_port = kGossipPort;
    identity.managers = machine_.managers;
    return identity;
  }
  Status save_identity(const node::Identity& identity) override {
    if (machine_.disk.full()) return unavailable("cannot write the certificate: the disk is full");
    SHOAL_TRY(write_pem_files(identity));
    machine_.node.spec.role = identity.role;
    machine_.node.certified_role = identity.role;
    machine_.node.addresses = node::addresses_of(identity);
    machine_.managers = identity.managers;
    return ok_status();
  }
  Status write_pem_files(const node::Identity& identity) override {
    network_.certify(machine_.index, {true, identity.node, identity.cluster, identity.role});
    return ok_status();
  }
  void warn_if_attachments_lost() override {}
  Status remove_manager_state() override {
    manager_.remove_state();
    return ok_status();
  }
  Status move_manager_state_aside(Aside /*cause*/) override { return remove_manager_state(); }
  void expire_manager_copies() override {}
  bool is_from_other_host() override { return false; }
  // On a full disk, a daemon removes the earlier record, which has the same effect.
  void record_host() override { machine_.daemon_ran_since_boot = true; }

  Status create(File /*file*/) override { not_simulated(); }
  void remove_identity() override { not_simulated(); }
  void remove_worker_state() override { not_simulated(); }
  Status copy_manager_state() override { not_simulated(); }
  std::optional<Damaged> newest_damaged_state() override { not_simulated(); }
  Result<membership::Snapshot> salvage(const std::string& /*path*/) override { not_simulated(); }

 private:
  Machine& machine_;
  Network& network_;
  const ManagerControl& manager_;
};

class SimulatedManagerSteps final : public membership::ManagerSteps {
 public:
  SimulatedManagerSteps(const Machine& machine, const ManagerControl& manager,
                        manager::LifeSigns& life_signs, Job on_removed)
      : machine_(machine),
        manager_(manager),
        life_signs_(life_signs),
        on_removed_(std::move(on_removed)) {}

  bool is_open() override { return open_; }
  Status open(const node::Identity& identity, const std::string& /*unlock_key*/) override {
    if (machine_.kernel.taken_ports.contains(identity.listen.port)) {
      return already_exists("the cluster port " + identity.listen.str() + " is in use");
    }
    manager_.open(life_signs_, on_removed_);
    open_ = true;
    return ok_status();
  }
  void close() override {
    if (std::exchange(open_, false)) manager_.close();
  }
  membership::ManagerView view() override {
    return {.generation = manager_.generation(), .node_version = manager_.node_version()};
  }
  Status resume() override { return manager_.resume(); }
  // A simulated thread cannot block, so the core's next attempt finds the result.
  Status join(const std::vector<HostPort>& managers, membership::Work /*work*/) override {
    manager_.join(managers);
    return unavailable("the leader has not admitted this manager yet");
  }
  void reload_certificate(bool /*disconnect*/) override {}
  void look_for_successor(const std::vector<HostPort>& /*managers*/) override {}

  Status leave() override { not_simulated(); }
  Status require_no_quorum() override { not_simulated(); }
  Status refound(const node::Identity&, std::optional<membership::Snapshot>) override {
    not_simulated();
  }
  std::string halt() override { not_simulated(); }

 private:
  const Machine& machine_;
  const ManagerControl& manager_;
  manager::LifeSigns& life_signs_;
  const Job on_removed_;
  bool open_ = false;
};

// The strand also serves as the lifecycle thread.
class SimulatedDaemonSteps final : public membership::DaemonSteps {
 public:
  SimulatedDaemonSteps(Process& process, const ManagerControl& manager)
      : process_(process), manager_(manager) {}

  Status require_running() override { return ok_status(); }
  void on_strand(const Job& work) override { work(); }
  void queue(Job work) override { process_.post(std::move(work)); }
  void log(Level /*level*/, const std::string& format, const Values& values) override {
    fmt::dynamic_format_arg_store<fmt::format_context> arguments;
    for (const std::string& value : values) arguments.push_back(value);
    log::write_formatted(log::Level::kInfo, "node", format, arguments);
  }
  void set_move_warning(std::optional<HealthWarning> /*warning*/) override {}
  Error locked_error() override { return manager::locked_error(); }
  Status check_key(const node::Identity& /*identity*/) override { return ok_status(); }
  Result<node::Renewed> renew_certificate(const std::vector<HostPort>& /*managers*/) override {
    const manager::Role role = SHOAL_TRY(manager_.renew_certificate());
    return node::Renewed{.role = role};
  }
  void schedule_renewal() override {}
  node::Identity follow_addresses(const node::Identity& identity) override { return identity; }

  bool join_canceled() override { not_simulated(); }
  void queue_leave(bool, std::function<void(const Status&)>) override { not_simulated(); }
  Error no_cluster_error() override { not_simulated(); }
  bool is_trusted_by(const manager::Cluster&, const node::Identity&) override { not_simulated(); }
  Result<node::Identity> with_advertise(node::Identity, const std::string&) override {
    not_simulated();
  }
  void forget_addresses() override { not_simulated(); }

 private:
  Process& process_;
  const ManagerControl& manager_;
};

}  // namespace

// It owns the core and all its steps, and carries out those of the worker itself.
class Daemon::Steps final : public node::membership::WorkerSteps {
 public:
  Steps(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
        ManagerControl manager)
      : machine_(machine),
        network_(network),
        process_(process),
        data_plane_(data_plane),
        manager_(std::move(manager)) {}

  node::membership::Member& member() { return member_; }
  WorkerDaemon* worker_daemon() { return worker_.get(); }
  void tick_later() {
    tick_timer_->wake_at(process_.world().now() + 1s, [this] {
      member_.tick();
      tick_later();
    });
  }

  bool running() override { return worker_ != nullptr; }
  Status start(const node::Identity& identity) override {
    worker_ = std::make_unique<WorkerDaemon>(identity, machine_, network_, process_, data_plane_,
                                             hooks());
    life_signs_.set_worker(&assembly().worker());
    return ok_status();
  }
  node::membership::SessionView session() override { return node::session_view(assembly()); }
  void relocate(const node::Identity& identity) override { worker_->relocate(identity); }
  void report_addresses(const node::Identity& identity) override {
    assembly().session().set_addresses(node::addresses_of(identity));
  }
  void report_certificate(const node::Identity& /*identity*/) override {
    assembly().session().set_certificate({}, {});
  }
  void reconnect_soon() override { assembly().session().hurry(); }
  void try_manager(const HostPort& manager) override { assembly().session().try_manager(manager); }
  void follow_successor() override {}  // A simulated cluster has only one generation.

  void stop() override { not_simulated(); }
  void remove_leftover_tasks() override { not_simulated(); }
  void clear_kernel() override { not_simulated(); }
  bool knows_other_managers() override { not_simulated(); }
  bool wait_registered(node::membership::Work /*work*/) override { not_simulated(); }
  std::optional<Ip> wait_nat_address(std::chrono::seconds /*timeout*/) override { not_simulated(); }
  size_t count_standalone_endpoints() override { not_simulated(); }
  void remove_tasks() override { not_simulated(); }
  void detach() override { not_simulated(); }

 private:
  worker::Assembly& assembly() { return worker_->assembly(); }
  worker::AssemblyHooks hooks() {
    worker::AssemblyHooks out = node::hooks_for(member_);
    out.health = [this] {
      std::vector<HealthWarning> all = process_.warnings();
      // In shoald, LimitWatch measures the disks.
      if (machine_.disk.full()) all.push_back({"disk-full", "the disk is full", "enlarge it"});
      for (HealthWarning& each : assembly().network_warnings()) all.push_back(std::move(each));
      if (member_.locked()) all.push_back(manager::locked_warning());
      for (HealthWarning& each : manager_.warnings()) all.push_back(std::move(each));
      return all;
    };
    out.own_manager = [this] {
      const std::optional<uint64_t> generation = manager_.generation();
      return worker::OwnManager{generation.has_value(), generation};
    };
    return out;
  }

  Machine& machine_;
  Network& network_;
  Process& process_;
  DataPlane& data_plane_;
  const ManagerControl manager_;
  node::GossipSigns life_signs_;
  SimulatedDiskSteps disk_steps_{machine_, network_, manager_};
  SimulatedManagerSteps manager_steps_{machine_, manager_, life_signs_,
                                       [this] { member_.roles().on_manager_removed(); }};
  SimulatedDaemonSteps daemon_steps_{process_, manager_};
  const std::unique_ptr<Timer> role_timer_ = process_.make_timer();
  const std::unique_ptr<Timer> tick_timer_ = process_.make_timer();
  node::membership::Member member_{
      {disk_steps_, *this, manager_steps_, daemon_steps_}, process_.world(), *role_timer_};
  std::unique_ptr<WorkerDaemon> worker_;
};

Daemon::Daemon(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
               ManagerControl manager)
    : steps_(std::make_unique<Steps>(machine, network, process, data_plane, std::move(manager))) {}

Daemon::~Daemon() = default;

Status Daemon::start() {
  SHOAL_TRY(steps_->member().start());
  steps_->tick_later();
  return ok_status();
}

bool Daemon::locked() const { return steps_->member().locked(); }

Status Daemon::unlock() { return steps_->member().unlock(std::string()); }

WorkerDaemon* Daemon::worker() { return steps_->worker_daemon(); }

}  // namespace shoal::cluster_sim
