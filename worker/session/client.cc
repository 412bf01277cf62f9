#include "worker/session/client.h"

#include "base/runtime/log.h"
#include "model/health_report.h"
#include "model/relay_limits.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"
#include "model/wire/service_messages.h"
#include "worker/session/client_impl.h"
#include "worker/session/offer.h"
#include "worker/session/relayed_call.h"
#include "worker/session/tunnel_summary.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "session";
// Any member could send an invitation, so its addresses are not tried for ever.
constexpr Duration kInvitationLife = std::chrono::seconds(30);

// This node is not theirs (any more): trying again does not change that.
bool is_refusal(ErrorClass code) {
  return code == ErrorClass::kUnauthenticated || code == ErrorClass::kPermissionDenied ||
         code == ErrorClass::kNotFound;
}

}  // namespace

std::shared_ptr<ManagerChannel> SessionClient::Impl::channel_to(const HostPort& manager) {
  auto& channel = channels_[manager];
  if (!channel) channel = config_.connect(manager);
  const auto out = channel;
  // Forgets one that is not in use when managers have moved about a lot.
  if (channels_.size() > kMaxChannels) {
    const auto victim = std::find_if(channels_.begin(), channels_.end(),
                                     [&](const auto& item) { return item.first != manager; });
    channels_.erase(victim);
  }
  return out;
}

void SessionClient::Impl::turn_soon() {
  if (turning_) return;
  turning_ = true;
  strand_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->turn();
  });
}

void SessionClient::Impl::turn() {
  turning_ = false;
  if (stopped_) return;
  if (session_.active()) {
    if (const auto when = observer_.heard(*advertised_leader())) session_.overheard(*when);
  }
  if (fence_.tick(clock_.now())) {
    session_.add_managers(fence_.record().former_managers, clock_.now());
    session_.hurry(clock_.now());
  }
  session_.tick(clock_.now());
  guard_.tick(clock_.now());
  if (std::exchange(standing_, guard_.standing()) != guard_.standing()) {
    observer_.on_standing(standing_);
  }
  for (Session::Effect& effect : session_.take_effects()) run(effect);
  if (stopped_) return;  // an observer may have ended us
  send_due_reports();
  const Instant next = std::min({session_.next_deadline(), guard_.next_deadline(),
                                 fence_.next_deadline(), reports_.next_deadline()});
  timer_->wake_at(next, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->turn_soon();
  });
}

void SessionClient::Impl::notice_quorum(const Session::Input& input) {
  if (std::holds_alternative<Registered>(input)) return quorum_lost_.reset();
  const auto* closed = std::get_if<Session::Closed>(&input);
  if (closed == nullptr || !closed->quorum_lost) return;
  quorum_lost_ = closed->error;
  quorum_lost_at_ = clock_.now();
}

void SessionClient::Impl::notice_identity(const Session::Input& input) {
  const Instant now = clock_.now();
  if (std::holds_alternative<Registered>(input)) return guard_.on_accepted(now);
  if (std::holds_alternative<Session::HeartbeatAck>(input)) return guard_.on_checking(now);
  const auto* closed = std::get_if<Session::Closed>(&input);
  if (closed == nullptr) return;
  if (closed->refuses_clone()) return guard_.on_refused(closed->error.message, now);
  // An answer from the original manager settles the question even while there is no leader.
  const bool held = !standing_.may_manage && !guard_.refused();
  if (held && stream_target_ == config_.original_manager && closed->manager == config_.self) {
    guard_.on_refused("another host already runs the manager of node " + config_.self.str(), now);
  }
  if (!closed->manager.empty() && !closed->leader) guard_.on_leaderless(now);
}

void SessionClient::Impl::notice_address(const Session::Input& input) {
  if (const auto* closed = std::get_if<Session::Closed>(&input)) {
    if (!session_.active()) addresses_.answered(closed->manager, stream_target_);
  } else if (std::holds_alternative<Registered>(input)) {
    addresses_.answered(stream_->manager(), stream_target_);
    addresses_.end_attempts();
  }
}

