// Carries out the steps of the membership core; see membership/steps.h.
#include "node/membership/steps.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <future>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/runtime/spare_threads.h"
#include "containers/engine/containers.h"
#include "diagnose/observe/host.h"
#include "manager/recovery/salvage.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "model/ingress.h"
#include "node/context.h"
#include "node/host/overlay_removal.h"
#include "node/identity/host_record.h"
#include "node/identity/live_cluster.h"
#include "node/identity/renewal.h"
#include "node/identity/sealed_key.h"
#include "node/images/supply_ports.h"
#include "node/status/status.h"
#include "worker/tasks/service_volumes.h"
#include "worker/tasks/task_runner.h"

namespace shoal::node {
namespace {

using membership::File;
using membership::Snapshot;
using membership::Work;

// The time from a certificate to a session with the leader.
constexpr std::chrono::seconds kRegisterTimeout{15};
// A new raft member must first receive the cluster's state.
constexpr std::chrono::seconds kRaftJoinTimeout{30};
constexpr std::chrono::seconds kRaftLeaveTimeout{10};
constexpr std::chrono::seconds kLeaveTimeout{20};
// A worker or a manager starts fewer threads than this, including RocksDB's 16 for opening files.
constexpr size_t kThreadsOfPart = 32;

std::stop_token token_of(const Context& context, Work work) {
  if (work == Work::kFounding) return context.stopping.get_token();
  return work == Work::kJoin ? context.join_work.token() : context.role_work.token();
}

class RealDisk final : public membership::DiskSteps {
 public:
  RealDisk(const Paths& paths, const Clock& clock)
      : paths_(paths), manager_dir_(paths.manager_dir()), clock_(clock) {}

  bool has(File file) override {
    if (file == File::kManagerState) return manager::Manager::has_state(manager_dir_);
    if (file == File::kManagerLock) return manager::Manager::is_locked(manager_dir_);
    if (file == File::kSuccessor) return manager::Manager::has_successor(manager_dir_);
    return std::filesystem::exists(path_of(file));
  }
  Status create(File file) override { return write_file_atomic(path_of(file), ""); }
  Status remove(File file) override { return remove_file(path_of(file)); }
  Result<Identity> load_identity() override {
    SHOAL_TRY(repair_identity(paths_));
    return node::load_identity(paths_.state_dir);
  }
  Status save_identity(const Identity& identity) override {
    return node::save_identity(paths_.state_dir, identity);
  }
  Status write_pem_files(const Identity& identity) override {
    return write_identity_files(paths_.state_dir, identity);
  }
  void remove_identity() override { node::remove_identity(paths_.state_dir); }
  // The node still starts without the records, because the managers list the leases to release.
  void warn_if_attachments_lost() override {
    if (!worker::overlay_files::are_lost(paths_.state_dir)) return;
    log::warn("node",
              "the overlay endpoint records are missing: this host's overlay endpoints will be "
              "detached and their addresses released, so attach them again path={}",
              worker::overlay_files::endpoints_path(paths_.state_dir));
  }
  void remove_worker_state() override { worker::StateDirectory::remove(paths_.state_dir); }
  Status remove_manager_state() override { return manager::Manager::forget(manager_dir_); }
  Status move_manager_state_aside(Aside cause) override {
    const auto reason =
        cause == Aside::kLeft ? manager::Superseded::kLeft : manager::Superseded::kYielded;
    return status_of(manager::Manager::set_aside(manager_dir_, reason, clock_.wall()));
  }
  Status copy_manager_state() override {
    return status_of(
        manager::keep_superseded(manager_dir_, manager::Superseded::kForced, clock_.wall()));
  }
  void expire_manager_copies() override { manager::expire_superseded(manager_dir_, clock_.wall()); }
  std::optional<Damaged> newest_damaged_state(const std::string& unlock_key) override {
    const auto path = manager::newest_superseded(manager_dir_, manager::Superseded::kDamaged);
    if (!path) return std::nullopt;
    return Damaged{*path, manager::Manager::is_locked(*path) &&
                              !manager::DataKey::load(manager::key_path(*path), unlock_key)};
  }
  Result<Snapshot> salvage(const std::string& path, const std::string& unlock_key) override {
    manager::Restoration state = SHOAL_TRY(manager::salvage_state(path, unlock_key));
    return Snapshot{std::move(state.objects), state.index, state.term};
  }
  Status lock_old_copies(const std::string& unlock_key) override {
    Status locked = manager::lock_superseded(manager_dir_, unlock_key);
    if (locked) locked = remove_damaged_identities(paths_.state_dir);
    if (locked) {
      copies_health_.clear();
    } else {
      copies_health_.raise(
          {Code::kAutolockIncomplete,
           "an old copy of this manager's keys is not encrypted (" + locked.error().message + ")",
           "correct this, and shoald retries by itself"});
    }
    return locked;
  }
  bool is_from_other_host() override {
    return read_state_origin(paths_.state_dir, clock_.wall()).kind ==
           worker::StateOrigin::Kind::kOtherHost;
  }
  void record_host() override { node::record_host(paths_.state_dir, clock_.wall()); }

