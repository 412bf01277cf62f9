#include "containers/engine/container_stopper.h"

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container_record.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kDefaultStopTimeout{10};
constexpr std::chrono::seconds kKillTimeout{10};
constexpr std::chrono::minutes kListTimeout{5};
// containerd may be restarting. Its unit waits five seconds before it does.
constexpr std::chrono::seconds kSignalRetryTime{10};
constexpr std::chrono::milliseconds kRetryInterval{200};
// Each signal runs runc. With many more at once, the calls would time out.
constexpr size_t kMaxConcurrentSignals = 32;

class ProcessStopper {
 public:
  explicit ProcessStopper(Containerd& client) : client_(client) {}

  void stop(StoppedContainer& container) {
    const std::string& id = container.record.id();
    const containers::ContainerSpec& spec = container.record.spec();
    const Result<uint32_t> own_signal = parse_signal(spec.stop_signal());
    const std::chrono::seconds timeout =
        spec.has_stop_timeout() ? std::chrono::seconds(spec.stop_timeout()) : kDefaultStopTimeout;
    // The wait begins first, because a running daemon deletes the task as soon as it exits.
    PendingExit pending = begin_wait(id);
    send_signal(id, own_signal ? *own_signal : uint32_t{SIGTERM});
    Result<int32_t> code = wait_for_exit(id, pending, timeout);
    if (!code && code.error().code != ErrorClass::kNotFound) {
      log::info("containers", "killing a container after its stop timeout id={} name={} seconds={}",
                id, spec.name(), timeout.count());
      send_signal(id, SIGKILL);
      code = wait_for_exit(id, pending, kKillTimeout);
    }
    if (code) {
      container.exit_code = *code;
      log::info("containers", "stopped a container id={} name={} exit_code={}", id, spec.name(),
                *code);
    } else if (code.error().code != ErrorClass::kNotFound) {
      container.error = code.error();
    }
  }

 private:
  using ExitResponse = Result<containerd::WaitResponse>;
  using PendingExit = std::future<ExitResponse>;

  static std::chrono::steady_clock::time_point now() { return std::chrono::steady_clock::now(); }

  // A signal that cannot be sent shows up later, when the process does not exit.
  void send_signal(const std::string& id, uint32_t signal) {
    containerd::KillRequest request;
    request.set_container_id(id);
    request.set_signal(signal);
    request.set_all(signal == SIGKILL);
    const auto deadline = now() + kSignalRetryTime;
    std::unique_lock lock(mutex_);
    slot_free_.wait(lock, [this] { return sending_ < kMaxConcurrentSignals; });
    ++sending_;
    lock.unlock();
    while (true) {
      const auto sent = client_.call(kKillTask, request);
      if (sent || sent.error().code != ErrorClass::kUnavailable || now() >= deadline) break;
      std::this_thread::sleep_for(kRetryInterval);
    }
    // A paused container receives no signal. For any other, this call fails and changes nothing.
    containerd::TaskRequest task;
    task.set_container_id(id);
    (void)client_.call(kResumeTask, task);
    lock.lock();
    --sending_;
    slot_free_.notify_one();
  }

  PendingExit begin_wait(const std::string& id) {
    const auto promise = std::make_shared<std::promise<ExitResponse>>();
    PendingExit pending = promise->get_future();
    client_.wait(id, "", [promise](ExitResponse end) { promise->set_value(std::move(end)); });
    return pending;
  }

  // Returns kNotFound if the container has no task. After a timeout, `pending` is still open.
  Result<int32_t> wait_for_exit(const std::string& id, PendingExit& pending,
                                std::chrono::seconds timeout) {
    const auto deadline = now() + timeout;
    while (true) {
      if (!pending.valid()) pending = begin_wait(id);
      if (pending.wait_until(deadline) != std::future_status::ready) {
        return deadline_exceeded("its process did not exit");
      }
      const ExitResponse end = pending.get();
      if (end) return static_cast<int32_t>(end->exit_status());
      if (end.error().code == ErrorClass::kNotFound || now() >= deadline) return end.error();
      std::this_thread::sleep_for(kRetryInterval);
    }
  }

  Containerd& client_;
  std::mutex mutex_;  // Guards sending_.
  std::condition_variable slot_free_;
  size_t sending_ = 0;
};

}  // namespace

Result<std::vector<containers::Container>> list_container_records(Containerd& client) {
  std::vector<containers::Container> all;
  const auto add = [&](const containerd::ListContainerMessage& message) {
    Result<containers::Container> record = unpack_record(message.container());
    if (record) {
      all.push_back(std::move(*record));
    } else if (record.error().code != ErrorClass::kNotFound) {
      all.emplace_back().set_id(message.container().id());
      all.back().mutable_spec()->set_name(message.container().id());
    }
  };
  SHOAL_TRY(client.each(kListContainers, containerd::ListContainersRequest(), kListTimeout, add));
  return all;
}

Result<std::vector<StoppedContainer>> stop_container_processes(Containerd& client) {
  std::vector<containers::Container> records = SHOAL_TRY(list_container_records(client));
  std::vector<StoppedContainer> all;
  all.reserve(records.size());
  for (containers::Container& record : records) all.emplace_back().record = std::move(record);
  // A record lags behind a start, and containerd omits the task of a slow shim. So both count.
  const auto tasks = client.call(kListTasks, containerd::ListTasksRequest());
  std::set<std::string> listed;
  if (tasks) {
    for (const containerd::Process& task : tasks->tasks()) listed.insert(task.id());
  }
  ProcessStopper stopper(client);
  std::vector<std::jthread> threads;
  for (StoppedContainer& each : all) {
    const bool running = each.record.status().state() == containers::ContainerStatus::RUNNING;
    if (running || !tasks || listed.contains(each.record.id())) {
      const auto stop = [&stopper, &each] { stopper.stop(each); };
      if (!try_start_thread([&] { threads.emplace_back(stop); })) stop();
    }
  }
  threads.clear();
  return all;
}

}  // namespace shoal::worker
