#include "manager/manager_impl.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "manager/control/commands.h"
#include "manager/dispatcher/grpc_leader_link.h"
#include "manager/wire/store_wire.h"
#include "model/registry.h"

namespace shoal::manager {
namespace {

LeaderCalls::Connect connect_as(const IdentityFiles& identity) {
  return [identity](const std::string& address) { return forwarding_channel(identity, address); };
}

}  // namespace

ManagerImpl::ManagerImpl(ManagerConfig config, Strand& strand, Clock& clock, Rng& rng,
                         DataKey data_key, std::unique_ptr<raft::RocksLogStore> log,
                         std::unique_ptr<StateMachine> machine)
    : config_(std::move(config)),
      strand_(strand),
      clock_(clock),
      rng_(rng),
      data_key_(std::move(data_key)),
      log_(std::move(log)),
      machine_(std::move(machine)),
      join_timer_(strand.make_timer()),
      quorum_timer_(strand.make_timer()),
      key_timer_(strand.make_timer()),
      reseal_timer_(strand.make_timer()),
      assembly_(make_assembly()),
      survey_(std::make_unique<QuorumSurvey>(clock, *assembly_, assembly_->calls())),
      succession_(make_succession()),
      dispatch_service_(std::make_unique<DispatchService>(assembly_->dispatcher(), clock)),
      cluster_service_(std::make_unique<ClusterService>(assembly_->api())),
      ca_service_(std::make_unique<CaService>(strand, clock, *assembly_, assembly_->calls())),
      ca_supervisor_(std::make_unique<CaSupervisor>(strand, clock, *assembly_)),
      membership_service_(std::make_unique<MembershipService>(
          strand, *assembly_, assembly_->members(),
          std::bind_front(&Succession::answer, succession_.get()))),
      joiner_(std::make_unique<Joiner>(strand, config_.identity, config_.control_address)),
      tls_(config_.identity, clock) {
  guard_.rebuild(machine_->store());
  events_.rebuild(machine_->store());
  machine_->listen({.applied =
                        [this](const std::vector<Change>& changes) {
                          guard_.applied(changes, machine_->store());
                          for (const Change& change : changes) {
                            if (!std::holds_alternative<Cluster>(change.object)) continue;
                            follow_unlock_key();
                            ca_supervisor_->schedule();
                          }
                          assembly_->applied(changes);
                          events_.applied(machine_->applied_index(), changes);
                        },
                    .replaced =
                        [this] {
                          guard_.rebuild(machine_->store());
                          follow_unlock_key();
                          assembly_->store_replaced();
                          events_.rebuild(machine_->store());
                        },
                    .failed =
                        [](const Error& error) {
                          log::error("manager", "cannot write the state tables error={}",
                                     error.message);
                        }});
  if (data_key_.is_replacing()) reseal_stores();
}

std::unique_ptr<Assembly> ManagerImpl::make_assembly() {
  Assembly::Ports ports{.strand = strand_,
                        .clock = clock_,
                        .rng = rng_,
                        .log = *log_,
                        .machine = *machine_,
                        .store = machine_->store(),
                        .last_answer = [this] { return machine_->last_answer(); },
                        .tables_wait = [this] { return machine_->tables_wait(); },
                        .connect = connect_as(config_.identity),
                        .life_signs = config_.life_signs};
  ports.leader_link = grpc_leader_link([this]() -> LeaderCalls& { return assembly_->calls(); });
  Assembly::Hooks hooks;
  hooks.leader_changing = std::bind_front(&ManagerImpl::leader_changing, this);
  hooks.leader_changed = [this] { leader_changed(); };
  hooks.removed = [this] {
    if (removed_callback_) removed_callback_();
  };
  hooks.yield = [this] { return succession_->yield(); };
  hooks.forget = [this] { return succession_->forget(); };
  hooks.check_writable = [this] { return succession_->check_writable(); };
  hooks.quorum_lost = [this] { return quorum_lost(); };
  hooks.describe_raft = std::bind_front(&ManagerImpl::describe_raft, this);
  return std::make_unique<Assembly>(config_.self, std::move(ports), std::move(hooks));
}

ManagerImpl::~ManagerImpl() {
  const auto teardown = [this] {
    stop();
    lifetime_.end();
    // What uses goes before what is used.
    joiner_.reset();
    membership_service_.reset();
    ca_supervisor_.reset();
    ca_service_.reset();
    cluster_service_.reset();
    dispatch_service_.reset();
    succession_.reset();
    survey_.reset();
    assembly_.reset();
    join_timer_.reset();
    quorum_timer_.reset();
    key_timer_.reset();
    reseal_timer_.reset();
  };
  if (strand_.on_strand()) {
    teardown();
  } else {
    strand_.call(teardown);
  }
}

std::vector<grpc::Service*> ManagerImpl::cluster_port_services() {
  return {&gate_, dispatch_service_.get(), ca_service_.get(), membership_service_.get(),
          cluster_service_.get()};
}

void ManagerImpl::take_raft_link(UniqueFd socket) {
  // NetTransport::accept() would post, too; but whether there is a transport is the strand's.
  strand_.post(
      [this, alive = lifetime_.watch(), taken = std::make_shared<UniqueFd>(std::move(socket))] {
        if (!alive.ended() && transport_) transport_->accept(std::move(*taken));
      });
}

std::optional<RegistryCredentials> ManagerImpl::registry_credentials(
    const ServiceId& service, const std::string& image) const {
  const Service* found = store().service(service);
  return found == nullptr ? std::nullopt : credentials_for(*found, image);
}

// Starting.

void ManagerImpl::make_driver(uint64_t raft_id, std::vector<raft::Member> peers) {
  transport_ = std::make_unique<raft::NetTransport>(
      raft::NetTransport::Config{raft_id, config_.cluster.str(), config_.control_address.str(),
                                 log_->inbox(), [this] { return guard_.generation(); }},
      strand_, clock_, rng_,
      raft::NetTransport::Tls{[this] { return tls_.client(); }, [this] { return tls_.server(); }},
      connect_as(config_.identity),
      raft::NetTransport::Admission{
          [this](const auto& context) { return guard_.identify(caller_of(context)); },
          [this](SSL& tls) { return guard_.identify(caller_of(tls)); },
          [this](const NodeId& node, raft::RaftId from) { return guard_.admit(node, from); }});
  assembly_->make_driver(raft_id, std::move(peers), *transport_);
  transport_->set_handlers(
      {[this](raft::Message message) { receive_raft(std::move(message)); },
       [this](raft::RaftId to, bool delivered) { driver()->report_snapshot(to, delivered); },
       [this](raft::RaftId by, uint64_t epoch, const std::string&) { refused_by(by, epoch); }});
  no_leader_since_ = clock_.now();
  watch_quorum();
  gate_.open(*transport_);
  ca_supervisor_->schedule();
  succession_->start();
  // Not at once: what was loaded may be older than what the log brings, and each change is an
  // fsync.
  key_timer_->wake_at(clock_.now() + kFollowKeyAgain,
                      lifetime_.guard([this] { follow_unlock_key(); }));
  if (!resealing_.empty()) finish_key_replacement();
}

void ManagerImpl::bootstrap(InitCluster init, Done done) {
  if (stopped_) return done(unavailable("this manager is stopping"));
  if (has_state(config_.state_dir) || driver() != nullptr) {
    return done(conflict("this node already has manager state: it is part of a cluster"));
  }
  uint64_t raft_id = 0;
  while (raft_id == 0) raft_id = rng_.next();
  init.node.raft_id = raft_id;
  if (!init.node.addresses.control) init.node.addresses.control = config_.control_address;
  auto command = control::init_cluster(store(), std::move(init.cluster), std::move(init.node),
                                       {clock_.wall(), rng_});
  if (!command) return done(command.error());
  init_ = std::move(*command);
  pending_ = std::move(done);
  make_driver(raft_id, {});
  events_.started(0);
  const Status status = driver()->bootstrap({raft_id, config_.control_address.str(), false});
  if (!status) finish_pending(status);
}

void ManagerImpl::propose_init() {
  Command command = *std::exchange(init_, std::nullopt);
  assembly_->propose(std::move(command), [this](const Result<Answer>& answer) {
    if (!answer) return finish_pending(answer.error());
    finish_pending(
        commit_member({own_raft_id(), {{own_raft_id(), config_.control_address.str(), false}}}));
  });
}

Status ManagerImpl::start_member(const RaftMemberFile& file) {
  make_driver(file.raft_id, file.members);
  SHOAL_TRY(driver()->start());
  events_.started(driver()->status().last_index);
  return ok_status();
}

Status ManagerImpl::resume() {
  if (stopped_) return unavailable("this manager is stopping");
  if (driver() != nullptr) return conflict("this manager is already running");
  const RaftMemberFile member = SHOAL_TRY(read_raft_member(config_.state_dir));
  // This replaces a key that 0.6.0 has sealed. follow_unlock_key() retries and reports a failure.
  (void)store_data_key(data_key_.unlock_key(), 0);
  return start_member(member);
}

void ManagerImpl::join(std::vector<HostPort> managers, Duration timeout, Done done) {
  if (stopped_) return done(unavailable("this manager is stopping"));
  if (pending_) return done(conflict("this manager is already joining"));
  join_deadline_ = clock_.now() + timeout;
  pending_ = std::move(done);
  if (driver() != nullptr) return wait_until_caught_up();
  joiner_->start(managers, clock_.now(), join_deadline_,
                 [this](const Result<Joiner::Admitted>& admitted) {
                   if (!admitted) return finish_pending(admitted.error());
                   Status status = store_data_key(admitted->unlock_key, admitted->version);
                   if (status) status = commit_member(admitted->member);
                   if (status) status = start_member(admitted->member);
                   if (!status) return finish_pending(status);
                   wait_until_caught_up();
                 });
}

void ManagerImpl::cancel_join() {
  joiner_->cancel();
  join_timer_->cancel();
  finish_pending(unavailable("the join was canceled"));
}

void ManagerImpl::wait_until_caught_up() {
  if (!pending_) return;
  if (assembly_->has_joined()) return finish_pending(ok_status());
  if (clock_.now() >= join_deadline_) {
    return finish_pending(
        deadline_exceeded("this manager was admitted but has not caught up with the other managers "
                          "yet: check that they can reach its cluster port at " +
                          config_.control_address.str()));
  }
  join_timer_->wake_at(clock_.now() + kJoinPoll,
                       lifetime_.guard([this] { wait_until_caught_up(); }));
}

void ManagerImpl::finish_pending(const Status& status) {
  init_.reset();
  const Done done = std::exchange(pending_, nullptr);
  if (done) done(status);
}

// Running.

void ManagerImpl::receive_raft(raft::Message message) {
  // A recovering manager has no vote to give. In a heartbeat, the flag describes the receiver.
  if (!message.recovering || message.type == raft::MessageType::kHeartbeat) {
    heard_[message.from] = clock_.now();
  }
  if (message.type == raft::MessageType::kAppend) events_.leader_has_committed(message.commit);
  assembly_->receive(std::move(message));
}

void ManagerImpl::leader_changing(raft::RaftId leader, bool is_self) {
  if (is_self) events_.became_leader();
  if (leader != 0) {
    ++leader_changes_;
    no_leader_since_.reset();
  } else if (!no_leader_since_) {
    no_leader_since_ = clock_.now();
  }
}

void ManagerImpl::leader_changed() {
  watch_quorum();
  if (assembly_->is_leader()) {
    if (init_) propose_init();
    if (refounding_) finish_refound();
  }
  if (leader_callback_) leader_callback_(status());
}

// Stopping.

void ManagerImpl::leave_and_stop(Duration timeout, Done done) {
  if (stopped_) return done(ok_status());
  const auto request = std::make_shared<ca::LeaveRaftRequest>();
  const auto response = std::make_shared<ca::LeaveRaftResponse>();
  LeaderCalls::Call call;
  call.deadline = std::chrono::system_clock::now() +
                  std::chrono::duration_cast<std::chrono::system_clock::duration>(timeout);
  call.remote = remote_try<ca::Membership>(
      [](auto* async, auto... arguments) { async->LeaveRaft(std::move(arguments)...); },
      static_cast<const ca::LeaveRaftRequest*>(request.get()), response.get());
  call.local = [this](const LeaderCalls::Call&, const StatusDone& local) {
    assembly_->members().demote(config_.self, [local](const Result<Answer>& answer) {
      local(answer ? ok_status() : Status(answer.error()));
    });
  };
  call.done = [this, request, response, done = std::move(done)](const Status& status) {
    if (status) stop();
    succession_->take_leave([done, status] { done(status); });
  };
  assembly_->calls().start(std::move(call));
}

void ManagerImpl::stop() {
  if (stopped_) return;
  stopped_ = true;
  join_timer_->cancel();
  quorum_timer_->cancel();
  key_timer_->cancel();
  reseal_timer_->cancel();
  ca_supervisor_->stop();
  succession_->stop();
  joiner_->cancel();
  assembly_->stop();
  if (transport_) transport_->stop();
  finish_pending(unavailable("this manager is stopping"));
}

}  // namespace shoal::manager
