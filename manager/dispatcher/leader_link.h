// LeaderLink is the port through which a follower forwards sessions and calls to the leader.
//
// Thread rule: the strand calls everything public, and gets every event. No event comes from inside
// a call.
#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "proto/dispatch.pb.h"

namespace shoal::manager {

// The follower has verified these facts about a stream that it forwards.
struct ForwardedNode {
  NodeId node;
  std::optional<Ip> source;
};

// LeaderStream is the follower's end of one ForwardSession. A subclass moves the messages. The
// object keeps itself alive until on_done().
class LeaderStream : public std::enable_shared_from_this<LeaderStream> {
 public:
  struct Events {
    std::function<void(dispatch::ManagerMessage&)> message;
    std::function<void()> written;
    std::function<void(const grpc::Status&)> over;
  };
  // Runs a job on the strand, if that still exists.
  using Post = std::function<void(std::function<void()>)>;

  virtual ~LeaderStream() = default;

  // It also asks for the first message.
  void open(Events events);
  // Each of these two must wait for the event that ends the previous one.
  void read();
  void write(const dispatch::WorkerMessage& message);
  // No event follows.
  void close();

 protected:
  explicit LeaderStream(Post post) : post_(std::move(post)) {}

  // The transport reports these events on any thread. on_done() is the last one, and comes only
  // after release().
  void on_read(bool ok);
  void on_written(bool ok);
  void on_done(const grpc::Status& status);

 private:
  virtual void start() = 0;
  virtual void start_read(dispatch::ManagerMessage& in) = 0;
  virtual void start_write(const dispatch::WorkerMessage& out) = 0;
  // No read or write will be started after it.
  virtual void release() = 0;
  virtual void cancel() = 0;

  void release_once();

  const Post post_;
  Events events_;
  dispatch::ManagerMessage in_;
  dispatch::WorkerMessage out_;
  std::shared_ptr<LeaderStream> self_;
  bool released_ = false;
  bool closed_ = false;
};

struct LeaderLink {
  using Done = std::function<void(const grpc::Status& status, const std::string& response)>;
  using Cancel = std::function<void()>;

  std::function<std::shared_ptr<LeaderStream>(const HostPort& leader, const ForwardedNode&)>
      make_stream;
  // `done` may still be called after a cancellation.
  std::function<Cancel(const HostPort& leader, const dispatch::ForwardCallRequest&,
                       const Done& done)>
      call;
};

}  // namespace shoal::manager