void SessionClient::Impl::save_generation() {
  if (config_.generation == fence_.record()) return;
  config_.generation = fence_.record();
  observer_.on_generation(config_.generation);
}

void SessionClient::Impl::follow(uint64_t generation, const HostPort& manager) {
  if (stopped_) return;
  fence_.advance(generation, session_.managers());
  save_generation();
  session_.add_managers({manager}, clock_.now());
  session_.reconnect(unavailable("moving to the new cluster at " + manager.str()), clock_.now());
  session_.hint_leader(manager, clock_.now());
  turn_soon();
}

void SessionClient::Impl::invite(const manager::Invitation& invitation) {
  const std::optional<uint64_t> own = fence_.record().generation;
  if (own && invitation.generation > *own) {
    later_ = invitation;
    later_at_ = clock_.now();
  }
  if (stopped_ ||
      (session_.active() ? own != invitation.generation : own > invitation.generation)) {
    return;
  }
  const auto leader = session_.forwarded_to() ? session_.forwarded_to() : advertised_leader();
  const bool from_own_leader = leader == invitation.managers.front();
  if (invitation.busy) session_.leader_is_busy(invitation.managers.front(), clock_.now());
  // A busy leader also writes to the nodes whose sessions it has.
  if (!invitation.busy || !from_own_leader) {
    session_.invite(invitation.managers, from_own_leader, clock_.now());
  }
  turn_soon();
}

// Former managers with a quorum have sessions with their own leader, and must still meet their
// successor.
std::vector<HostPort> SessionClient::Impl::dialed_managers() const {
  std::vector<HostPort> out = session_.invited();
  out.insert(out.end(), session_.managers().begin(), session_.managers().end());
  if (later_.managers.empty() || clock_.now() - later_at_ >= kInvitationLife) return out;
  const OwnManager own = config_.own_manager ? config_.own_manager() : OwnManager();
  if (own.generation && later_.generation > *own.generation) {
    out.insert(out.end(), later_.managers.begin(), later_.managers.end());
  }
  return out;
}

dispatch::WorkerMessage SessionClient::Impl::registration() {
  const manager::HostClaim claim = guard_.claim(clock_.now());
  dispatch::WorkerMessage message;
  dispatch::Register& out = claim.clone ? *message.mutable_clone() : *message.mutable_register_();
  *out.mutable_description() = manager::wire::to_wire(config_.description);
  *out.mutable_addresses() = manager::wire::to_wire(config_.addresses);
  out.mutable_host()->set_host_id(claim.host_id);
  out.mutable_host()->set_unconfirmed(claim.unconfirmed);
  out.mutable_host()->set_probation_seconds(
      static_cast<uint32_t>(std::chrono::ceil<std::chrono::seconds>(claim.probation).count()));
  out.mutable_host()->set_refused(claim.refused);
  out.set_answers_calls(true);
  out.set_reports_holdings(true);
  out.set_offered_parts(digests_of(offer_));
  if (config_.source_towards) {
    const Result<Ip> source = config_.source_towards(stream_target_);
    if (source) out.set_source_address(source->str());
  }
  const OwnManager own = config_.own_manager ? config_.own_manager() : OwnManager();
  if (own.generation) fence_.advance(*own.generation, session_.managers());
  save_generation();
  if (const auto generation = fence_.record().generation) out.set_generation(*generation);
  out.set_may_advance(fence_.may_advance() && !own.pins_generation);
  return message;
}

void SessionClient::Impl::send_due_reports() {
  if (clock_.now() < reports_.next_deadline()) return;
  const auto due = reports_.take(observer_.node_count(), clock_.now());
  if (stream_) stream_->send_reports(manager::wire::to_wire(due));
}

void SessionClient::Impl::report_health() {
  if (stopped_ || !stream_ || !session_.active()) return;
  health_timer_->wake_at(clock_.now() + kHealthInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->report_health();
  });
  if (!health_source_) return;
  std::vector<HealthWarning> warnings = manager::bounded_report(health_source_());
  if (health_sent_ == warnings) return;
  dispatch::Health health;
  for (const HealthWarning& each : warnings) *health.add_warnings() = manager::wire::to_wire(each);
  stream_->send_health(std::move(health));
  health_sent_ = std::move(warnings);
}

