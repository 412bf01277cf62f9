#include "node/container_service.h"

#include "base/rpc/status.h"
#include "worker/runtime/container_spec.h"

namespace shoal::node {
namespace {

constexpr std::chrono::milliseconds kLookAtLog{50};

// By these labels tasks' containers are found.
Status check_labels(const containers::ContainerSpec& spec) {
  for (const auto& [key, value] : spec.labels()) {
    if (!key.starts_with(worker::kTaskLabels)) continue;
    return invalid_argument("label " + key + " is one of services' tasks: take another name");
  }
  return ok_status();
}

Error stopping() { return unavailable("shoald is stopping: try again when it runs"); }

// Does `work`, which blocks, on a thread of the containers'.
template <typename Response, typename Work>
grpc::ServerUnaryReactor* answer(worker::Containers& containers,
                                 grpc::CallbackServerContext* context, Response* response,
                                 Work work) {
  auto* reactor = context->DefaultReactor();
  const bool taken = containers.crew().post([reactor, response, work = std::move(work)] {
    Result<Response> result = work();
    if (!result) return reactor->Finish(to_grpc(result.error()));
    *response = std::move(*result);
    reactor->Finish(grpc::Status::OK);
  });
  if (!taken) reactor->Finish(to_grpc(stopping()));
  return reactor;
}

// A log on its way to a reader, who decides the pace. It lives until gRPC is done with it.
class LogStream final : public grpc::ServerWriteReactor<containers::LogsResponse> {
 public:
  LogStream(worker::Containers& containers, containers::LogsRequest request)
      : containers_(containers), request_(std::move(request)) {
    next({});
  }
  void OnWriteDone(bool ok) override {
    if (!ok) return Finish(grpc::Status::CANCELLED);
    next({});
  }
  void OnCancel() override { cancelled_ = true; }
  void OnDone() override { delete this; }

 private:
  void next(Duration delay) {
    const auto step = [this] { write(); };
    const bool taken = delay == Duration::zero() ? containers_.crew().post(step)
                                                 : containers_.crew().after(delay, step);
    if (!taken) Finish(to_grpc(stopping()));
  }

  void write() {
    if (cancelled_) return Finish(grpc::Status::CANCELLED);
    if (!view_) {
      auto view = containers_.logs(request_);
      if (!view) return Finish(to_grpc(view.error()));
      view_ = std::move(*view);
    }
    response_.Clear();
    bool more = true;
    while (more && response_.lines().empty()) {
      // What it says last is there before it is known to have ended.
      const bool runs = request_.follow() && view_->is_running();
      auto lines = view_->reader().read();
      more = !lines.empty();
      for (auto& line : lines) add(line);
      if (!more && runs) return next(kLookAtLog);
    }
    if (response_.lines().empty()) return Finish(grpc::Status::OK);
    StartWrite(&response_);
  }

  void add(worker::LogReader::Line& line) {
    const int64_t time = line.time.nanoseconds;
    if (time < request_.since() || (request_.until() > 0 && time > request_.until())) return;
    auto& out = *response_.add_lines();
    out.set_time(time);
    out.set_from_stderr(line.from_stderr);
    out.set_text(std::move(line.text));
  }