 private:
  std::string path_of(File file) const {
    if (file == File::kUnfinished) return paths_.unfinished();
    if (file == File::kLeaving) return paths_.leaving();
    SHOAL_CHECK(file == File::kGeneration, "the manager owns this file");
    return paths_.generation();
  }

  const Paths& paths_;
  const std::string manager_dir_;
  const Clock& clock_;
  health::Source copies_health_;
};

class RealWorker final : public membership::WorkerSteps {
 public:
  explicit RealWorker(Context& context) : context_(context) {}

  bool running() override { return context_.worker != nullptr; }
  Status start(const Identity& identity) override {
    SHOAL_TRY(require_spare_threads(kThreadsOfPart));
    Context& c = context_;
    c.description.hostname = diagnose::read_hostname();
    const Underlay underlay = underlay_of(identity, c.host_watch->network(identity));
    const WorkerPart::Environment environment{
        c.paths, c.config,      c.strand,        c.clock,    c.rng,
        *c.host, *c.containers, *c.image_supply, *c.streams, *c.log_streams};
    std::unique_ptr<WorkerPart> started =
        SHOAL_TRY(WorkerPart::start(environment, identity, underlay, c.description, hooks()));
    c.on_strand([&] {
      c.worker = std::move(started);
      client().serve_calls(*c.backend);
      c.parts.worker = &part().worker();
      c.parts.service_volumes =
          std::make_shared<worker::ServiceVolumes>(*c.containers, client(), c.strand, c.clock);
      c.life_signs.set_worker(&part().worker());
      c.flows->watch(part().worker());
    });
    return ok_status();
  }
  void stop() override {
    if (!running()) return;
    // Its destructor blocks, so it must not run on the strand.
    std::unique_ptr<WorkerPart> stopped;
    context_.on_strand([&] {
      stopped = std::move(context_.worker);
      context_.parts.worker = nullptr;
      context_.parts.service_volumes.reset();
      context_.life_signs.set_worker(nullptr);
    });
  }
  void remove_leftover_tasks() override {
    context_.containers->crew().post([this] { worker::remove_tasks(*context_.containers); });
  }
  void clear_kernel() override { clear_host(context_.paths, *context_.host); }