void SessionClient::Impl::report_tunnel(const std::vector<TunnelPath>& paths) {
  if (!stream_ || !session_.active()) return;
  common::TunnelSummary summary = summarize_tunnel(paths);
  if (!is_worth_reporting(tunnel_sent_, summary, clock_.now() - tunnel_sent_at_)) return;
  tunnel_sent_ = summary;
  tunnel_sent_at_ = clock_.now();
  stream_->send_tunnel(std::move(summary));
}

void SessionClient::Impl::report_network(const manager::NetworkProgress& progress) {
  if (stream_ && session_.active())
    stream_->send_network_progress(manager::wire::to_wire(progress));
}

void SessionClient::Impl::report_copies(dispatch::CopyReport report) {
  if (stream_ && session_.active()) stream_->send_copies(std::move(report));
}

void SessionClient::Impl::run_call(const dispatch::RelayedCall& call) {
  // The leader keeps below this limit unless earlier calls hang here, so a timeout is the truth.
  if (running_calls_ + stream_->unsent_answers() >= 2 * manager::kMaxRelayedCallsPerNode) return;
  if (backend_ == nullptr) {
    return stream_->send_answer(call.id(), unavailable("shoald is starting: try again"));
  }
  ++running_calls_;
  run_relayed_call(*backend_, call,
                   [weak = weak_from_this(), &strand = strand_, number = stream_number_,
                    id = call.id()](Result<std::string> result) {
                     strand.post([weak, number, id, result = std::move(result)]() mutable {
                       const auto self = weak.lock();
                       if (!self) return;
                       --self->running_calls_;
                       if (!self->stream_ || self->stream_number_ != number) return;
                       self->stream_->send_answer(id, std::move(result));
                     });
                   });
}

void SessionClient::Impl::run(Session::Effect& effect) {
  if (stopped_) return;
  if (auto* open = std::get_if<Session::OpenStream>(&effect)) {
    if (stream_) stream_->close();
    stream_number_ = open->stream;
    stream_target_ = addresses_.begin_attempt(open->manager, clock_.now());
    opened_ = clock_.now();
    stream_ = channel_to(stream_target_)->make_stream(strand_, open->unreachable);
    if (offer_.empty()) offer_ = observer_.assignment_parts();
    stream_->set_offer(offer_);
    stream_->set_copy_questions([weak = weak_from_this()](uint64_t question) {
      const auto self = weak.lock();
      if (self && !self->stopped_) self->observer_.on_copy_question(question);
    });
    stream_->open(
        registration(),
        [weak = weak_from_this(), number = open->stream](Session::Input input) {
          const auto self = weak.lock();
          if (!self || self->stopped_) return;
          self->notice_quorum(input);
          if (self->session_.is_current(number)) {
            self->notice_identity(input);
            self->notice_address(input);
          }
          if (self->session_.is_current(number) && std::holds_alternative<Registered>(input)) {
            self->fence_.on_registered(self->stream_->generation(), self->session_.managers());
            self->save_generation();
            std::get<Registered>(input).manager = self->stream_->manager();
            if (std::get<Registered>(input).asks_holdings) {
              self->asked_stream_ = number;
              self->stream_->send_holdings(self->observer_.holdings());
            }
          }
          self->session_.receive(number, std::move(input), self->clock_.now());
          self->turn_soon();
        },
        [weak = weak_from_this()](const dispatch::RelayedCall& call) {
          if (const auto self = weak.lock()) self->run_call(call);
        });
  } else if (auto* close = std::get_if<Session::CloseStream>(&effect)) {
    if (stream_ && stream_number_ == close->stream) {
      stream_->close();
      stream_.reset();
    }
  } else if (auto* heartbeat = std::get_if<Session::SendHeartbeat>(&effect)) {
    if (stream_ && stream_number_ == heartbeat->stream) {
      stream_->send_heartbeat(heartbeat->quiet);
    }
  } else if (auto* probe = std::get_if<Session::ProbeLeader>(&effect)) {
    probe_leader(probe->leader);
  } else if (auto* cluster = std::get_if<Session::DeliverCluster>(&effect)) {
    observer_.on_cluster(std::move(cluster->cluster));
  } else if (auto* assignments = std::get_if<Session::DeliverAssignments>(&effect)) {
    offer_.clear();
    const Assignments& lists = assignments->assignments;
    if (!lists.tasks.empty() || !lists.removed_tasks.empty()) reports_.answered();
    observer_.on_assignments(assignments->assignments, opened_);
    if (!stopped_) session_.set_node_count(observer_.node_count());
  } else if (auto* read = std::get_if<Session::DeliverReadLogs>(&effect)) {
    observer_.on_read_logs(std::move(read->read));
  } else if (auto* state = std::get_if<Session::StateChanged>(&effect)) {
    if (!session_.active()) fence_.on_lost(clock_.now());
    if (state->error.code == ErrorClass::kDeadlineExceeded &&
        addresses_.advertised_for(stream_target_) != stream_target_) {
      state->error.message += " (dialed at " + stream_target_.str() + ")";
    }
    refusal_.reset();
    reports_ = {};  // The assignments of a new stream show what has to be reported again.
    if (!state->active && is_refusal(state->error.code)) refusal_ = state->error;
    if (const auto& leader = session_.forwarded_to(); leader && state->active) {
      log::info(kLog, "registered through a follower address={} unreachable_leader={}",
                stream_target_.str(), leader->str());
    } else if (state->active) {
      log::info(kLog, "registered with the manager address={}", stream_target_.str());
    } else {
      log::debug(kLog, "no session with a manager address={} error={}", state->manager.str(),
                 state->error.message);
    }
    observer_.on_session(state->active, state->manager, state->error);
    health_sent_.reset();
    tunnel_sent_.Clear();
    if (state->active) report_health();
  }
}

