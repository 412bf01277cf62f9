#include "tests/bench/tasks/simulated_worker.h"

#include <chrono>

#include "model/command.h"
#include "model/services.h"

namespace shoal::bench {
namespace {

constexpr auto kRunning = static_cast<uint32_t>(manager::TaskState::kRunning);
constexpr auto kShutdown = static_cast<uint32_t>(manager::TaskState::kShutdown);

int64_t wall_nanoseconds() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

}  // namespace

SimulatedWorker::SimulatedWorker(const std::shared_ptr<grpc::Channel>& channel,
                                 const std::string& hostname, std::atomic<size_t>& told)
    : told_(told), stub_(dispatch::Dispatcher::NewStub(channel)) {
  stub_->async()->Session(&context_, this);
  dispatch::WorkerMessage hello;
  hello.mutable_register_()->mutable_description()->set_hostname(hostname);
  hello.mutable_register_()->mutable_description()->set_state_version(manager::state_version());
  say(std::move(hello));
  StartRead(&heard_);
  StartCall();
}

SimulatedWorker::~SimulatedWorker() {
  context_.TryCancel();
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [this] { return over_; });
}

void SimulatedWorker::heartbeat() {
  dispatch::WorkerMessage message;
  message.mutable_heartbeat()->set_quiet(true);
  say(std::move(message));
}

void SimulatedWorker::say(dispatch::WorkerMessage message) {
  const std::lock_guard lock(mutex_);
  if (over_) return;
  to_say_.push_back(std::move(message));
  if (to_say_.size() == 1) StartWrite(&to_say_.front());
}

void SimulatedWorker::OnWriteDone(bool ok) {
  const std::lock_guard lock(mutex_);
  to_say_.pop_front();
  if (ok && !to_say_.empty()) StartWrite(&to_say_.front());
}

void SimulatedWorker::OnReadDone(bool ok) {
  if (!ok) return;
  if (heard_.has_assignments()) follow(heard_.assignments());
  StartRead(&heard_);
}

void SimulatedWorker::OnDone(const grpc::Status& /*status*/) {
  const std::lock_guard lock(mutex_);
  over_ = true;
  ended_.notify_all();
}

void SimulatedWorker::follow(const dispatch::Assignments& assignments) {
  dispatch::WorkerMessage answer;
  for (const dispatch::AssignedTask& assigned : assignments.tasks()) {
    const uint32_t now = assigned.task().status().state();
    const uint32_t next = assigned.stop() ? kShutdown : kRunning;
    if (now >= next) continue;
    if (next == kRunning) ++told_;
    auto& report = *answer.mutable_tasks()->add_reports();
    report.set_task_id(assigned.task().id());
    report.mutable_status()->set_state(next);
    report.mutable_status()->set_at(wall_nanoseconds());
    if (next == kRunning) report.mutable_status()->set_running_at(report.status().at());
  }
  if (answer.has_tasks()) say(std::move(answer));
  if (assignments.services_round() == 0) return;
  dispatch::WorkerMessage in_place;
  in_place.mutable_services()->set_round(assignments.services_round());
  say(std::move(in_place));
}

}  // namespace shoal::bench
