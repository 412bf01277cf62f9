// The routes of containers, images and volumes. They run on the runtime's thread pool because they
// block.
#include <atomic>
#include <utility>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "containers/engine/containers.h"
#include "containers/host/host_files.h"
#include "containers/spec/container_spec.h"
#include "model/spec/limits.h"

namespace shoal::api {
namespace {

using worker::Containers;

constexpr std::chrono::milliseconds kLookAtLog{50};

// By these labels tasks' containers are found.
Status check_labels(const containers::ContainerSpec& spec) {
  for (const auto& [key, value] : spec.labels()) {
    if (!key.starts_with(worker::kTaskLabels)) continue;
    return invalid_argument("label " + key + " is reserved for service tasks: use another key");
  }
  return ok_status();
}

Result<containers::ExecResponse> create_exec(Containers& runtime,
                                             const containers::ExecRequest& request) {
  SHOAL_TRY(check_exec_limits(request));
  return runtime.execs().exec(request);
}

Result<containers::CreateVolumeResponse> create_volume(
    Containers& runtime, const containers::CreateVolumeRequest& request) {
  SHOAL_TRY(check_volume_limits(request));
  return runtime.volumes().create(request);
}

Result<containers::CreateResponse> create_container(Containers& runtime,
                                                    const containers::CreateRequest& request) {
  SHOAL_TRY(check_container_limits(request.spec()));
  SHOAL_TRY(check_labels(request.spec()));
  return runtime.create(request);
}

Result<containers::ListImagesResponse> list_images(Containers& runtime,
                                                   const containers::ListImagesRequest&) {
  containers::ListImagesResponse out;
  for (auto& image : SHOAL_TRY(runtime.images().list())) *out.add_images() = std::move(image);
  return out;
}

Result<containers::LoadImagesResponse> load_images(Containers& runtime,
                                                   const containers::LoadImagesRequest& request) {
  containers::LoadImagesResponse out;
  for (auto& image : SHOAL_TRY(runtime.images().load(request))) {
    *out.add_images() = std::move(image);
  }
  return out;
}

Result<containers::ImportImageResponse> import_image(
    Containers& runtime, const containers::ImportImageRequest& request) {
  containers::ImportImageResponse out;
  *out.mutable_image() = SHOAL_TRY(runtime.images().import(request));
  return out;
}

Result<containers::PullImageResponse> pull_image(Containers& runtime,
                                                 const containers::PullImageRequest& request) {
  containers::PullImageResponse out;
  *out.mutable_image() = SHOAL_TRY(runtime.images().pull(request));
  return out;
}

// Sends a container's log at the reader's pace. The pending job or write keeps it alive.
class LogSender : public std::enable_shared_from_this<LogSender> {
 public:
  // `request` belongs to `stream`.
  LogSender(Containers& runtime, const containers::LogsRequest& request, StreamPtr stream)
      : runtime_(runtime), request_(request), stream_(std::move(stream)) {}

  void next() {
    if (runtime_.crew().post([self = shared_from_this()] { self->write(); })) return;
    stream_->finish(stopping_error());
  }

 private:
  void write() {
    if (stream_->is_gone()) return;
    if (!view_) {
      auto view = runtime_.logs().open(request_);
      if (!view) return stream_->finish(view.error());
      view_ = std::move(*view);
      if (request_.announce()) {
        return stream_->write(containers::LogsResponse(),
                              [self = shared_from_this()] { self->next(); });
      }
    }
    containers::LogsResponse response;
    bool more = true;
    while (more && response.lines().empty()) {
      // What it says last is there before it is known to have ended.
      const bool runs = request_.follow() && view_->is_running() && !is_past_until();
      auto lines = view_->reader().read();
      more = !lines.empty();
      for (auto& line : lines) add(line, response);
      if (!more && runs) return pause();
    }
    if (response.lines().empty()) return stream_->finish(ok_status());
    response.set_tag(view_->tag());
    response.set_details(view_->details());
    stream_->write(response, [self = shared_from_this()] { self->next(); });
  }

  // The log is polled. The container's exit ends the pause early, because `run` waits for the end
  // of the log.
  void pause() {
    const bool is_first = !std::exchange(watches_exit_, true);
    const auto self = shared_from_this();
    paused_ = true;
    if (!runtime_.crew().after(kLookAtLog, [self] { self->resume(); })) resume();
    if (!is_first) return;
    containers::WaitRequest wait;
    wait.set_container(request_.container());
    const std::weak_ptr<LogSender> weak = self;
    runtime_.wait(
        wait,
        [weak](const Result<containers::WaitResponse>&) {
          if (const auto alive = weak.lock()) alive->resume();
        },
        [weak] { return weak.expired(); });
  }

  void resume() {
    if (paused_.exchange(false)) next();
  }

  bool is_past_until() const {
    return request_.until() > 0 && worker::wall_now() > request_.until();
  }

  void add(worker::LogReader::Line& line, containers::LogsResponse& response) const {
    const int64_t time = line.time.nanoseconds;
    if (time < request_.since() || (request_.until() > 0 && time > request_.until())) return;
    auto& out = *response.add_lines();
    out.set_time(time);
    out.set_from_stderr(line.from_stderr);
    out.set_text(std::move(line.text));
  }

  Containers& runtime_;
  const containers::LogsRequest& request_;
  const StreamPtr stream_;
  std::unique_ptr<worker::LogView> view_;
  bool watches_exit_ = false;
  std::atomic<bool> paused_ = false;
};

}  // namespace

void add_container_routes(Routes& routes, Containers& runtime) {
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kCreateContainer, create_container);
  calls.add(rpc::kStartContainer,
            [](Containers& all, const auto& request) { return all.start(request); });
  calls.add(rpc::kStopContainer,
            [](Containers& all, const auto& request) { return all.stop(request); });
  calls.add(rpc::kKillContainer, &Containers::kill);
  calls.add(rpc::kRemoveContainer, &Containers::remove);
  calls.add(rpc::kListContainers, runtime.reports(), &worker::ContainerReports::list);
  calls.add(rpc::kInspectContainer, runtime.reports(), &worker::ContainerReports::inspect);
  calls.add(rpc::kAttachContainer, runtime.streams(), &worker::ContainerStreams::attach);
  calls.add(rpc::kExec, create_exec);
  calls.add(rpc::kStartExec, runtime.execs(), &worker::Execs::start);
  calls.add(rpc::kCloseInput, runtime.streams(), &worker::ContainerStreams::close_input);
  calls.add(rpc::kResize, runtime.streams(), &worker::ContainerStreams::resize);
  calls.add(rpc::kListImages, list_images);
  calls.add(rpc::kLoadImages, load_images);
  calls.add(rpc::kImportImage, import_image);
  calls.add(rpc::kPullImage, pull_image);
  calls.add(rpc::kCreateVolume, create_volume);

  routes.add(rpc::kWaitContainer, [&runtime](const auto& request, const auto& reply) {
    const auto job = [&runtime, &request, reply] { runtime.wait(request, reply); };
    if (!runtime.crew().post(job)) reply(stopping_error());
  });
  routes.add_stream(rpc::kLogs, [&runtime](const auto& request, const StreamPtr& stream) {
    std::make_shared<LogSender>(runtime, request, stream)->next();
  });

  // The runtime records an attach that names a container. It passes every request on to
  // Attachments (attachments.h).
  routes.add(rpc::kAttach, [&runtime](const auto& request, const auto& reply) {
    runtime.connect(request, reply.deadline(), reply);
  });
}

}  // namespace shoal::api
