// Call and Stream carry one RPC from a front door to the Handler that answers it. They do not
// depend on gRPC, so every front door can create them.
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>

#include "base/types/id.h"
#include "base/types/local_peer.h"
#include "base/types/result.h"
#include "proto/rpc/table.h"

namespace shoal::rpc {

using Deadline = std::chrono::system_clock::time_point;
inline constexpr Deadline kNoDeadline = Deadline::max();

// For a caller that set no deadline: long enough for an election and a retry.
inline constexpr std::chrono::seconds kDefaultCallDeadline{20};
// A deadline further away than this counts as none: nobody waits for ever on a manager's memory.
inline constexpr std::chrono::seconds kMostCallDeadline{600};
// The caller's, at most kMostCallDeadline away; kDefaultCallDeadline when it set none.
Deadline bounded(Deadline asked);

// The gRPC trailer that carries Call::notice.
inline constexpr char kNoticeMetadata[] = "shoal-notice";

// Returns null if the program does not link the method's proto file.
const google::protobuf::MethodDescriptor* descriptor_of(MethodId id);

struct Call {
  MethodId method = MethodId::kListNodes;
  // The messages of `method`, alive until `done` is called.
  const google::protobuf::Message* request = nullptr;
  google::protobuf::Message* response = nullptr;
  // Drawn by the first manager that sees the call and passed along, so that trying again after a
  // leader change does not do the thing twice. Empty: not drawn yet.
  std::string request_id;
  Deadline deadline = kNoDeadline;
  bool forwarded = false;  // came from another manager: it must not be forwarded a second time
  // Not 0: an earlier try of it may have been carried out, by a later raft index than this.
  uint64_t retried_since = 0;
  NodeId caller;         // whose certificate, on the cluster port; empty on the local socket
  bool running = false;  // its change is under way here
  // The client of a local socket. Only calls that have one appear in the audit trail.
  std::optional<LocalPeer> peer;
  // For the person who asked, beside a good answer: a sentence, or empty.
  std::string notice;
  // Ends what others own: from now on request and response are this object's. For a call that is
  // answered while its change is still under way.
  void detach() {
    own_request_.reset(request->New());
    own_request_->CopyFrom(*request);
    request = own_request_.get();
    own_response_.reset(response->New());
    response = own_response_.get();
  }
  // The node that "self" names: the one the call came in at.
  const NodeId& self_or(const NodeId& here) const { return caller.empty() ? here : caller; }
  // Called once, from any thread, with `response` filled when ok.
  std::function<void(Status)> done;

 private:
  std::unique_ptr<google::protobuf::Message> own_request_;
  std::unique_ptr<google::protobuf::Message> own_response_;
};

// A call whose answer is a stream of messages. The reader sets the pace.
//
// Thread rule: any thread.
class Stream {
 public:
  virtual ~Stream() = default;

  // Sends one message. `written` is called when the next one may follow, and never if the caller
  // went away. Only one write may be pending.
  virtual void write(const google::protobuf::Message& piece, std::function<void()> written) = 0;
  virtual void finish(const Status& status) = 0;
  // As Call::notice, at most once and before finish(). Only a client on this host receives it.
  virtual void set_notice(const std::string& /*notice*/) {}
  // `gone` is called once if the caller goes away, or immediately if it already has.
  virtual void on_gone(std::function<void()> gone) = 0;
  virtual bool is_gone() = 0;

  MethodId method = MethodId::kServiceLogs;
  const google::protobuf::Message* request = nullptr;  // lives as long as the stream
  NodeId caller;                                       // as in Call
  std::optional<LocalPeer> peer;                       // as in Call
};

// T is what `method` says.
template <typename T, typename CallOrStream>
const T& request_of(const CallOrStream& call) {
  return static_cast<const T&>(*call.request);
}
template <typename T>
T& response_of(const Call& call) {
  return static_cast<T&>(*call.response);
}

// Receives the result of Handler::call and the call's notice, on any thread.
template <typename Response>
using Answered = std::function<void(Result<Response> result, const std::string& notice)>;

// Thread rule: any thread; no method blocks.
class Handler {
 public:
  virtual ~Handler() = default;

  virtual void handle(std::shared_ptr<Call> call) = 0;
  virtual void open(std::shared_ptr<Stream> stream) = 0;
  // Runs `work` on the thread that ends calls, after what that thread is at now: what is made of
  // the answers of many calls.
  virtual void after(std::function<void()> work) = 0;

  // The typed form of handle(), for example: call(kListNodes, {}, deadline, answered).
  template <typename Request, typename Response>
  void call(const Method<Request, Response>& method, std::type_identity_t<Request> request,
            Deadline deadline, std::type_identity_t<Answered<Response>> answered) {
    const auto in = std::make_shared<Request>(std::move(request));
    const auto out = std::make_shared<Response>();
    auto untyped = std::make_shared<Call>();
    untyped->method = method.id;
    untyped->request = in.get();
    untyped->response = out.get();
    untyped->deadline = deadline;
    untyped->done = [in, out, &notice = untyped->notice,
                     answered = std::move(answered)](const Status& status) {
      if (!status) return answered(status.error(), notice);
      answered(std::move(*out), notice);
    };
    handle(std::move(untyped));
  }
};

}  // namespace shoal::rpc
