#include "manager/joiner.h"

#include <grpcpp/generic/generic_stub.h>

#include <chrono>

#include "manager/api/replica.h"
#include "manager/security/data_key.h"
#include "proto/control.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

// A new connection, and then a removal and an addition, each a commit.
constexpr std::chrono::seconds kAttemptTimeout{10};

Instant steady_now() { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }

}  // namespace

void Joiner::start(const std::vector<HostPort>& managers, Instant now, Instant deadline,
                   Done done) {
  cancel();
  managers_ = managers;
  next_ = 0;
  deadline_ = deadline;
  done_ = std::move(done);
  if (managers_.empty()) {
    return finish(invalid_argument("cannot join: no manager address is known"));
  }
  ask(now);
}

void Joiner::cancel() {
  timer_->cancel();
  if (attempt_) attempt_->context.TryCancel();
  attempt_.reset();
  if (done_) finish(unavailable("the join was canceled"));
}

std::shared_ptr<Joiner::Attempt> Joiner::begin_attempt(std::shared_ptr<grpc::Channel> channel) {
  attempt_ = std::make_shared<Attempt>();
  attempt_->context.set_deadline(std::chrono::system_clock::now() + kAttemptTimeout);
  attempt_->channel = std::move(channel);
  return attempt_;
}

void Joiner::ask(Instant now) {
  if (!done_) return;
  if (now >= deadline_) return finish(last_);
  const std::string address =
      !leader_.empty() ? leader_ : managers_[next_++ % managers_.size()].str();
  leader_.clear();
  const auto attempt = begin_attempt(manager_channel(identity_, address));
  attempt->request.set_address(self_.str());
  attempt->stub = ca::Membership::NewStub(attempt->channel);
  attempt->stub->async()->JoinRaft(
      &attempt->context, &attempt->request, &attempt->response,
      [this, &strand = strand_, alive = lifetime_.watch(), attempt](const grpc::Status& status) {
        strand.post([this, alive, attempt, status] {
          if (!alive.ended() && attempt == attempt_) {
            answered(attempt, status);
          }
        });
      });
}

void Joiner::retry(const Attempt& attempt, const grpc::Status& status) {
  last_ = from_grpc(status);
  const auto& trailing = attempt.context.GetServerTrailingMetadata();
  if (const auto leader = trailing.find(kLeaderMetadata); leader != trailing.end()) {
    const std::string text(leader->second.data(), leader->second.size());
    if (HostPort::parse(text)) leader_ = text;
  }
  timer_->wake_at(steady_now() + backoff_.next(), lifetime_.guard([this] { ask(steady_now()); }));
}

// Calls a method of the service Cluster with an empty request. A failure starts the join again.
template <typename Request, typename Response>
void Joiner::read(const std::shared_ptr<grpc::Channel>& channel, const char* method,
                  std::function<void(const Response&)> then) {
  using google::protobuf::Message;
  const auto attempt = begin_attempt(channel);
  const auto response = std::make_shared<Response>();
  const auto name = std::make_shared<const std::string>(std::string(rpc::kClusterPrefix) + method);
  grpc::TemplatedGenericStub<Message, Message>(channel).UnaryCall(
      &attempt->context, *name, {}, &Request::default_instance(), response.get(),
      [this, &strand = strand_, alive = lifetime_.watch(), attempt, name, response,
       then = std::move(then)](const grpc::Status& status) {
        strand.post([this, alive, attempt, response, then, status] {
          if (alive.ended() || attempt != attempt_) return;
          attempt_.reset();
          if (!status.ok()) return retry(*attempt, status);
          then(*response);
        });
      });
}

// The version is read first, so that it is never newer than the key.
void Joiner::ask_for_unlock_key(const std::shared_ptr<grpc::Channel>& channel,
                                const RaftMemberFile& member) {
  using ClusterResponse = shoal::control::InspectClusterResponse;
  using KeyResponse = shoal::control::GetUnlockKeyResponse;
  read<shoal::control::InspectClusterRequest, ClusterResponse>(
      channel, "InspectCluster", [this, channel, member](const ClusterResponse& cluster) {
        read<shoal::control::GetUnlockKeyRequest, KeyResponse>(
            channel, "GetUnlockKey",
            [this, member, version = cluster.version()](const KeyResponse& answer) {
              if (answer.unlock_key().empty()) return finish(Admitted{member, "", version});
              const Result<std::string> key = parse_unlock_key(answer.unlock_key());
              if (!key) return finish(key.error());
              finish(Admitted{member, *key, version});
            });
      });
}

void Joiner::answered(const std::shared_ptr<Attempt>& attempt, const grpc::Status& status) {
  attempt_.reset();
  if (!status.ok()) return retry(*attempt, status);
  RaftMemberFile file;
  file.raft_id = attempt->response.raft_id();
  for (const auto& member : attempt->response.members()) {
    if (file.members.size() >= raft::kMaxMembers || !HostPort::parse(member.address())) continue;
    file.members.push_back({member.raft_id(), member.address(), false});
  }
  if (file.raft_id == 0) return finish(data_loss("the leader's response has no raft ID"));
  // A leader before 0.7.0 does not send the unlock key by itself.
  if (attempt->response.unlock_key_version() == 0)
    return ask_for_unlock_key(attempt->channel, file);
  finish(Admitted{std::move(file), attempt->response.unlock_key(),
                  attempt->response.unlock_key_version()});
}

void Joiner::finish(Result<Admitted> result) {
  const Done done = std::exchange(done_, nullptr);
  if (done) done(std::move(result));
}

}  // namespace shoal::manager
