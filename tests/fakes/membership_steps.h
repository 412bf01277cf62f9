// FakeDaemon simulates one run of the daemon on a World, which outlives it. It implements all steps
// of the membership core, and throws Broken when the core takes a step that is unsafe.
//
// Each step calls World::step(), where a test injects its faults. A step with several durable
// writes calls it before each of them.
#pragma once

#include <deque>
#include <set>
#include <stdexcept>
#include <utility>

#include "node/membership/member.h"
#include "tests/fakes/virtual_time.h"

namespace shoal::node::membership {

struct Broken : std::runtime_error {
  using std::runtime_error::runtime_error;
};

inline void require(bool condition, const char* rule) {
  if (!condition) throw Broken(rule);
}

inline constexpr char kUnlockKey[] = "key";

struct FakeManagerState {
  uint64_t generation = 0;
  bool locked = false;
  bool alone = false;     // This manager is the only raft member.
  bool removed = false;   // The other managers have removed this member.
  bool unaware = false;   // Its raft log does not contain that removal.
  bool precious = false;  // Users have relied on the state.
  bool copied = false;    // A superseded copy of the state exists.
};

struct World {
  // Returns whether the step fails. It may also throw, to simulate a crash.
  std::function<bool(const char* name, bool may_fail)> step;

  // The state directory and the kernel.
  std::optional<Identity> identity;
  std::string pem;
  std::set<File> markers;
  bool attachments = false;
  std::optional<FakeManagerState> state;
  bool damaged_state = false;
  bool open_copies = false;  // A superseded or damaged copy has a data key in the clear.
  bool other_host = false;
  bool overlays = false;
  bool tasks = false;
  uint32_t address = 1;  // The host has lost all lower addresses.

  // The cluster.
  bool others = false;  // Other managers are reachable, and have a quorum.
  bool autolock = false;
  uint64_t generation = 1;
  Role wanted = Role::kWorker;
  int certificates = 0;
  bool lost_member = false;  // Raft still has the member whose state was reset.
  bool rotated = false;      // The manager's state lacks the current root CA.

