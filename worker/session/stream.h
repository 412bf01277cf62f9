// One stream of a session: a gRPC call whose events are posted to the strand. Inside SessionClient.
//
// The strand starts writes and ends the stream; gRPC's threads read. The object keeps itself alive
// until gRPC is done with it.
#pragma once

#include <grpcpp/channel.h>

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "base/runtime/strand.h"
#include "proto/dispatch.grpc.pb.h"
#include "worker/session/session.h"

namespace shoal::worker {

// The address a follower named in its trailing metadata.
std::optional<HostPort> leader_of(const grpc::ClientContext& context);

// from_grpc() with the reason why nothing could be reached, without gRPC's words around it: those
// are the command line's sign that its own daemon does not run.
Error error_of(const grpc::Status& status);

// Beside a manager's refusal (manager/dispatcher/server.cc): no leader can come before an operator
// has acted, so waiting for one is in vain.
inline constexpr char kQuorumLostDetails[] = "shoal quorum-lost";

class Stream final
    : public grpc::ClientBidiReactor<dispatch::WorkerMessage, dispatch::ManagerMessage> {
 public:
  using OnCall = std::function<void(const dispatch::RelayedCall&)>;

  // `on_input` is called on the strand for each message and at last with Closed, unless close() was
  // called before. Relayed calls go to `on_call` instead.
  static std::shared_ptr<Stream> open(std::shared_ptr<grpc::Channel> channel, Strand& strand,
                                      dispatch::WorkerMessage first,
                                      std::function<void(Session::Input)> on_input, OnCall on_call);

  // Strand only.
  void send_heartbeat(bool quiet);
  // After Register; of several that wait the newest is sent.
  void send_description(common::NodeDescription description);
  void send_health(dispatch::Health health);
  void send_tunnel(common::TunnelSummary tunnel);
  // In the order given; of the rounds that wait the newest is sent.
  void send_reports(dispatch::TaskReports reports);
  void send_services_round(uint64_t round);
  void send_identities_round(uint64_t round);
  // Answers are sent in chunks, and only while no other message waits.
  void send_answer(uint64_t call, Result<std::string> answer);
  size_t unsent_answers() const { return answers_due_.size(); }
  // Returns the cluster's generation, once Registered was delivered and if it named one.
  std::optional<uint64_t> generation() const { return generation_; }
  void close();

 private:
  Stream(std::shared_ptr<grpc::Channel> channel, Strand& strand,
         std::function<void(Session::Input)> on_input);

  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnDone(const grpc::Status& status) override;
  void deliver(Session::Input input);
  void end_writing();
  void write_due();
  void take_answer_chunk(dispatch::CallAnswer& out);

  Strand& strand_;
  std::unique_ptr<dispatch::Dispatcher::Stub> stub_;
  grpc::ClientContext context_;
  dispatch::WorkerMessage out_;
  dispatch::ManagerMessage in_;
  std::shared_ptr<Stream> self_;  // until OnDone
  // Strand only:
  std::function<void(Session::Input)> on_input_;
  OnCall on_call_;
  std::optional<uint64_t> generation_;
  bool writing_ = true;
  std::optional<bool> heartbeat_due_;  // whether it may be quiet
  std::optional<common::NodeDescription> description_due_;
  std::optional<dispatch::Health> health_due_;
  std::optional<common::TunnelSummary> tunnel_due_;
  dispatch::TaskReports reports_due_;
  uint64_t round_due_ = 0;
  uint64_t identities_due_ = 0;
  std::deque<dispatch::CallAnswer> answers_due_;
  size_t answer_sent_ = 0;  // bytes of the first answer
  bool holds_ = true;       // gRPC waits for end_writing()
};

}  // namespace shoal::worker
