#include "node/routes/storage_routes.h"

#include "base/types/format.h"
#include "containers/engine/containers.h"
#include "model/wire/registry_wire.h"
#include "model/wire/service_wire.h"
#include "node/storage/storage_jobs.h"
#include "node/storage/storage_steps.h"
#include "worker/host/hostnet/reserve.h"
#include "worker/tasks/task_image.h"

namespace shoal::node {
namespace {

// A relayed call may take 10 seconds.
constexpr std::chrono::seconds kStorageCallWait{2};
constexpr int kMaxMoveObstacles = 16;

// Returns why a task could not publish the port, or "". It binds the port for a moment.
std::string port_obstacle(const manager::ServicePort& port) {
  if (port.mode != manager::PublishMode::kHost || port.published == 0) return "";
  const PortRange range{port.published, port.published};
  const worker::PortRequest request{port.protocol, {port.address.value_or(Ip())}, range, range};
  worker::Reservations reservations;
  const auto taken = reservations.take(EndpointId("move"), "the check of a move", {&request, 1});
  return taken ? "" : taken.error().message;
}

Status find_move_obstacles(const agent::ExamineStorageRequest& request, worker::ImageSupply& supply,
                           agent::StorageFindings& findings) {
  for (const services::Port& port : request.ports()) {
    const std::string obstacle = port_obstacle(SHOAL_TRY(manager::wire::from_wire(port)));
    if (!obstacle.empty()) findings.add_obstacles(obstacle);
    if (findings.obstacles_size() == kMaxMoveObstacles) break;
  }
  for (const agent::ExamineStorageRequest::Image& image : request.images()) {
    // A fetch can take minutes, and the move is refused anyway.
    if (!findings.obstacles().empty()) break;
    worker::TaskImage wanted{image.reference()};
    if (image.has_login()) {
      wanted.logins.push_back(SHOAL_TRY(manager::wire::from_wire(image.login())));
    }
    const Result<std::string> fetched = worker::fetch_task_image(supply, wanted);
    if (!fetched) findings.add_obstacles(fetched.error().message);
  }
  return ok_status();
}

class StorageService {
 public:
  using Step = Status (StorageSteps::*)(const StorageSteps::Call&) const;

  StorageService(worker::Containers& runtime, worker::ImageSupply& supply, NodeStreams& streams,
                 const std::string& fence_path)
      : supply_(supply),
        streams_(streams),
        steps_(runtime.volumes(), runtime.table(), streams),
        jobs_(runtime.crew(), runtime.stop_token(), fence_path) {}

  Result<agent::StorageFindings> examine(const agent::ExamineStorageRequest& request) {
    StorageJob job{.key = "examine " + request.id(), .step = request.SerializeAsString()};
    job.work = [this, request](std::atomic<uint64_t>& /*bytes*/,
                               const std::stop_token& stop) -> Result<std::string> {
      agent::StorageFindings findings;
      SHOAL_TRY(find_move_obstacles(request, supply_, findings));
      for (const std::string& name : request.names()) {
        *findings.add_reports() = SHOAL_TRY(steps_.examine(name, stop));
      }
      return findings.SerializeAsString();
    };
    return response_from<agent::StorageFindings>(
        SHOAL_TRY(jobs_.run(std::move(job), kStorageCallWait)));
  }

  Result<agent::StorageProgress> run(const char* method, Step work, bool keeps_result,
                                     const agent::StorageStep& step) {
    if (step.move_id().empty()) return invalid_argument("the request names no move");
    const agent::StorageStep::Fence& fence = step.fence();
    StorageJob job{.key = "move " + step.move_id(), .keeps_result = keeps_result};
    // A node that leaves and joins again gets a new ID, and may follow an earlier generation.
    job.fence = MoveFence{format("{}/{}", fence.cluster_id(), streams_.self().view()),
                          fence.generation(), fence.index()};
    job.step = method;
    for (const agent::StorageStep::Item& item : step.items()) {
      job.names.insert(item.name());
      job.step += item.SerializeAsString();
    }
    job.work = [this, work, step](std::atomic<uint64_t>& bytes,
                                  const std::stop_token& stop) -> Result<std::string> {
      agent::StorageProgress done;
      SHOAL_TRY((steps_.*work)(StorageSteps::Call{step, done, bytes, stop}));
      return done.SerializeAsString();
    };
    const StorageJobs::State state = SHOAL_TRY(jobs_.run(std::move(job), kStorageCallWait));
    auto progress = response_from<agent::StorageProgress>(state);
    progress.set_bytes(state.bytes);
    return progress;
  }

 private:
  template <typename Response>
  static Response response_from(const StorageJobs::State& state) {
    Response response;
    const bool done = state.response && response.ParseFromString(*state.response);
    response.set_pending(!done);
    return response;
  }

  worker::ImageSupply& supply_;
  NodeStreams& streams_;
  const StorageSteps steps_;
  StorageJobs jobs_;
};

}  // namespace

void add_storage_routes(api::BlockingRoutes& routes, worker::Containers& runtime,
                        worker::ImageSupply& supply, NodeStreams& streams,
                        const std::string& fence_path) {
  const auto service = std::make_shared<StorageService>(runtime, supply, streams, fence_path);
  routes.add(rpc::kExamineStorage,
             [service](const agent::ExamineStorageRequest& request, api::Caller& /*caller*/) {
               return service->examine(request);
             });
  using Method = rpc::Method<agent::StorageStep, agent::StorageProgress>;
  const auto add = [&](const Method& method, StorageService::Step work, bool keeps_result) {
    routes.add(method, [service, name = method.name, work, keeps_result](
                           const agent::StorageStep& step, api::Caller& /*caller*/) {
      return service->run(name, work, keeps_result, step);
    });
  };
  add(rpc::kSendStorage, &StorageSteps::send, true);
  add(rpc::kReceiveStorage, &StorageSteps::receive, true);
  add(rpc::kInstallStorage, &StorageSteps::install, true);
  // The leader repeats these three until they succeed.
  add(rpc::kMarkStorage, &StorageSteps::mark, false);
  add(rpc::kUnmarkStorage, &StorageSteps::unmark, false);
  add(rpc::kDiscardStorage, &StorageSteps::discard, false);
}

}  // namespace shoal::node