  HostPort host_port() const { return {Ip::v4(address), 2377}; }
  bool in_raft() const { return state ? !state->removed : lost_member; }
  std::string sign(const char* role) { return role + std::to_string(++certificates); }
  // `as_manager`: the node has shown a manager's certificate, or has proved its unlock.
  Renewed issue(bool as_manager = true) {
    if (wanted == Role::kWorker) return {sign("worker"), "", "root", wanted};
    const std::string worker = autolock ? sign("worker") : "";
    const bool needs_unlock = autolock && !as_manager && in_raft();
    return {needs_unlock ? worker : sign("manager"), "", "root", wanted, worker};
  }
  bool superseded() const { return state && state->generation != generation; }
};

class FakeDaemon final : public DiskSteps,
                         public WorkerSteps,
                         public ManagerSteps,
                         public DaemonSteps {
 public:
  FakeDaemon(World& world, fakes::VirtualTime& time) : world_(world), clock_(time), timer_(time) {}

  bool worker_runs = false;
  bool manager_open = false;
  bool raft_runs = false;
  bool halted = false;
  std::string live_certificate;
  bool stopping = false;
  bool on_the_strand = false;
  bool may_be_clone = false;  // The check for a cloned host has not cleared this one yet.
  int forced_leaves = 0;      // These wait in the queue.
  std::deque<std::function<void()>> jobs;
  std::vector<std::string> problems;  // The warnings and errors in the log.

  Member& member() { return member_; }
  bool reachable() const {
    return worker_runs && (world_.others || (raft_runs && world_.state->alone));
  }
  // Reports to the core what raft and the session have learned.
  void report() {
    on_the_strand = true;
    if (raft_runs && ((world_.state->removed && !world_.state->unaware) || world_.superseded())) {
      member_.roles().on_manager_removed();
    }
    if (reachable()) member_.roles().want(world_.wanted);
    on_the_strand = false;
  }
  // Writes the state of a first manager, and starts raft on it.
  Status create_state() {
    SHOAL_TRY(attempt("create_state"));
    require(manager_open && !raft_runs, "a new state needs an open manager that does not run");
    world_.state = {.generation = ++world_.generation,
                    .locked = world_.autolock,
                    .alone = true,
                    .precious = world_.state && world_.state->precious};
    world_.others = world_.rotated = false;
    world_.wanted = Role::kManager;
    raft_runs = true;
    return attempt("create_state: apply");
  }

  bool has(File file) override {
    if (file == File::kManagerState) return world_.state.has_value();
    if (file == File::kManagerLock) return world_.state && world_.state->locked;
    return file == File::kSuccessor ? world_.superseded() : world_.markers.contains(file);
  }
  Status create(File file) override {
    SHOAL_TRY(attempt("create marker"));
    world_.markers.insert(file);
    return ok_status();
  }
  Status remove(File file) override {
    SHOAL_TRY(attempt("remove marker"));
    world_.markers.erase(file);
    return ok_status();
  }
  Result<Identity> load_identity() override {
    SHOAL_TRY(attempt("load_identity"));
    if (world_.identity) return *world_.identity;
    const bool lost = expects_identity({.unfinished = has(File::kUnfinished),
                                        .attachments = world_.attachments,
                                        .manager_state = has(File::kManagerState)});
    return lost ? data_loss("node.state is missing") : not_found("no node.state");
  }
  Status save_identity(const Identity& identity) override {
    SHOAL_TRY(attempt("save_identity"));
    require(identity.is_manager() || !world_.state, "a worker has no manager state");
    require(!has(File::kManagerLock) || !manager_open || identity.is_protected() ||
                (world_.identity && world_.identity->certificate == identity.certificate) ||
                !world_.identity,
            "no new manager's key reaches the disk beside a locked state");
    world_.identity = identity.as_stored();
    return write_pem_files(identity);
  }
  Status write_pem_files(const Identity& identity) override {
    SHOAL_TRY(attempt("write_pem_files"));
    world_.pem = identity.as_stored().certificate;
    live_certificate = identity.certificate;
    return ok_status();
  }
  void remove_identity() override {
    take("remove_identity");
    world_.identity.reset();
    take("remove_identity: PEM files");
    world_.pem.clear();
  }
  void warn_if_attachments_lost() override {}
  void remove_worker_state() override {
    take("remove_worker_state");
    require(!world_.overlays, "the attachments outlive the kernel objects that they list");
    world_.attachments = false;
  }
  Status remove_manager_state() override {
    require(!manager_open, "the state of an open manager stays in place");
    if (!world_.state) return ok_status();
    SHOAL_TRY(attempt("remove_manager_state"));
    const bool replicated = world_.others && !world_.superseded();
    require(!world_.state->precious || world_.state->copied || replicated,
            "the only copy of a cluster's state is kept");
    world_.state.reset();
    return ok_status();
  }
  Status move_manager_state_aside(Aside cause) override {
    Status copied = copy_manager_state();
    // A full disk must not prevent a leave, so that is the one case in which state may be lost.
    if (!copied && cause == Aside::kLeft) world_.state->precious = false;
    return copied ? remove_manager_state() : copied;
  }
  Status copy_manager_state() override {
    require(!manager_open && world_.state, "only the state of a closed manager is copied");
    SHOAL_TRY(attempt("copy_manager_state"));
    world_.state->copied = true;
    world_.open_copies |= !world_.state->locked;
    return ok_status();
  }
  void expire_manager_copies() override {
    require(!manager_open || world_.state, "a manager without state keeps its old copies");
  }
  std::optional<Damaged> newest_damaged_state(const std::string& unlock_key) override {
    if (!world_.damaged_state) return std::nullopt;
    return Damaged{"damaged", world_.autolock && !world_.open_copies && unlock_key != kUnlockKey};
  }
  Status lock_old_copies(const std::string& /*unlock_key*/) override {
    SHOAL_TRY(attempt("lock_old_copies"));
    world_.open_copies = false;
    return ok_status();
  }
  Result<Snapshot> salvage(const std::string& /*path*/, const std::string& /*key*/) override {
    SHOAL_TRY(attempt("salvage"));
    manager::Cluster cluster;
    cluster.id = ClusterId("cluster");
    return Snapshot{{cluster}};
  }
  bool is_from_other_host() override { return world_.other_host; }
  void record_host() override {
    take("record_host");
    world_.other_host = false;
  }

  bool running() override { return worker_runs; }
  Status start(const Identity& identity) override {
    require(!worker_runs && live_certificate == identity.certificate,
            "one worker runs, on its own key");
    require(!world_.others || world_.identity, "other managers hear only of a committed node");
    SHOAL_TRY(attempt("start worker"));
    world_.attachments = world_.overlays = worker_runs = true;
    return ok_status();
  }
  void stop() override {
    take("stop worker");
    worker_runs = false;
  }
  void remove_leftover_tasks() override { world_.tasks = false; }
  void clear_kernel() override {
    take("clear_kernel");
    require(!worker_runs, "the kernel is cleared only when no worker runs");
    world_.overlays = false;
  }
  SessionView session() override {
    need_worker();
    const bool outside =
        reachable() && world_.others && world_.wanted == Role::kManager && !world_.in_raft();
    return {.reachable = reachable(),
            .confirmed_generation = reachable() ? std::optional(world_.generation) : std::nullopt,
            .outside_raft_at = outside ? std::optional<uint64_t>(1) : std::nullopt};
  }
  bool knows_other_managers() override { return session().reachable; }
  bool wait_registered(Work work) override {
    need_worker();
    return wait("wait_registered", work).ok() && reachable();
  }
  std::optional<Ip> wait_nat_address(std::chrono::seconds /*timeout*/) override {
    need_worker();
    return attempt("wait_nat_address") ? std::nullopt : std::optional(Ip::v4(99));
  }
  size_t count_standalone_endpoints() override {
    need_worker();
    return attempt("count_standalone_endpoints") ? 0 : 1;
  }
  void remove_tasks() override {
    need_worker();
    take("remove_tasks");
    world_.tasks = false;
  }
  void relocate(const Identity& /*identity*/) override { need_worker(); }
  void report_addresses(const Identity& /*identity*/) override { need_worker(); }
  void report_certificate(const Identity& /*identity*/) override { need_worker(); }
  void reconnect_soon() override { need_worker(); }
  void try_manager(const HostPort& /*manager*/) override {
    need_worker();
    take("try_manager");
  }
  void follow_successor() override { need_worker(); }
  void detach() override {
    need_worker();
    take("detach");
  }
  Status report_leave() override {
    need_worker();
    return ok_status();
  }

  bool is_open() override { return manager_open; }
  Status open(const Identity& identity, const std::string& unlock_key) override {
    require(identity.is_manager() && !manager_open, "only a manager's node opens one manager");
    SHOAL_TRY(attempt("open manager"));
    if (has(File::kManagerLock) && unlock_key != kUnlockKey) return locked_error();
    manager_open = true;
    return ok_status();
  }
  void close() override {
    take("close manager");
    manager_open = raft_runs = halted = false;
  }
  ManagerView view() override {
    need_manager();
    return {.has_successor = world_.superseded(),
            .generation = raft_runs ? std::optional(world_.state->generation) : std::nullopt,
            .unlock_key = has(File::kManagerLock) ? kUnlockKey : ""};
  }
  Status resume() override {
    need_manager();
    require(world_.state && !raft_runs, "a manager resumes once, and from its state");
    require(!may_be_clone || world_.state->locked, "a possible clone stays out of raft");
    SHOAL_TRY(attempt("resume manager"));
    raft_runs = true;
    return ok_status();
  }
  Status join(const std::vector<HostPort>& /*managers*/, Work work) override {
    need_manager();
    SHOAL_TRY(wait("join raft", work));
    if (halted || !world_.others || world_.wanted != Role::kManager) return unavailable("refused");
    require(live_certificate.starts_with("manager"), "only a manager's certificate joins raft");
    world_.lost_member = world_.rotated = false;
    world_.state = {.generation = world_.generation, .locked = world_.autolock};
    raft_runs = true;
    SHOAL_TRY(wait("join raft: catch up", work));
    return halted ? unavailable("this manager is stopping") : ok_status();
  }
  Status leave() override {
    need_manager();
    if (halted) return ok_status();
    SHOAL_TRY(wait("leave raft", Work::kFounding));
    if (!world_.others || world_.superseded()) return conflict("no other manager confirms");
    world_.wanted = Role::kWorker;
    if (world_.state) world_.state->removed = true;
    report();
    halt();
    return ok_status();
  }
  Status require_no_quorum() override {
    need_manager();
    SHOAL_TRY(wait("require_no_quorum", Work::kFounding));
    return world_.others ? conflict("the managers have a quorum") : ok_status();
  }
  Status refound(const Identity& /*identity*/, std::optional<Snapshot> from) override {
    require(from.has_value() != world_.state.has_value(), "a new generation has one source");
    return create_state();
  }
  Result<Renewed> own_certificate(const Identity& identity) override {
    need_manager();
    require(world_.state.has_value(), "only a manager with state certifies itself");
    SHOAL_TRY(attempt("own_certificate"));
    if (world_.rotated) return unavailable("the state lacks the current root CA");
    if (identity.sealed_key.empty())
      return Renewed{world_.sign("manager"), "", "root", Role::kManager};
    return Renewed{identity.sealed_key, "", "root", Role::kManager, identity.worker_certificate};
  }
  Result<Identity> protect(const Identity& identity) override {
    need_manager();
    require(identity.has_manager_certificate(), "only a manager's certificate is sealed");
    Identity out = identity;
    if (!out.is_protected()) out.worker_certificate = world_.sign("worker");
    out.sealed_key = out.certificate;
    if (out != identity) SHOAL_TRY(attempt("protect"));
    return out;
  }
  std::string halt() override {
    need_manager();
    halted = true;
    raft_runs = false;
    return has(File::kManagerLock) ? kUnlockKey : "";
  }
  void reload_certificate(bool /*disconnect*/) override { need_manager(); }
  void look_for_successor(const std::vector<HostPort>& /*managers*/) override { need_manager(); }

  Status require_running() override { return stopping ? unavailable("stopping") : ok_status(); }
  bool join_canceled() override { return stopping || forced_leaves > 0; }
  void on_strand(const std::function<void()>& work) override {
    take("on_strand");
    on_the_strand = true;
    work();
    on_the_strand = false;
  }
  void queue(std::function<void()> work) override {
    jobs.emplace_back([this, work = std::move(work)] {
      if (!stopping) work();
    });
  }
  void queue_leave(bool force, std::function<void(const Status&)> done) override {
    forced_leaves += force ? 1 : 0;
    jobs.emplace_back([this, force, done = std::move(done)] {
      forced_leaves -= force ? 1 : 0;
      done(member_.leave(force));
    });
  }
  void log(Level level, const std::string& format, const Values& values) override {
    std::string message = format;
    for (const std::string& value : values) message.replace(message.find("{}"), 2, value);
    SHOAL_CHECK(message.find("{}") == std::string::npos, "a value is missing");
    if (level != Level::kInfo) problems.push_back(message);
  }
  void set_move_warning(std::optional<HealthWarning> /*warning*/) override {}
  Error locked_error() override { return conflict("locked"); }
  Error no_cluster_error() override { return conflict("no cluster"); }
  Status check_key(const Identity& /*identity*/) override { return ok_status(); }
  bool is_trusted_by(const manager::Cluster& /*cluster*/, const Identity& /*identity*/) override {
    return true;
  }
  std::optional<HostPort> find_live_manager(const ClusterId& /*cluster*/,
                                            const std::vector<HostPort>& /*addresses*/) override {
    return std::nullopt;
  }
  Result<Renewed> renew_certificate(const std::vector<HostPort>& /*managers*/) override {
    SHOAL_TRY(wait("renew_certificate", Work::kRoleChange));
    if (!reachable()) return unavailable("no manager is reachable");
    return world_.issue(live_certificate.starts_with("manager"));
  }
  Result<Renewed> prove_unlock(const std::vector<HostPort>& /*managers*/,
                               const std::string& unlock_key) override {
    require(!unlock_key.empty() || (manager_open && world_.state), "a proof has a source");
    SHOAL_TRY(wait("prove_unlock", Work::kRoleChange));
    if (!world_.others || world_.wanted != Role::kManager) return unavailable("no manager answers");
    if (!unlock_key.empty() && unlock_key != kUnlockKey) return invalid_argument("wrong key");
    world_.rotated = false;  // The manager now catches up.
    return world_.issue();
  }
  void schedule_renewal() override {}
  Identity follow_addresses(const Identity& identity) override {
    Identity out = identity;
    if (out.advertise.ip.is_v4()) out.advertise = world_.host_port();
    return out;
  }
  Result<Identity> with_advertise(Identity identity, const std::string& advertise) override {
    identity.advertise.ip = SHOAL_TRY(Ip::parse(advertise));
    return identity;
  }
  void forget_addresses() override {}

 private:
  void need_worker() const { require(worker_runs, "this step needs a running worker"); }
  void need_manager() const { require(manager_open, "this step needs an open manager"); }
  bool blocking(const char* name, bool may_fail) {
    require(!on_the_strand, "no step blocks the strand");
    return world_.step(name, may_fail);
  }
  void take(const char* name) { blocking(name, false); }
  Status attempt(const char* name) {
    return blocking(name, true) ? internal_error(name) : ok_status();
  }
  Status wait(const char* name, Work work) {
    SHOAL_TRY(attempt(name));
    const bool canceled = work == Work::kFounding ? stopping : join_canceled();
    return canceled ? unavailable("canceled") : ok_status();
  }

  World& world_;
  fakes::VirtualClock clock_;
  fakes::VirtualTimer timer_;
  Member member_{{*this, *this, *this, *this}, clock_, timer_};
};

}  // namespace shoal::node::membership
