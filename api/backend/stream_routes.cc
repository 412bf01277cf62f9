// The routes of streams.proto. They run on the runtime's thread pool because they block.
#include <mutex>
#include <optional>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "containers/engine/containers.h"
#include "model/spec/limits.h"
#include "proto/streams.pb.h"

namespace shoal::api {
namespace {

// Sends the two messages of WaitFor in order, although the condition may hold before the first one
// has been written.
class WaitForSender : public std::enable_shared_from_this<WaitForSender> {
 public:
  explicit WaitForSender(StreamPtr stream) : stream_(std::move(stream)) {}

  void start(worker::Containers& runtime, const streams::WaitForRequest& request) {
    const auto self = shared_from_this();
    const Status registered = runtime.wait_for(
        request, [self](const Result<int32_t>& code) { self->advance(code); },
        [self] { return self->stream_->is_gone(); });
    if (!registered) return stream_->finish(registered);
    stream_->write(streams::WaitForResponse(), [self] { self->advance(std::nullopt); });
  }

 private:
  // The second of the two calls sends the result.
  void advance(const std::optional<Result<int32_t>>& result) {
    std::unique_lock lock(mutex_);
    if (result) result_ = *result;
    if (++calls_ < 2) return;
    lock.unlock();
    if (!result_) return stream_->finish(result_.error());
    streams::WaitForResponse response;
    response.set_done(true);
    response.set_exit_code(*result_);
    stream_->write(response, [stream = stream_] { stream->finish(ok_status()); });
  }

  const StreamPtr stream_;
  std::mutex mutex_;  // guards the members below
  Result<int32_t> result_ = 0;
  int calls_ = 0;
};

Result<streams::CreateExecResponse> record_exec(worker::Containers& runtime,
                                                const streams::CreateExecRequest& request) {
  SHOAL_TRY(check_exec_limits(request.exec().process()));
  return runtime.execs().create(request);
}

}  // namespace

void add_stream_routes(Routes& routes, worker::Containers& runtime) {
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kOpenAttach, runtime.streams(), &worker::ContainerStreams::open_attach);
  calls.add(rpc::kCloseAttach, runtime.streams(), &worker::ContainerStreams::close_attach);
  calls.add(rpc::kCreateExec, record_exec);
  calls.add(rpc::kPrepareExec, runtime.execs(), &worker::Execs::prepare);
  calls.add(rpc::kInspectExec, runtime.execs(), &worker::Execs::inspect);
  calls.add(rpc::kResizeExec, runtime.execs(), &worker::Execs::resize);
  routes.add_stream(rpc::kWaitFor, [&runtime](const auto& request, const StreamPtr& stream) {
    const auto job = [&runtime, &request, stream] {
      std::make_shared<WaitForSender>(stream)->start(runtime, request);
    };
    if (!runtime.crew().post(job)) stream->finish(stopping_error());
  });
}

}  // namespace shoal::api
