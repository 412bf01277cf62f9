// Containerd: calls of containerd over its socket, for one of its namespaces. What is made in one
// is not seen from another, so several daemons may share a containerd.
//
// Thread rule: any thread but the strand: calls block, up to their time. wait() does not.
#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/channel.h>

#include <functional>
#include <memory>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"
#include "containers/containerd/methods.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

inline constexpr char kSnapshotter[] = "overlayfs";

class Containerd {
 public:
  // Most answer within milliseconds; a busy disk or the start of a shim may take seconds.
  static constexpr Duration kCallTime = std::chrono::seconds(30);
  // For creating, starting and deleting a task, which run runc. If such a call is abandoned,
  // containerd can leave the shim and its mounts behind, so a slow host must not cause that.
  static constexpr Duration kTaskTime = std::chrono::minutes(5);
  // Of a layer to unpack.
  static constexpr Duration kUnpackTime = std::chrono::minutes(10);

  // Nothing is connected yet. `space`: containerd's namespace.
  Containerd(std::string socket, std::string space);
  ~Containerd();
  // Ends all calls under way, and refuses others.
  void stop();
  Containerd(const Containerd&) = delete;
  Containerd& operator=(const Containerd&) = delete;

  // kUnavailable, with what to do, when containerd does not answer. `lease`: keeps what is made
  // from containerd's garbage collector.
  template <typename Request, typename Response>
  Result<Response> call(const Method<Request, Response>& method, const Request& request,
                        Duration time = kCallTime, const std::string& lease = "") {
    Response response;
    SHOAL_TRY(call(method.name, request, response, time, lease));
    return response;
  }

  // Passes each message of the answer to `take`, until the stream ends. A `time` of zero means no
  // deadline.
  template <typename Request, typename Response, typename Take>
  Status each(const StreamMethod<Request, Response>& method, const Request& request, Duration time,
              Take take) {
    Response response;
    return each(method.name, request, response, time, [&] { take(response); });
  }

  // Calls `done` when the process has ended, on a thread that must not be blocked. `exec` empty:
  // the container's first process.
  void wait(const std::string& container, const std::string& exec,
            std::function<void(Result<containerd::WaitResponse>)> done);

  // The whole of a small blob.
  Result<std::string> read_blob(const Blob& blob);
  // containerd compares the digest. What is there already is no error.
  Status write_blob(const Blob& blob, int file, const std::map<std::string, std::string>& labels,
                    const std::string& lease);
  Status write_blob(const Blob& blob, std::string_view content,
                    const std::map<std::string, std::string>& labels, const std::string& lease);
  // Returns the next chunk of at most `size` bytes, and an empty string at the end.
  using Source = std::function<Result<std::string>(size_t size)>;
  Status write(const Blob& blob, const Source& source,
               const std::map<std::string, std::string>& labels, const std::string& lease,
               Duration time = kUnpackTime);

  // What this thread has waited for answers so far.
  static Duration waited();
  const std::string& space() const { return space_; }

 private:
  struct Stream;

  Status call(const char* method, const google::protobuf::MessageLite& request,
              google::protobuf::MessageLite& response, Duration time, const std::string& lease);
  Status each(const char* method, const google::protobuf::MessageLite& request,
              google::protobuf::MessageLite& response, Duration time,
              const std::function<void()>& take);
  void prepare(grpc::ClientContext& context, Duration time, const std::string& lease) const;
  Error absent() const;
  Error error_of(const grpc::Status& status) const;

  const std::string socket_;
  const std::string space_;
  const std::shared_ptr<grpc::Channel> channel_;
  struct Calls;
  const std::shared_ptr<Calls> calls_;  // under way
};

}  // namespace shoal::worker
