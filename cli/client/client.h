// The daemon's local socket, one call at a time, errors made ready for a person.
#pragma once

#include <algorithm>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"
#include "cli/client/call.h"
#include "cli/client/methods.h"

namespace shoal::cli {

// Seconds, as least_seconds: what a call frame can say, 46 days.
inline constexpr uint32_t kForEver = 4'000'000;

WallTime wall_now();

class Client {
 public:
  Client(std::string socket, uint32_t timeout_seconds)
      : socket_(std::move(socket)), timeout_seconds_(timeout_seconds) {}

  // `least_seconds`: that it is waited for, whatever the user's timeout.
  template <typename Request, typename Response>
  Result<Response> call(const Method<Request, Response>& method, const Request& request,
                        uint32_t least_seconds = 0) {
    Response response;
    if (!node_.empty()) {
      std::string container;
      if constexpr (requires { container = request.container(); }) container = request.container();
      SHOAL_TRY(call_on_node(method.name, request, container,
                             std::max(timeout_seconds_, least_seconds), response));
      return response;
    }
    Call call =
        SHOAL_TRY(Call::open(socket_, method.name, std::max(timeout_seconds_, least_seconds)));
    call.send(request);
    call.end();
    SHOAL_TRY(finish(call, response));
    return response;
  }

  // Starts a call without a time limit, whose messages the caller receives itself.
  template <typename Request, typename Response>
  Result<Call> open_stream(const Method<Request, Response>& method, const Request& request) {
    Call call = SHOAL_TRY(Call::open(socket_, method.name, kForEver));
    call.send(request);
    call.end();
    return call;
  }

  // Gives each message of the answer to `take`, as it comes.
  template <typename Request, typename Response, typename Take>
  Status each(const Method<Request, Response>& method, const Request& request,
              uint32_t least_seconds, Take take) {
    Call call =
        SHOAL_TRY(Call::open(socket_, method.name, std::max(timeout_seconds_, least_seconds)));
    call.send(request);
    call.end();
    Response response;
    while (SHOAL_TRY(call.receive(response))) take(response);
    keep_notice(call);
    return ok_status();
  }

  // Like each(), for a call that reports any number of steps. The user's timeout applies to each.
  template <typename Request, typename Response, typename Take>
  Status each_step(const Method<Request, Response>& method, const Request& request, Take take) {
    Call call = SHOAL_TRY(Call::open(socket_, method.name, kForEver));
    call.restart_timeout(timeout_seconds_);
    call.send(request);
    call.end();
    Response response;
    while (SHOAL_TRY(call.receive(response))) {
      take(response);
      call.restart_timeout(timeout_seconds_);
    }
    keep_notice(call);
    return ok_status();
  }

  struct Backup {
    std::string file;
    bool locked = false;  // it opens with the cluster's unlock key only
  };
  Result<Backup> backup();
  // kUnauthenticated: `file` is locked and `unlock_key` empty.
  Result<control::RestoreResponse> restore(const control::InitRequest& settings,
                                           const std::string& file, const std::string& unlock_key);

  // For --node: call() then goes to that node's daemon, through this manager. Streams do not.
  void set_node(std::string node) { node_ = std::move(node); }
  const std::string& node() const { return node_; }

  const std::string& socket() const { return socket_; }
  uint32_t timeout_seconds() const { return timeout_seconds_; }

  // A sentence for the person, beside the answers so far; empty: none.
  const std::string& notice() const { return notice_; }

 private:
  // Takes the one answer and the call's end.
  Status finish(Call& call, google::protobuf::MessageLite& response);
  void keep_notice(const Call& ended);
  Status call_on_node(const char* method, const google::protobuf::MessageLite& request,
                      const std::string& container, uint32_t seconds,
                      google::protobuf::MessageLite& response) const;

  std::string socket_;
  uint32_t timeout_seconds_;
  std::string notice_;
  std::string node_;
};

}  // namespace shoal::cli
