// The implementation of SessionClient. client.cc runs the session, and client_calls.cc makes the
// unary calls. It is private to this folder.
#pragma once

#include <set>

#include "model/wire/service_messages.h"
#include "worker/session/client.h"
#include "worker/session/report_pace.h"
#include "worker/session/stream.h"

namespace shoal::worker {

class SessionClient::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(SessionClientConfig config, Strand& strand, Clock& clock, Rng& rng,
       SessionObserver& observer)
      : config_(std::move(config)),
        strand_(strand),
        clock_(clock),
        rng_(rng),
        observer_(observer),
        session_(config_.managers, rng),
        // The list of a manager's node includes that manager and its original.
        guard_(config_.origin, config_.managers.size() > (config_.original_manager ? 2U : 1U),
               clock.now()),
        standing_(guard_.standing()),
        fence_(config_.generation, clock.now()),
        timer_(strand.make_timer()),
        health_timer_(strand.make_timer()) {}

  void start() {
    session_.start(clock_.now());
    turn_soon();
  }
  void stop();
  void set_addresses(manager::NodeAddresses addresses);
  void reconnect();
  void follow(uint64_t generation, const HostPort& manager);
  void hurry() {
    if (stopped_) return;
    session_.hurry(clock_.now());
    turn_soon();
  }
  void doubt(const HostPort& manager) {
    if (stopped_) return;
    session_.doubt(manager == advertised_leader() ? *session_.leader() : manager, clock_.now());
    turn_soon();
  }
  void invite(const manager::Invitation& invitation);
  std::vector<HostPort> dialed_managers() const;
  void set_host_routes(std::vector<Prefix> routes);
  void set_local_ranges(manager::LocalRanges ranges);
  void report_tunnel(const std::vector<TunnelPath>& paths);
  void report_network(const manager::NetworkProgress& progress);
  void report_copies(dispatch::CopyReport report);
  void set_hostname(std::string hostname);
  void set_engine_labels(manager::Labels labels);
  void set_certificate(std::string roots_digest, WallTime expires_at);
  void explain_failure(std::string reason) {
    failure_reason_ = std::move(reason);
    if (failure_reason_.empty()) hurry();
  }
  void add_managers(const std::vector<HostPort>& managers) {
    if (stopped_) return;
    session_.add_managers(managers, clock_.now());
    turn_soon();
  }
  void tell_tasks(const std::vector<manager::TaskReport>& reports) {
    if (!stream_ || !session_.active()) return;
    reports_.add(reports);
    send_due_reports();
    if (reports_.next_deadline() != Instant::max()) turn_soon();
  }
  void tell_unknown_tasks(const std::set<std::string>& services) {
    if (!stream_ || !session_.active() || asked_stream_ != stream_number_) return;
    dispatch::UnknownTasks message;
    for (const std::string& service : services) message.add_services(service);
    stream_->send_unknown_tasks(std::move(message));
  }
  void tell_services_in_place(uint64_t round) {
    if (stream_ && session_.active()) stream_->send_services_round(round);
  }
  void tell_identities_in_place(uint64_t round) {
    if (stream_ && session_.active()) stream_->send_identities_round(round);
  }
  void report_leave(std::function<void(Status)> done);
  void send_logs(dispatch::SendLogsRequest request, std::function<void(Status)> done);
  template <typename Request, typename Response>
  void call(Request request, std::string_view method, std::function<void(Result<Response>)> done,
            Instant deadline = Instant::max());

  void set_health_source(std::function<std::vector<HealthWarning>()> source) {
    health_source_ = std::move(source);
  }

  void serve_calls(rpc::Handler& backend) { backend_ = &backend; }

  const IdentityGuard& guard() const { return guard_; }
  const GenerationFence& fence() const { return fence_; }
  Session& session() { return session_; }
  ManagerAddresses& addresses() { return addresses_; }
  std::optional<HostPort> advertised_leader() const {
    if (!session_.active()) return std::nullopt;
    return addresses_.advertised_for(stream_target_);
  }
  bool stopped() const { return stopped_; }

 private:
  struct Waiting {
    std::function<void(Error)> fail;
  };

  void turn();
  void turn_soon();
  void run(Session::Effect& effect);
  void notice_quorum(const Session::Input& input);
  void notice_identity(const Session::Input& input);
  void notice_address(const Session::Input& input);
  void save_generation();
  dispatch::WorkerMessage registration();
  void report_health();
  void send_due_reports();
  void probe_leader(const HostPort& leader);
  void run_call(const dispatch::RelayedCall& call);
  std::shared_ptr<ManagerChannel> channel_to(const HostPort& manager);

  template <typename Request, typename Response>
  struct Call;
  template <typename C>
  void attempt(const std::shared_ptr<C>& call);
  template <typename C>
  void finished(const std::shared_ptr<C>& call, const grpc::Status& status,
                const std::optional<HostPort>& leader);
  template <typename C>
  void again(const std::shared_ptr<C>& call, const Error& error, Duration delay);

  SessionClientConfig config_;
  Strand& strand_;
  Clock& clock_;
  Rng& rng_;
  SessionObserver& observer_;
  Session session_;
  ManagerAddresses addresses_;
  IdentityGuard guard_;
  Standing standing_;  // as the observer knows it
  GenerationFence fence_;
  std::optional<uint64_t> asked_stream_;  // Its leader has asked for the holdings.
  manager::Invitation later_;             // the last one from a later generation
  Instant later_at_;
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<Timer> health_timer_;
  std::function<std::vector<HealthWarning>()> health_source_;
  std::optional<std::vector<HealthWarning>> health_sent_;  // on the open stream
  common::TunnelSummary tunnel_sent_;                      // on the open stream
  Instant tunnel_sent_at_;
  ReportPace reports_;  // of the open stream
  std::map<HostPort, std::shared_ptr<ManagerChannel>> channels_;
  std::shared_ptr<Stream> stream_;
  uint64_t stream_number_ = 0;
  HostPort stream_target_;  // as it was dialed
  Instant opened_;
  manager::PartList offer_;           // It serves all tries until assignments arrive.
  std::optional<Error> quorum_lost_;  // what a manager said last, until another one serves
  Instant quorum_lost_at_;
  std::optional<Error> refusal_;  // what the managers answered when they refused this node
  std::string failure_reason_;
  rpc::Handler* backend_ = nullptr;
  size_t running_calls_ = 0;  // relayed by the leader
  bool turning_ = false;
  bool stopped_ = false;
  std::set<std::shared_ptr<Waiting>> waiting_;
};

}  // namespace shoal::worker