  membership::SessionView session() override {
    membership::SessionView out;
    context_.on_strand([&] { out = session_view(part().assembly()); });
    return out;
  }
  bool knows_other_managers() override {
    return context_.strand.call([this] { return node::knows_other_managers(context_); });
  }
  bool wait_registered(Work work) override {
    return part().wait_registered(kRegisterTimeout, token_of(context_, work));
  }
  std::optional<Ip> wait_nat_address(std::chrono::seconds timeout) override {
    return part().wait_nat_address(timeout, context_.join_work.token());
  }
  size_t count_standalone_endpoints() override {
    const std::string ingress = manager::ingress_endpoint_name(context_.member.self().node);
    return context_.strand.call([&]() -> size_t {
      return std::ranges::count_if(
          part().worker().sandboxes().table().attached_endpoints(worker::Scope::kOverlay),
          [&](const manager::Endpoint& each) {
            return each.task_id.empty() && each.spec.name != ingress;
          });
    });
  }
  void remove_tasks() override {
    context_.strand.call([this] { part().assembly().end_tasks(); });
    worker::remove_tasks(*context_.containers);
  }
  void detach() override {
    const Status status =
        await_leave_step([this](auto done) { part().assembly().leave(std::move(done)); });
    if (status) return;
    log::warn("node", "cannot detach the endpoints; removing the remaining kernel state error={}",
              status.error().message);
  }
  Status report_leave() override {
    return await_leave_step([this](auto done) { client().report_leave(std::move(done)); });
  }
  void relocate(const Identity& identity) override {
    const Underlay underlay = underlay_of(identity, context_.host_watch->network(identity));
    const bool lost_sibling = context_.host_watch->take_lost_sibling(underlay.source);
    context_.on_strand([&] {
      part().assembly().relocate(location_of(identity, underlay), context_.description.hostname);
      if (lost_sibling) client().reconnect();
    });
  }
  void report_addresses(const Identity& identity) override {
    context_.on_strand([&] { client().set_addresses(addresses_of(identity)); });
  }
  void report_certificate(const Identity& identity) override {
    manager::NodeDescription report;
    describe_certificate(identity, report);
    context_.on_strand(
        [&] { client().set_certificate(report.roots_digest, report.certificate_expires_at); });
  }
  void reconnect_soon() override {
    context_.on_strand([this] { client().hurry(); });
  }
  void try_manager(const HostPort& manager) override {
    context_.on_strand([&] { client().try_manager(manager); });
  }
  void follow_successor() override {
    context_.on_strand([this] {
      if (!context_.manager) return;
      const auto successor = context_.manager->manager().status().successor;
      if (successor) client().follow(successor->generation, successor->address);
    });
  }

 private:
  // Runs `start` on the strand. The wait ends with its answer, a timeout or the daemon's stop.
  Status await_leave_step(const std::function<void(std::function<void(Status)>)>& start) {
    const auto answer = std::make_shared<std::promise<Status>>();
    std::future<Status> result = answer->get_future();
    const auto settle = [answer, once = std::make_shared<std::once_flag>()](Status status) {
      std::call_once(*once, [&] { answer->set_value(std::move(status)); });
    };
    const std::stop_callback end(context_.stopping.get_token(), [settle] { settle(ok_status()); });
    context_.strand.post([start, settle] { start(settle); });
    if (result.wait_for(kLeaveTimeout) == std::future_status::ready) return result.get();
    return deadline_exceeded("no answer in time");
  }

  WorkerPart& part() { return *context_.worker; }
  worker::SessionClient& client() { return part().session(); }
  worker::AssemblyHooks hooks() {
    Context& c = context_;
    worker::AssemblyHooks out = hooks_for(c.member);
    out.on_cluster = [&c, inner = out.on_cluster](const worker::ClusterInfo& cluster) {
      inner(cluster);
      renew_if_roots_changed(c, cluster.root_certificates);
    };
    out.health = [&c] { return health_warnings(c); };
    out.own_manager = [&c] { return own_manager(c); };
    return out;
  }

  Context& context_;
};

class RealManager final : public membership::ManagerSteps {
 public:
  explicit RealManager(Context& context) : context_(context) {}

