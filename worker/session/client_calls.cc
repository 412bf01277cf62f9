// SessionClient's unary calls to the leader; see client.h.
#include "base/types/backoff.h"
#include "model/wire/common_wire.h"
#include "worker/session/client_impl.h"

namespace shoal::worker {
namespace {

bool worth_repeating(ErrorClass code) {
  return code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded;
}

}  // namespace

// A unary call under way: its request, what it got, and how often it may go on.
template <typename Request, typename Response>
struct SessionClient::Impl::Call {
  Request request;
  std::string_view method;
  std::function<void(Result<Response>)> done;
  Instant deadline;
  Backoff backoff{kTryAgain, kMaxTryAgain};
  ManagerChannel::Cancel cancel;  // of the latest try
  Response response;
  std::unique_ptr<Timer> timer;
  std::shared_ptr<Waiting> waiting;
};

void SessionClient::Impl::send_logs(dispatch::SendLogsRequest request,
                                    std::function<void(Status)> done) {
  if (stopped_ || !session_.active()) {
    return done(unavailable("this node is not connected to the leader"));
  }
  struct Sending {
    dispatch::SendLogsRequest request;
    dispatch::SendLogsResponse response;
    ManagerChannel::Cancel cancel;
    std::function<void(Status)> done;
    std::shared_ptr<Waiting> waiting = std::make_shared<Waiting>();
  };
  const auto sending = std::make_shared<Sending>();
  sending->request = std::move(request);
  sending->done = std::move(done);
  sending->waiting->fail = [weak = std::weak_ptr(sending)](const Error& error) {
    const auto self = weak.lock();
    if (!self || !self->done) return;
    self->cancel();
    std::exchange(self->done, nullptr)(error);
  };
  waiting_.insert(sending->waiting);
  sending->cancel = channel_to(stream_target_)
                        ->call("SendLogs", sending->request, sending->response, std::nullopt,
                               [weak = weak_from_this(), sending, strand = &strand_](
                                   const grpc::Status& status, const auto&) {
                                 strand->post([weak, sending, status] {
                                   if (const auto self = weak.lock())
                                     self->waiting_.erase(sending->waiting);
                                   if (!sending->done) return;
                                   std::exchange(sending->done, nullptr)(
                                       status.ok() ? ok_status() : Status(error_of(status)));
                                 });
                               });
}

void SessionClient::Impl::probe_leader(const HostPort& leader) {
  struct Probe {
    dispatch::ProbeLeaderRequest request;
    dispatch::ProbeLeaderResponse response;
  };
  const auto probe = std::make_shared<Probe>();
  const auto waiting = std::make_shared<Waiting>();
  const HostPort address = addresses_.begin_attempt(leader, clock_.now());
  const auto ended = [weak = weak_from_this(), probe, entry = std::weak_ptr(waiting), leader,
                      address](bool answered) {
    const auto self = weak.lock();
    if (!self || self->stopped_) return;
    self->waiting_.erase(entry.lock());
    const Result<NodeId> node = NodeId::parse(probe->response.node_id());
    if (!answered || !node) return;
    self->addresses_.answered(*node, address);
    self->session_.leader_answered(leader, self->clock_.now());
    self->turn_soon();
  };
  const auto done = [ended, strand = &strand_](const grpc::Status& status, const auto&) {
    strand->post(std::bind_front(ended, status.ok()));
  };
  const auto cancel = channel_to(address)->call("ProbeLeader", probe->request, probe->response,
                                                Session::kSlowOpenTimeout, done);
  waiting->fail = [cancel](const Error&) { cancel(); };
  waiting_.insert(waiting);
}

template <typename Request, typename Response>
void SessionClient::Impl::call(Request request, std::string_view method,
                               std::function<void(Result<Response>)> done, Instant deadline) {
  auto call = std::make_shared<Call<Request, Response>>();
  call->request = std::move(request);
  call->method = method;
  call->done = std::move(done);
  call->deadline = std::min(clock_.now() + kCallDeadline, deadline);
  call->timer = strand_.make_timer();
  call->waiting = std::make_shared<Waiting>();
  call->waiting->fail = [weak = std::weak_ptr(call)](const Error& error) {
    const auto self = weak.lock();
    if (!self) return;
    self->timer->cancel();
    if (self->cancel) self->cancel();
    std::exchange(self->done, nullptr)(error);
  };
  waiting_.insert(call->waiting);
  attempt(call);
}

template <typename C>
void SessionClient::Impl::attempt(const std::shared_ptr<C>& call) {
  if (!call->done) return;
  std::optional<Error> refusal = refusal_;
  if (const auto warning = guard_.warning(); warning && guard_.refused()) {
    refusal = permission_denied(warning->text());
  }
  if (refusal) {
    waiting_.erase(call->waiting);
    std::exchange(call->done, nullptr)(*refusal);
    return;
  }
  if (!session_.active()) {
    if (quorum_lost_ && clock_.now() - quorum_lost_at_ < kQuorumNewsLife) {
      waiting_.erase(call->waiting);
      std::exchange(call->done, nullptr)(*quorum_lost_);
      return;
    }
    const std::string reason =
        failure_reason_.empty() ? "this node is not connected to the leader" : failure_reason_;
    again(call, unavailable("no manager is reachable: " + reason), kTryAgain);
    return;
  }
  call->response.Clear();
  auto finished_on_strand = [weak = weak_from_this(), call, strand = &strand_](
                                const grpc::Status& status, std::optional<HostPort> named) {
    strand->post([weak, call, status, named] {
      if (const auto self = weak.lock()) self->finished(call, status, named);
    });
  };
  call->cancel = channel_to(stream_target_)
                     ->call(call->method, call->request, call->response,
                            std::min(kTryDeadline, call->deadline - clock_.now()),
                            std::move(finished_on_strand));
}

template <typename C>
void SessionClient::Impl::finished(const std::shared_ptr<C>& call, const grpc::Status& status,
                                   const std::optional<HostPort>& leader) {
  if (!call->done) return;
  if (!status.ok()) {
    if (leader) {
      session_.hint_leader(*leader, clock_.now());
      turn_soon();
    }
    const Error error = error_of(status);
    if (worth_repeating(error.code)) {
      const auto half = static_cast<uint64_t>(call->backoff.next().count()) / 2;
      again(call, error, Duration(static_cast<int64_t>(half + rng_.below(half + 1))));
      return;
    }
    waiting_.erase(call->waiting);
    std::exchange(call->done, nullptr)(error);
    return;
  }
  waiting_.erase(call->waiting);
  std::exchange(call->done, nullptr)(std::move(call->response));
}

template <typename C>
void SessionClient::Impl::again(const std::shared_ptr<C>& call, const Error& error,
                                Duration delay) {
  const Instant next = clock_.now() + delay;
  if (next >= call->deadline) {
    waiting_.erase(call->waiting);
    std::exchange(call->done, nullptr)(error);
    return;
  }
  call->timer->wake_at(next, [weak = weak_from_this(), call] {
    if (const auto self = weak.lock()) self->attempt(call);
  });
}

void SessionClient::attach(const EndpointId& id, const std::string& network,
                           const manager::EndpointSpec& spec, const LeaseTerms& terms,
                           Instant deadline, std::function<void(Result<Lease>)> done) {
  dispatch::AttachEndpointRequest request;
  request.set_endpoint_id(id.str());
  request.set_network(network);
  *request.mutable_spec() = manager::wire::to_wire(spec);
  for (const Ip& ip : terms.addresses) request.add_preferred_addresses(ip.str());
  request.set_replaces(terms.replaces.str());
  request.set_confirmed_at(terms.confirmed_at.nanoseconds);
  const auto read = [](const dispatch::AttachEndpointResponse& response) -> Result<Lease> {
    Lease lease;
    lease.endpoint = SHOAL_TRY(manager::wire::from_wire(response.endpoint()));
    lease.network = SHOAL_TRY(manager::wire::from_wire(response.network()));
    return lease;
  };
  impl_->call<dispatch::AttachEndpointRequest, dispatch::AttachEndpointResponse>(
      std::move(request), "AttachEndpoint",
      [read, done = std::move(done)](const Result<dispatch::AttachEndpointResponse>& response) {
        if (!response) {
          done(response.error());
          return;
        }
        Result<Lease> lease = read(*response);
        // Kept apart from a refusal: the lease exists.
        if (!lease) {
          done(internal_error("invalid address lease from the manager: " + lease.error().message));
        } else {
          done(std::move(lease));
        }
      },
      deadline);
}

void SessionClient::rename(const EndpointId& id, const std::string& name, Instant deadline,
                           std::function<void(Status)> done) {
  dispatch::RenameEndpointRequest request;
  request.set_endpoint_id(id.str());
  request.set_name(name);
  impl_->call<dispatch::RenameEndpointRequest, dispatch::RenameEndpointResponse>(
      std::move(request), "RenameEndpoint",
      [done = std::move(done)](const Result<dispatch::RenameEndpointResponse>& response) {
        done(response.ok() ? ok_status() : Status(response.error()));
      },
      deadline);
}

void SessionClient::sync_volumes(dispatch::SyncVolumesRequest request, Instant deadline,
                                 std::function<void(Result<dispatch::SyncVolumesResponse>)> done) {
  impl_->call<dispatch::SyncVolumesRequest, dispatch::SyncVolumesResponse>(
      std::move(request), "SyncVolumes", std::move(done), deadline);
}

void SessionClient::report_leave(std::function<void(Status)> done) {
  impl_->report_leave(std::move(done));
}

void SessionClient::Impl::report_leave(std::function<void(Status)> done) {
  constexpr Duration kTimeout = std::chrono::seconds(5);  // It allows for an election.
  call<dispatch::ReportLeaveRequest, dispatch::ReportLeaveResponse>(
      {}, "ReportLeave",
      [done = std::move(done)](const Result<dispatch::ReportLeaveResponse>& response) {
        done(response.ok() ? ok_status() : Status(response.error()));
      },
      clock_.now() + kTimeout);
}

void SessionClient::detach(const EndpointId& id, std::function<void(Status)> done) {
  dispatch::DetachEndpointRequest request;
  request.set_endpoint_id(id.str());
  impl_->call<dispatch::DetachEndpointRequest, dispatch::DetachEndpointResponse>(
      std::move(request), "DetachEndpoint",
      [done = std::move(done)](const Result<dispatch::DetachEndpointResponse>& response) {
        done(response.ok() ? ok_status() : Status(response.error()));
      });
}

}  // namespace shoal::worker
