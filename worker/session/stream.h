// Stream is the worker's end of one session stream. It decides which message is written next, and
// posts what arrives to the strand. A subclass moves the messages.
//
// Thread rule: the strand starts writes and ends the stream. The transport's threads report events.
// The object keeps itself alive until on_done().
#pragma once

#include <grpcpp/support/status.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/runtime/strand.h"
#include "model/assignment_parts.h"
#include "proto/dispatch.pb.h"
#include "worker/session/session.h"

namespace shoal::worker {

// from_grpc() with the reason why nothing could be reached, without gRPC's words around it: those
// are the command line's sign that its own daemon does not run.
Error error_of(const grpc::Status& status);

// Beside a manager's refusal (manager/dispatcher/server.cc): no leader can come before an operator
// has acted, so waiting for one is in vain.
inline constexpr char kQuorumLostDetails[] = "shoal quorum-lost";

class Stream : public std::enable_shared_from_this<Stream> {
 public:
  using OnCall = std::function<void(const dispatch::RelayedCall&)>;

  virtual ~Stream() = default;

  // Call it before open(), with the parts that the registration offers.
  void set_offer(manager::PartList offer) { offer_ = std::move(offer); }
  // Call it before open(). The callback runs on the strand, unless close() was called before.
  void set_copy_questions(std::function<void(uint64_t)> ask) { on_copy_question_ = std::move(ask); }
  // `on_input` is called on the strand for each message and at last with Closed, unless close() was
  // called before. Relayed calls go to `on_call` instead.
  void open(dispatch::WorkerMessage first, std::function<void(Session::Input)> on_input,
            OnCall on_call);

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
  void send_network_progress(dispatch::NetworkProgress progress);
  void send_holdings(dispatch::Holdings holdings);
  void send_unknown_tasks(dispatch::UnknownTasks tasks);
  void send_copies(dispatch::CopyReport report);
  // Answers are sent in chunks, and only while no other message waits.
  void send_answer(uint64_t call, Result<std::string> answer);
  size_t unsent_answers() const { return answers_due_.size(); }
  // Returns the cluster's generation, once Registered was delivered and if it named one.
  std::optional<uint64_t> generation() const { return generation_; }
  // Returns the manager that the certificate names, once Registered was delivered.
  const NodeId& manager() const { return manager_; }
  void close();

 protected:
  explicit Stream(Strand& strand) : strand_(strand) {}

  // The transport reports these events. on_done() is the last one, and comes only after
  // stop_writing(). `manager` is the node that the peer's certificate names, if there was one.
  void on_read(bool ok);
  void on_written(bool ok);
  void on_done(const grpc::Status& status, std::optional<HostPort> leader, NodeId manager);

 private:
  // At most one read and one write are in progress. start() begins the first of each.
  virtual void start(dispatch::ManagerMessage& in, const dispatch::WorkerMessage& out) = 0;
  virtual void start_read(dispatch::ManagerMessage& in) = 0;
  virtual void start_write(const dispatch::WorkerMessage& out) = 0;
  virtual void stop_writing() = 0;
  virtual void cancel() = 0;
  virtual NodeId certified_peer() const { return {}; }

  void deliver(Session::Input input);
  void end_writing();
  void write_due();
  void take_answer_chunk(dispatch::CallAnswer& out);

  Strand& strand_;
  dispatch::WorkerMessage out_;
  dispatch::ManagerMessage in_;
  manager::PartList offer_;       // After open(), only on_read() uses it.
  std::shared_ptr<Stream> self_;  // until on_done()
  // Strand only:
  std::function<void(Session::Input)> on_input_;
  OnCall on_call_;
  std::function<void(uint64_t)> on_copy_question_;
  std::optional<uint64_t> generation_;
  NodeId manager_;
  bool writing_ = true;
  std::optional<bool> heartbeat_due_;  // whether it may be quiet
  std::optional<common::NodeDescription> description_due_;
  std::optional<dispatch::Health> health_due_;
  std::optional<common::TunnelSummary> tunnel_due_;
  std::optional<dispatch::Holdings> holdings_due_;
  std::optional<dispatch::UnknownTasks> unknown_due_;
  std::optional<dispatch::CopyReport> copies_due_;
  std::map<std::string, dispatch::NetworkProgress> networks_due_;  // by network ID
  dispatch::TaskReports reports_due_;
  uint64_t round_due_ = 0;
  uint64_t identities_due_ = 0;
  std::deque<dispatch::CallAnswer> answers_due_;
  size_t answer_sent_ = 0;  // bytes of the first answer
  bool holds_ = true;       // The transport waits for end_writing()
};

}  // namespace shoal::worker