  bool is_open() override { return context_.manager != nullptr; }
  Status open(const Identity& identity, const std::string& unlock_key) override {
    SHOAL_TRY(require_spare_threads(kThreadsOfPart));
    Context& c = context_;
    const auto take_stream = [&c](UniqueFd connection) {
      c.strand.post([&c, held = std::make_shared<UniqueFd>(std::move(connection))] {
        if (c.worker) c.worker->accept_stream(std::move(*held));
      });
    };
    const auto on_lock_change = [&c] { c.queue([&c] { c.member.follow_autolock(); }); };
    const auto needs_node_secret = [&c](const crypto::Key& secret) {
      const std::optional<Identity>& self = c.member.identity();
      return self && is_protected_by(*self, secret);
    };
    std::unique_ptr<ManagerPart> opened = SHOAL_TRY(
        ManagerPart::open(identity, c.paths, unlock_key, c.life_signs, c.strand, c.clock, c.rng,
                          worker::make_supply_service(*c.image_supply, make_image_admission(c)),
                          take_stream, *c.streams, on_lock_change, needs_node_secret));
    c.on_strand([&] {
      c.manager.swap(opened);
      c.parts.manager = &raw().local_cluster();
      c.parts.registry_credentials =
          std::bind_front(&manager::Manager::registry_credentials, &raw());
      c.parts.store = std::bind_front(&manager::Manager::store, &raw());
      raw().on_removed([&c] { c.member.roles().on_manager_removed(); });
    });
    c.image_keeper->wake();
    return ok_status();
  }
  void close() override {
    if (!is_open()) return;
    // Its destructor blocks, so it must not run on the strand.
    std::unique_ptr<ManagerPart> closed;
    context_.on_strand([&] {
      closed = std::move(context_.manager);
      context_.parts.manager = nullptr;
    });
  }

  membership::ManagerView view() override {
    manager::ManagerStatus status;
    membership::ManagerView out;
    context_.on_strand([&] {
      status = raw().status();
      out.unlock_key = raw().unlock_key();
    });
    out.has_successor = status.successor.has_value();
    out.generation = status.generation;
    out.node_version = status.node_version;
    const auto self =
        std::ranges::find(status.members, status.raft_id, &manager::ManagerStatus::Member::raft_id);
    if (self != status.members.end()) out.raft_address = self->address;
    return out;
  }
  Status resume() override { return part().resume(); }
  Status join(const std::vector<HostPort>& managers, Work work) override {
    return part().join(managers, kRaftJoinTimeout, token_of(context_, work));
  }
  Status leave() override { return part().leave(kRaftLeaveTimeout, stopping()); }
  Status require_no_quorum() override {
    return part().require_no_quorum(kBootstrapTimeout, stopping());
  }
  Status refound(const Identity& identity, std::optional<Snapshot> from) override {
    std::optional<manager::Restoration> state;
    if (from) {
      state = {std::move(from->objects), from->index, from->term};
      state->is_backup = from->is_backup;
      state->self.id = identity.node;  // The state may be older than this node.
      state->self.description = context_.description;
      state->self.addresses = addresses_of(identity);
    }
    return part().refound(std::move(state), kBootstrapTimeout, stopping());
  }
  Result<Renewed> own_certificate(const Identity& identity) override {
    return node::own_certificate(context_, identity);
  }
  Result<Identity> protect(const Identity& identity) override {
    return protect_with_own_state(context_, identity);
  }
  std::string halt() override {
    std::string key;
    context_.on_strand([&] {
      raw().stop();
      key = raw().unlock_key();
    });
    return key;
  }
  void reload_certificate(bool disconnect) override {
    context_.on_strand([this] { raw().reload_identity(); });
    if (disconnect) part().disconnect_all();
  }
  void look_for_successor(const std::vector<HostPort>& managers) override {
    context_.on_strand([&] { raw().look_for_successor(managers); });
  }

 private:
  ManagerPart& part() { return *context_.manager; }
  manager::Manager& raw() { return part().manager(); }
  std::stop_token stopping() const { return context_.stopping.get_token(); }

  Context& context_;
};

class RealDaemon final : public membership::DaemonSteps {
 public:
  explicit RealDaemon(Context& context) : context_(context) {}