void SessionClient::Impl::stop() {
  if (stopped_) return;
  stopped_ = true;
  session_.stop();
  timer_->cancel();
  health_timer_->cancel();
  if (stream_) stream_->close();
  stream_.reset();
  for (const auto& waiting : std::exchange(waiting_, {})) {
    waiting->fail(unavailable("shoald is stopping: try again when it runs"));
  }
  channels_.clear();
}

void SessionClient::Impl::set_addresses(manager::NodeAddresses addresses) {
  if (config_.addresses == addresses) return;
  config_.addresses = std::move(addresses);
  reconnect();
}

void SessionClient::Impl::reconnect() {
  if (stopped_) return;
  // The open connections may be bound to an address that the host no longer has.
  channels_.clear();
  session_.reconnect(unavailable("registering again over a new connection"), clock_.now());
  turn_soon();
}

void SessionClient::Impl::set_hostname(std::string hostname) {
  if (config_.description.hostname == hostname) return;
  config_.description.hostname = std::move(hostname);
  if (stream_) stream_->send_description(manager::wire::to_wire(config_.description));
}

void SessionClient::Impl::set_engine_labels(manager::Labels labels) {
  if (config_.description.engine_labels == labels) return;
  config_.description.engine_labels = std::move(labels);
  if (stream_) stream_->send_description(manager::wire::to_wire(config_.description));
}

void SessionClient::Impl::set_certificate(std::string roots_digest, WallTime expires_at) {
  config_.description.roots_digest = std::move(roots_digest);
  config_.description.certificate_expires_at = expires_at;
  channels_.clear();
  if (stream_) stream_->send_description(manager::wire::to_wire(config_.description));
  hurry();
}

void SessionClient::Impl::set_host_routes(std::vector<Prefix> routes) {
  config_.description.host_routes = std::move(routes);
  if (stream_) stream_->send_description(manager::wire::to_wire(config_.description));
}

void SessionClient::Impl::set_local_ranges(manager::LocalRanges ranges) {
  if (config_.description.local_ranges == ranges) return;
  config_.description.local_ranges = std::move(ranges);
  if (stream_) stream_->send_description(manager::wire::to_wire(config_.description));
}

