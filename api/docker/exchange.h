// Exchange is one HTTP request and its response, together with blocking access to the backend.
//
// Thread rule: every connection has its own thread, on which its handlers run and may block. Every
// wait in this class ends with an error when the client disconnects or the daemon stops.
#pragma once

#include <google/protobuf/repeated_field.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/docker/json_input.h"
#include "api/view/api_version.h"
#include "base/types/time.h"
#include "proto/rpc/call.h"

namespace shoal::resources {
class Filter;
}
namespace shoal::containers {
class RegistryAuth;
}

namespace shoal::api::docker {

// A temporary file in the state directory, which is removed with its last reference.
struct SpooledBody {
  std::string path;
  std::shared_ptr<const void> keep;
};

// A connection that no longer speaks HTTP. The exchange keeps owning the descriptors.
struct Hijacked {
  int socket = -1;       // non-blocking
  int stopping = -1;     // becomes readable when the daemon stops
  std::string buffered;  // input that arrived together with the request
};

class Exchange {
 public:
  struct State;  // http/exchange_state.h
  explicit Exchange(State& state) : state_(state) {}

  // The request.

  // Returns the decoded text that the route's {id} or {name...} matched.
  const std::string& id() const;
  // Returns the client's process ID, or 0 if this PID namespace does not show the client.
  int peer_pid() const;
  // Returns N of the path's prefix /v1.N, or kNewestApiVersion if it has none.
  int api_version() const;
  // Returns true if that N has a leading zero (api/view/api_version.h).
  bool has_padded_version() const;
  // These return an empty string for what is missing. Query values and id() are valid UTF-8.
  std::string header(std::string_view name) const;
  std::string query(std::string_view name) const;
  bool has_query(std::string_view name) const;
  std::vector<std::string> query_all(std::string_view name) const;
  // As in Docker, everything but "", "0", "no", "false" and "none" is true, in any case.
  bool query_bool(std::string_view name, bool if_missing = false) const;
  Result<int64_t> query_int(std::string_view name, int64_t if_missing) const;
  // Reads "SECONDS[.FRACTION]" as nanoseconds since 1970, and returns 0 if it is missing.
  Result<int64_t> query_time(std::string_view name) const;
  // Appends the query's `filters`, in either of Docker's two forms.
  Status filters(google::protobuf::RepeatedPtrField<resources::Filter>& out) const;
  // Decodes X-Registry-Auth. `out` stays empty if the header is missing or holds no credentials.
  Status registry_auth(containers::RegistryAuth& out) const;

  // Checks the content type and the size, and parses the body. An empty body reads as null.
  Result<JsonInput> json_body();
  // Reads the next part of a body of any size. It returns 0 at the end.
  Result<size_t> read_body(std::span<char> buffer);
  Result<SpooledBody> spool_body();

  // The response. A handler that returns an error before it responds sends Docker's error document
  // with the usual status of the error's class (http/status_codes.h). After begin_stream(), an
  // error only cuts the response short, so the handler must report it in the stream's own format.

  // From now on, the exchange makes no call that changes something, and each successful response or
  // chunk of a stream passes through `filter`.
  using OutputFilter = std::function<Result<std::string>(std::string_view)>;
  void make_read_only(OutputFilter filter);
  void set_header(std::string_view name, std::string_view value);
  Status respond(unsigned status);
  Status respond(unsigned status, const Value& json);
  Status respond(unsigned status, std::string_view content_type, std::string_view body);
  // Sends Docker's error document with a status that the error's class would not give.
  Status fail(unsigned status, std::string_view message);
  // Sends the headers of a chunked 200 immediately. The stream ends when the handler returns.
  Status begin_stream(std::string_view content_type);
  bool has_responded() const;
  // These block while the client does not read.
  Status write(std::string_view bytes);
  Status write_json_line(const Value& json);
  // These respond with a JSON array, which becomes a stream once it is long. The output filter gets
  // each item separately.
  Status add_list_item(const Value& item);
  Status end_list();
  // Answers 101 if the client asked for an upgrade, and a 200 without a length otherwise. The
  // connection is closed when the handler returns.
  Result<Hijacked> hijack(std::string_view content_type);
  Status sleep(Duration duration);

  // The backend.

  // Waits for the answer. The call itself continues if the client disconnects. Pass
  // rpc::kNoDeadline for calls that last as long as a container or a transfer.
  template <typename Request, typename Response>
  Result<Response> call(const rpc::Method<Request, Response>& method,
                        std::type_identity_t<Request> request,
                        rpc::Deadline deadline = default_deadline()) {
    const auto response = std::make_shared<Response>();
    SHOAL_TRY(
        call_untyped(method.id, std::make_shared<Request>(std::move(request)), response, deadline));
    return std::move(*response);
  }

  // Calls `Status take(const Response&)` on this thread for each message of a streaming method.
  // An error from `take` cancels the stream and is returned.
  template <typename Request, typename Response, typename Take>
  Status stream(const rpc::Method<Request, Response>& method, std::type_identity_t<Request> request,
                Take take) {
    return stream_untyped(method.id, std::make_shared<Request>(std::move(request)),
                          [&take](const Message& piece) -> Status {
                            return take(static_cast<const Response&>(piece));
                          });
  }

  // Like stream(), but first copies the body into a pipe, which the request's `path` names. The
  // method must read the pipe to its end before it sends a message.
  template <typename Request, typename Response, typename Take>
  Status upload_and_stream(const rpc::Method<Request, Response>& method,
                           std::type_identity_t<Request> request, Take take) {
    const auto in = std::make_shared<Request>(std::move(request));
    return stream_untyped(
        method.id, in,
        [&take](const Message& piece) -> Status {
          return take(static_cast<const Response&>(piece));
        },
        [&in](const std::string& path) { in->set_path(path); });
  }

  // Like call(), but sets the request's `path` to a pipe and copies the body into it meanwhile.
  template <typename Request, typename Response>
  Result<Response> upload(const rpc::Method<Request, Response>& method,
                          std::type_identity_t<Request> request) {
    const auto in = std::make_shared<Request>(std::move(request));
    const auto response = std::make_shared<Response>();
    SHOAL_TRY(upload_untyped(method.id, in, response,
                             [&in](const std::string& path) { in->set_path(path); }));
    return std::move(*response);
  }

  // Returns the notices of the calls so far, which belong in a response's Warnings.
  const std::vector<std::string>& notices() const;
  // For a handler that must wait for the backend and for descriptors at the same time.
  rpc::Handler& backend() const;

 private:
  using Message = google::protobuf::Message;

  static rpc::Deadline default_deadline() {
    return std::chrono::system_clock::now() + rpc::kDefaultCallDeadline;
  }
  Status call_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                      const std::shared_ptr<Message>& response, rpc::Deadline deadline);
  Status stream_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                        const std::function<Status(const Message&)>& take,
                        const std::function<void(const std::string&)>& set_path = {});
  Status upload_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                        const std::shared_ptr<Message>& response,
                        const std::function<void(const std::string&)>& set_path);

  State& state_;
};

}  // namespace shoal::api::docker
