// LogStreams moves a subscription of `service logs` to a stream once its node has a backlog
// (docs/protocol/logs.md). A quiet subscription stays on the session's connection, because one
// reader may follow thousands of nodes.
//
// Thread rule: the functions that wrap() takes and returns run on the strand. serve() blocks.
#pragma once

#include <functional>

#include "base/runtime/crew.h"
#include "base/runtime/node_streams.h"
#include "base/runtime/strand.h"
#include "model/security/policy.h"
#include "proto/dispatch.pb.h"

namespace shoal::node {

class LogStreams {
 public:
  static constexpr char kName[] = "logs";
  // This counts the streams that a node sends and receives. Further subscriptions stay as they are.
  static constexpr size_t kMaxStreams = 64;

  using Done = std::function<void(Status)>;
  using Send = std::function<void(dispatch::SendLogsRequest, Done)>;
  struct Ports {
    // Opens a stream with the name kName to the leader. It blocks.
    std::function<Result<NodeStreamPtr>()> connect;
    // Gives a chunk to this node's manager, on the strand. `done` follows when the reader has it.
    std::function<void(const manager::Caller&, const dispatch::SendLogsRequest&, Done done)>
        deliver;
  };

  LogStreams(Strand& strand, Ports ports) : strand_(strand), ports_(std::move(ports)) {}

  // Returns the sender for one subscription. `by_session` sends its chunks until a stream is open.
  Send wrap(Send by_session);
  // Takes a stream on the leader.
  void serve(const manager::Caller& node, NodeStreamPtr stream);
  // Waits for the threads. The streams must have been closed.
  void join() { threads_.stop(); }

 private:
  struct Place {};
  struct Subscription;
  using SubscriptionPtr = std::shared_ptr<Subscription>;

  // Returns false if there are kMaxStreams already.
  bool reserve(Subscription& subscription) const;
  void open(const SubscriptionPtr& subscription);
  void send(const SubscriptionPtr& subscription, const dispatch::SendLogsRequest& chunk, Done done);
  void receive(const manager::Caller& node, const SubscriptionPtr& subscription);

  Strand& strand_;
  const Ports ports_;
  // Each subscription with a stream holds a copy, so the use count is their number plus one.
  const std::shared_ptr<Place> places_ = std::make_shared<Place>();
  worker::Crew threads_{2 * kMaxStreams};
};

}  // namespace shoal::node
