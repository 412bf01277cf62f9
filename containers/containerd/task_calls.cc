#include "containers/containerd/task_calls.h"

#include <utility>

#include "containers/lifecycle/adoption.h"

namespace shoal::worker {
namespace {

uint64_t oom_kills_in(const google::protobuf::Any& metrics) {
  if (metrics.type_url().ends_with("cgroups.v1.Metrics")) {
    containerd::CgroupV1Metrics v1;
    return v1.ParseFromString(metrics.value()) ? v1.memory_oom_control().oom_kill() : 0;
  }
  containerd::CgroupV2Metrics v2;
  const bool parsed =
      metrics.type_url().ends_with("cgroups.v2.Metrics") && v2.ParseFromString(metrics.value());
  return parsed ? v2.memory_events().oom_kill() : 0;
}

}  // namespace

void retry_later(Crew& crew, Duration waited, std::function<void(Duration)> job) {
  const Duration delay = kCallBackoff.after(waited);
  crew.after(delay, [job = std::move(job), delay] { job(delay); });
}

void watch_exit(Containerd& client, Crew& crew, const std::string& id, const std::string& exec,
                const std::function<void(int32_t)>& exited, Duration waited) {
  client.wait(id, exec, [=, &client, &crew](const Result<containerd::WaitResponse>& ended) {
    // Other errors say nothing about the process. It is not found once its container has ended.
    if (!ended && ended.error().code != ErrorClass::kNotFound) {
      return retry_later(crew, waited, [=, &client, &crew](Duration delay) {
        watch_exit(client, crew, id, exec, exited, delay);
      });
    }
    const int32_t code =
        ended ? static_cast<int32_t>(ended->exit_status()) : lifecycle::kLostExitCode;
    crew.post([exited, code] { exited(code); });
  });
}

Status signal_process(Containerd& client, const std::string& id, const std::string& exec,
                      uint32_t signal, bool all) {
  containerd::KillRequest request;
  request.set_container_id(id);
  request.set_exec_id(exec);
  request.set_signal(signal);
  request.set_all(all);
  SHOAL_TRY(client.call(kKillTask, request));
  return ok_status();
}

Status resize_terminal(Containerd& client, const std::string& id, const std::string& exec,
                       uint32_t height, uint32_t width) {
  containerd::ResizePtyRequest resize;
  resize.set_container_id(id);
  resize.set_exec_id(exec);
  resize.set_width(width);
  resize.set_height(height);
  SHOAL_TRY(client.call(kResizePty, resize));
  return ok_status();
}

Status close_shim_input(Containerd& client, const std::string& id, const std::string& exec) {
  containerd::CloseIoRequest close;
  close.set_container_id(id);
  close.set_exec_id(exec);
  close.set_stdin(true);
  SHOAL_TRY(client.call(kCloseIo, close));
  return ok_status();
}

Result<std::vector<containerd::Mount>> snapshot_mounts(Containerd& client, const std::string& id) {
  containerd::MountsRequest request;
  request.set_snapshotter(kSnapshotter);
  request.set_key(id);
  const auto snapshot = SHOAL_TRY(client.call(kSnapshotMounts, request));
  return std::vector<containerd::Mount>(snapshot.mounts().begin(), snapshot.mounts().end());
}

Result<uint32_t> find_live_pid(Containerd& client, const std::string& id) {
  containerd::GetTaskRequest request;
  request.set_container_id(id);
  const auto found = client.call(kGetTask, request);
  if (!found && found.error().code != ErrorClass::kNotFound) return found.error();
  if (!found || found->process().status() == containerd::STOPPED) return 0U;
  if (found->process().pid() == 0) return unavailable("the container's shim does not answer");
  return found->process().pid();
}

Result<bool> has_oom_kills(Containerd& client, const std::string& id) {
  containerd::TaskMetricsRequest request;
  request.add_filters("id==\"" + id + "\"");
  const auto response = SHOAL_TRY(client.call(kTaskMetrics, request));
  return !response.metrics().empty() && oom_kills_in(response.metrics(0).data()) > 0;
}

}  // namespace shoal::worker