  Status require_running() override { return context_.parts.require_running(); }
  bool join_canceled() override { return context_.join_work.token().stop_requested(); }
  void on_strand(const std::function<void()>& work) override {
    context_.on_strand([&] {
      work();
      const bool in_cluster = context_.member.identity().has_value();
      if (std::exchange(context_.parts.in_cluster, in_cluster) && !in_cluster) {
        context_.exposed->remove_all();
      }
      context_.parts.locked = context_.member.locked();
    });
  }
  void queue(std::function<void()> work) override { context_.queue(std::move(work)); }
  void queue_leave(bool force, std::function<void(const Status&)> done) override {
    std::vector<Interruption*> canceled;
    if (force) canceled = {&context_.join_work, &context_.role_work};
    context_.preempt(canceled,
                     [this, force, done = std::move(done)] { done(context_.member.leave(force)); });
  }
  void log(Level level, const std::string& pattern, const Values& values) override {
    constexpr std::array kLevels = {log::Level::kInfo, log::Level::kWarn, log::Level::kError};
    log::write_values(kLevels.at(static_cast<size_t>(level)), "node", pattern, values);
  }
  void set_move_warning(std::optional<HealthWarning> warning) override {
    warning ? move_health_.raise(*std::move(warning)) : move_health_.clear();
  }
  Error locked_error() override { return manager::locked_error(); }
  Error no_cluster_error() override { return api::no_cluster(); }

  Status check_key(const Identity& identity) override {
    return manager::check_key_matches(identity.certificate, identity.private_key);
  }
  bool is_trusted_by(const manager::Cluster& cluster, const Identity& identity) override {
    return manager::verify_issuer(identity.certificate, cluster.trusted_roots()).ok();
  }
  std::optional<HostPort> find_live_manager(const ClusterId& cluster,
                                            const std::vector<HostPort>& addresses) override {
    return node::find_live_manager(cluster, addresses, context_.stopping.get_token());
  }
  // With an expired certificate, a wait here would keep the keeper from installing a valid one.
  Result<Renewed> renew_certificate(const std::vector<HostPort>& managers) override {
    SHOAL_TRY(manager::check_dates(context_.member.self().certificate, "this node's certificate",
                                   context_.clock.wall()));
    return node::renew_certificate(context_.member.self(), managers, kCertificateDeadline,
                                   context_.clock, context_.role_work.token());
  }
  Result<Renewed> prove_unlock(const std::vector<HostPort>& managers,
                               const std::string& unlock_key) override {
    return node::prove_unlock(context_, managers, unlock_key);
  }
  void schedule_renewal() override { context_.keeper->wake(); }

  Identity follow_addresses(const Identity& identity) override {
    Context& c = context_;
    if (c.worker) {
      const uint64_t probes =
          c.strand.call([&] { return c.worker->worker().membership().probes_received(); });
      c.host_watch->note_probes(identity, probes, c.clock.now());
    }
    return c.host_watch->follow(identity, c.clock.now());
  }
  Result<Identity> with_advertise(Identity identity, const std::string& advertise) override {
    const AdvertiseChoice chosen = SHOAL_TRY(resolve_advertise(advertise, identity.advertise.port));
    set_advertise(identity, chosen.address, context_.host_watch->network(identity));
    identity.advertise_name = chosen.name;
    return identity;
  }
  void forget_addresses() override { context_.host_watch->reset(); }

 private:
  Context& context_;
  health::Source move_health_;
};

}  // namespace

std::unique_ptr<membership::DiskSteps> make_disk_steps(Context& context) {
  return std::make_unique<RealDisk>(context.paths, context.clock);
}
std::unique_ptr<membership::WorkerSteps> make_worker_steps(Context& context) {
  return std::make_unique<RealWorker>(context);
}
std::unique_ptr<membership::ManagerSteps> make_manager_steps(Context& context) {
  return std::make_unique<RealManager>(context);
}
std::unique_ptr<membership::DaemonSteps> make_daemon_steps(Context& context) {
  return std::make_unique<RealDaemon>(context);
}

}  // namespace shoal::node