  worker::Containers& containers_;
  const containers::LogsRequest request_;
  std::unique_ptr<worker::Containers::LogView> view_;
  containers::LogsResponse response_;
  std::atomic<bool> cancelled_{false};
};

}  // namespace

grpc::ServerUnaryReactor* ContainerService::Create(grpc::CallbackServerContext* context,
                                                   const containers::CreateRequest* request,
                                                   containers::CreateResponse* response) {
  return answer(containers_, context, response,
                [this, request]() -> Result<containers::CreateResponse> {
                  SHOAL_TRY(check_labels(request->spec()));
                  return containers_.create(*request);
                });
}

grpc::ServerUnaryReactor* ContainerService::Start(grpc::CallbackServerContext* context,
                                                  const containers::StartRequest* request,
                                                  containers::StartResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.start(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Stop(grpc::CallbackServerContext* context,
                                                 const containers::StopRequest* request,
                                                 containers::StopResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.stop(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Kill(grpc::CallbackServerContext* context,
                                                 const containers::KillRequest* request,
                                                 containers::KillResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.kill(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Remove(grpc::CallbackServerContext* context,
                                                   const containers::RemoveRequest* request,
                                                   containers::RemoveResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.remove(*request); });
}

grpc::ServerUnaryReactor* ContainerService::List(grpc::CallbackServerContext* context,
                                                 const containers::ListRequest* request,
                                                 containers::ListResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.list(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Inspect(grpc::CallbackServerContext* context,
                                                    const containers::InspectRequest* request,
                                                    containers::InspectResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.inspect(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Exec(grpc::CallbackServerContext* context,
                                                 const containers::ExecRequest* request,
                                                 containers::ExecResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.exec(*request); });
}

grpc::ServerUnaryReactor* ContainerService::StartExec(grpc::CallbackServerContext* context,
                                                      const containers::StartExecRequest* request,
                                                      containers::StartExecResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.start_exec(*request); });
}

grpc::ServerUnaryReactor* ContainerService::CloseInput(grpc::CallbackServerContext* context,
                                                       const containers::CloseInputRequest* request,
                                                       containers::CloseInputResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.close_input(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Resize(grpc::CallbackServerContext* context,
                                                   const containers::ResizeRequest* request,
                                                   containers::ResizeResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.resize(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Attach(grpc::CallbackServerContext* context,
                                                   const containers::AttachRequest* request,
                                                   containers::AttachResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.attach(*request); });
}

grpc::ServerUnaryReactor* ContainerService::CreateVolume(
    grpc::CallbackServerContext* context, const containers::CreateVolumeRequest* request,
    containers::CreateVolumeResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.create_volume(*request); });
}

grpc::ServerUnaryReactor* ContainerService::ListVolumes(
    grpc::CallbackServerContext* context, const containers::ListVolumesRequest* request,
    containers::ListVolumesResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.list_volumes(*request); });
}

grpc::ServerUnaryReactor* ContainerService::RemoveVolume(
    grpc::CallbackServerContext* context, const containers::RemoveVolumeRequest* request,
    containers::RemoveVolumeResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.remove_volume(*request); });
}

grpc::ServerUnaryReactor* ContainerService::RemoveImage(
    grpc::CallbackServerContext* context, const containers::RemoveImageRequest* request,
    containers::RemoveImageResponse* response) {
  return answer(containers_, context, response,
                [this, request] { return containers_.remove_image(*request); });
}

grpc::ServerUnaryReactor* ContainerService::Wait(grpc::CallbackServerContext* context,
                                                 const containers::WaitRequest* request,
                                                 containers::WaitResponse* response) {
  auto* reactor = context->DefaultReactor();
  const bool taken = containers_.crew().post([this, reactor, request, response] {
    containers_.wait(*request, [reactor, response](Result<containers::WaitResponse> ended) {
      if (!ended) return reactor->Finish(to_grpc(ended.error()));
      *response = *ended;
      reactor->Finish(grpc::Status::OK);
    });
  });
  if (!taken) reactor->Finish(to_grpc(stopping()));
  return reactor;
}

grpc::ServerWriteReactor<containers::LogsResponse>* ContainerService::Logs(
    grpc::CallbackServerContext*, const containers::LogsRequest* request) {
  return new LogStream(containers_, *request);
}

grpc::ServerUnaryReactor* ContainerService::ListImages(grpc::CallbackServerContext* context,
                                                       const containers::ListImagesRequest*,
                                                       containers::ListImagesResponse* response) {
  return answer(containers_, context, response, [this]() -> Result<containers::ListImagesResponse> {
    containers::ListImagesResponse out;
    for (auto& image : SHOAL_TRY(containers_.images().list())) *out.add_images() = std::move(image);
    return out;
  });
}

grpc::ServerUnaryReactor* ContainerService::LoadImages(grpc::CallbackServerContext* context,
                                                       const containers::LoadImagesRequest* request,
                                                       containers::LoadImagesResponse* response) {
  return answer(containers_, context, response,
                [this, request]() -> Result<containers::LoadImagesResponse> {
                  containers::LoadImagesResponse out;
                  for (auto& image : SHOAL_TRY(containers_.images().load(request->path()))) {
                    *out.add_images() = std::move(image);
                  }
                  return out;
                });
}

grpc::ServerUnaryReactor* ContainerService::ImportImage(
    grpc::CallbackServerContext* context, const containers::ImportImageRequest* request,
    containers::ImportImageResponse* response) {
  return answer(containers_, context, response,
                [this, request]() -> Result<containers::ImportImageResponse> {
                  containers::ImportImageResponse out;
                  *out.mutable_image() = SHOAL_TRY(containers_.images().import(*request));
                  return out;
                });
}

grpc::ServerUnaryReactor* ContainerService::PullImage(grpc::CallbackServerContext* context,
                                                      const containers::PullImageRequest* request,
                                                      containers::PullImageResponse* response) {
  return answer(containers_, context, response,
                [this, request]() -> Result<containers::PullImageResponse> {
                  containers::PullImageResponse out;
                  *out.mutable_image() = SHOAL_TRY(containers_.images().pull(*request));
                  return out;
                });
}

}  // namespace shoal::node