SessionClient::SessionClient(SessionClientConfig config, Strand& strand, Clock& clock, Rng& rng,
                             SessionObserver& observer)
    : impl_(std::make_shared<Impl>(std::move(config), strand, clock, rng, observer)) {}

SessionClient::~SessionClient() { stop(); }

void SessionClient::start() { impl_->start(); }
void SessionClient::stop() { impl_->stop(); }
void SessionClient::set_addresses(manager::NodeAddresses addresses) {
  impl_->set_addresses(std::move(addresses));
}
void SessionClient::set_hostname(std::string hostname) { impl_->set_hostname(std::move(hostname)); }

void SessionClient::set_engine_labels(manager::Labels labels) {
  impl_->set_engine_labels(std::move(labels));
}
void SessionClient::add_managers(const std::vector<HostPort>& managers) {
  impl_->add_managers(managers);
}
void SessionClient::try_manager(const HostPort& manager) {
  if (reachable()) return;
  impl_->add_managers({manager});
  impl_->reconnect();
  impl_->session().hint_leader(manager, Instant::max());
}
void SessionClient::follow(uint64_t generation, const HostPort& manager) {
  impl_->follow(generation, manager);
}
const GenerationFence& SessionClient::fence() const { return impl_->fence(); }
void SessionClient::reconnect() { impl_->reconnect(); }
void SessionClient::set_certificate(std::string roots_digest, WallTime expires_at) {
  impl_->set_certificate(std::move(roots_digest), expires_at);
}
void SessionClient::explain_failure(std::string reason) {
  impl_->explain_failure(std::move(reason));
}
void SessionClient::invite(const manager::Invitation& invitation) { impl_->invite(invitation); }
void SessionClient::hurry() { impl_->hurry(); }
void SessionClient::doubt(const HostPort& manager) { impl_->doubt(manager); }
void SessionClient::set_local_ranges(manager::LocalRanges ranges) {
  impl_->set_local_ranges(std::move(ranges));
}

void SessionClient::set_host_routes(std::vector<Prefix> routes) {
  impl_->set_host_routes(std::move(routes));
}
void SessionClient::tell_tasks(const std::vector<manager::TaskReport>& reports) {
  impl_->tell_tasks(reports);
}
void SessionClient::tell_unknown_tasks(const std::set<std::string>& services) {
  impl_->tell_unknown_tasks(services);
}
void SessionClient::send_logs(dispatch::SendLogsRequest request, std::function<void(Status)> done) {
  impl_->send_logs(std::move(request), std::move(done));
}
void SessionClient::tell_services_in_place(uint64_t round) { impl_->tell_services_in_place(round); }
void SessionClient::tell_identities_in_place(uint64_t round) {
  impl_->tell_identities_in_place(round);
}
void SessionClient::set_health_source(std::function<std::vector<HealthWarning>()> source) {
  impl_->set_health_source(std::move(source));
}
void SessionClient::report_tunnel(const std::vector<TunnelPath>& paths) {
  impl_->report_tunnel(paths);
}
void SessionClient::report_network(const manager::NetworkProgress& progress) {
  impl_->report_network(progress);
}
void SessionClient::report_copies(dispatch::CopyReport report) {
  impl_->report_copies(std::move(report));
}
void SessionClient::serve_calls(rpc::Handler& backend) { impl_->serve_calls(backend); }
const IdentityGuard& SessionClient::identity_guard() const { return impl_->guard(); }
Duration SessionClient::heartbeat_period() const { return impl_->session().heartbeat_period(); }
bool SessionClient::reachable() const { return impl_->session().active(); }
std::optional<HostPort> SessionClient::manager() const { return impl_->advertised_leader(); }
std::optional<HostPort> SessionClient::forwarded_to() const {
  return impl_->session().forwarded_to();
}
ManagerAddresses& SessionClient::addresses() { return impl_->addresses(); }
const std::vector<HostPort>& SessionClient::managers() const { return impl_->session().managers(); }
std::vector<HostPort> SessionClient::dialed_managers() const { return impl_->dialed_managers(); }

}  // namespace shoal::worker
