#include "containers/engine/lifecycle_driver.h"

#include <algorithm>
#include <future>
#include <optional>
#include <vector>

#include "base/runtime/log.h"
#include "containers/containerd/task_calls.h"
#include "containers/endpoints/container_leases.h"
#include "containers/engine/shared_namespaces.h"
#include "containers/host/docker_socket.h"
#include "containers/host/host_files.h"
#include "containers/host/host_shutdown.h"

namespace shoal::worker {
namespace {

// Runs the client's part of a step. A restart has no client.
Status run_client_work(LifecycleQueue& queue, const lifecycle::Step& step) {
  std::unique_lock lock(queue.mutex);
  const auto client = queue.clients.find(step.client);
  if (client == queue.clients.end() || !client->second.work) return ok_status();
  const LifecycleClient::Work work = client->second.work;
  lock.unlock();
  return work(step.pid);
}

}  // namespace

void LifecycleDriver::request(const ContainerPtr& of, lifecycle::Request::Command command,
                              LifecycleClient client) {
  LifecycleQueue& queue = of->lifecycle;
  const lifecycle::Moment at = observe();
  std::unique_lock lock(queue.mutex);
  std::erase_if(queue.clients, [&](const auto& other) {
    const bool left = other.second.is_abandoned && other.second.is_abandoned();
    if (left) queue.core.receive(lifecycle::HangUp{other.first}, at);
    return left;
  });
  const lifecycle::ClientId id = ++queue.last_client;
  queue.clients.emplace(id, std::move(client));
  queue.core.receive(lifecycle::Request{id, std::move(command)}, at);
  collect(of, at.now);
  lock.unlock();
  drive(of, id);
}

Status LifecycleDriver::call(const ContainerPtr& of, lifecycle::Request::Command command,
                             LifecycleClient::Work work) {
  const auto reply = std::make_shared<std::promise<Status>>();
  const auto done = [reply](const Result<int32_t>& code) {
    reply->set_value(code ? ok_status() : code.error());
  };
  std::future<Status> future = reply->get_future();
  request(of, std::move(command), {done, std::move(work)});
  return future.get();
}

void LifecycleDriver::post(const ContainerPtr& of, lifecycle::Input input) {
  if (feed(of, std::move(input))) drive_later(of);
}

void LifecycleDriver::reconfigure(const ContainerPtr& of) {
  std::unique_lock lock(table_.mutex());
  lifecycle::Reconfigure input{lifecycle_settings_of(*of)};
  lock.unlock();
  post(of, std::move(input));
}

void LifecycleDriver::stop() {
  std::unique_lock lock(table_.mutex());
  const std::map<std::string, ContainerPtr> all = table_.all();
  lock.unlock();
  for (const auto& [id, of] : all) drive(of);
}

lifecycle::Moment LifecycleDriver::observe() const {
  const Duration now = std::chrono::steady_clock::now().time_since_epoch();
  return {{now.count()}, {wall_now()}, HostShutdown(places_.run_dir).is_under_way()};
}

// Returns whether the container needs a thread to drive it.
bool LifecycleDriver::feed(const ContainerPtr& of, lifecycle::Input input) {
  LifecycleQueue& queue = of->lifecycle;
  const lifecycle::Moment at = observe();
  const std::lock_guard lock(queue.mutex);
  queue.core.receive(std::move(input), at);
  collect(of, at.now);
  return !queue.driven && !queue.effects.empty();
}

// With the queue's lock held, after each call of the core.
void LifecycleDriver::collect(const ContainerPtr& of, Instant now) {
  LifecycleQueue& queue = of->lifecycle;
  for (lifecycle::Effect& effect : queue.core.take_effects()) {
    queue.effects.push_back(std::move(effect));
  }
  const Instant deadline = queue.core.next_deadline();
  if (deadline >= queue.timer) return;
  queue.timer = deadline;
  crew_.after(deadline - now, [this, weak = std::weak_ptr(of), deadline] {
    if (const ContainerPtr alive = weak.lock()) on_timer(alive, deadline);
  });
}

void LifecycleDriver::on_timer(const ContainerPtr& of, Instant deadline) {
  LifecycleQueue& queue = of->lifecycle;
  const lifecycle::Moment at = observe();
  {
    const std::lock_guard lock(queue.mutex);
    if (queue.timer != deadline) return;  // An earlier timer has replaced this one.
    queue.timer = Instant::max();
    queue.core.tick(at);
    collect(of, at.now);
  }
  drive(of);
}

// Carries out effects until there are none, or until the client `until` has its reply.
void LifecycleDriver::drive(const ContainerPtr& of, lifecycle::ClientId until) {
  LifecycleQueue& queue = of->lifecycle;
  std::unique_lock turn(of->turn, std::defer_lock);
  std::unique_lock lock(queue.mutex);
  if (std::exchange(queue.driven, true)) return;
  while (!queue.effects.empty() && !stopping_.stop_requested() &&
         (until == lifecycle::kNoClient || queue.clients.contains(until))) {
    const lifecycle::Effect effect = std::move(queue.effects.front());
    queue.effects.pop_front();
    lock.unlock();
    if (!turn.owns_lock()) turn.lock();
    std::visit([&](const auto& each) { this->carry_out(of, each); }, effect);
    lock.lock();
  }
  queue.driven = false;
  std::map<lifecycle::ClientId, LifecycleClient> unanswered;
  if (stopping_.stop_requested()) {
    unanswered.swap(queue.clients);
    queue.effects.clear();
  }
  const bool has_more = !queue.effects.empty();
  lock.unlock();
  if (turn.owns_lock()) turn.unlock();
  if (has_more) drive_later(of);
  for (const auto& [id, client] : unanswered) {
    client.done(unavailable(client.waits ? "shoald is stopping; the container keeps running"
                                         : "shoald is stopping: try again when it runs"));
  }
}

// The crew refuses a job only while the daemon stops, and then drive() does not block.
void LifecycleDriver::drive_later(const ContainerPtr& of) {
  if (!crew_.post([this, of] { drive(of); })) drive(of);
}

void LifecycleDriver::review_sharers(const ContainerPtr& of) {
  for (const ContainerPtr& sharer : sharers_around(table_, of)) {
    crew_.post([this, sharer] {
      const std::optional<lifecycle::OwnersRun> owners = observe_owners(table_, sharer);
      if (!owners) return;
      if (owners->outdated_run) {
        const std::lock_guard lock(table_.mutex());
        log::info("containers", "the owner of a container's namespace has restarted id={} name={}",
                  sharer->id(), sharer->spec().name());
      }
      post(sharer, *owners);
    });
  }
}

void LifecycleDriver::carry_out(const ContainerPtr& of, const lifecycle::Step& step) {
  lifecycle::StepDone done;
  done.status = execute(of, step, done);
  done.has_leases = has_leases(of->record);
  feed(of, std::move(done));
}

void LifecycleDriver::carry_out(const ContainerPtr& of, const lifecycle::Publish& change) {
  executors_.records.publish(of, change);
  if (std::ranges::count(change.events, lifecycle::Event::kUnpause) != 0) review_sharers(of);
}

void LifecycleDriver::carry_out(const ContainerPtr& of, const lifecycle::Watch& watch) {
  if (watch.adopted) {
    renew_docker_sockets(of->spec(), of->record.status().pid(), places_.docker_socket,
                         table_.directory_of(of));
  }
  watch_exit(containerd_, crew_, of->id(), "", [this, of, run = watch.run](int32_t code) {
    if (feed(of, lifecycle::Exited{run, code})) drive(of);
  });
  review_sharers(of);
}

void LifecycleDriver::carry_out(const ContainerPtr& of, const lifecycle::Probe& probe) {
  const auto done = [this, of, probe](const std::optional<containers::HealthCheckResult>& result) {
    lifecycle::Probed probed{probe.probe};
    if (result) {
      probed.result = {
          {result->started_at()}, {result->finished_at()}, result->exit_code(), result->output()};
    }
    post(of, std::move(probed));
  };
  crew_.post([this, of, done] { executors_.probes.run(of, done); });
}

void LifecycleDriver::carry_out(const ContainerPtr& of, const lifecycle::Reply& reply) {
  std::unique_lock lock(of->lifecycle.mutex);
  const auto client = of->lifecycle.clients.extract(reply.client);
  lock.unlock();
  if (client.empty()) return;  // It has hung up.
  client.mapped().done(reply.status ? Result<int32_t>(reply.exit_code) : reply.status.error());
}

// Returns the step's status, and adds its other results to `done`.
Status LifecycleDriver::execute(const ContainerPtr& of, const lifecycle::Step& step,
                                lifecycle::StepDone& done) {
  using enum lifecycle::Step::Kind;
  const auto& [records, storage, tasks, endpoints, probes] = executors_;
  switch (step.kind) {
    case kCreate:
    case kChangeNetworks:
      return run_client_work(of->lifecycle, step);
    case kPrepare:
      of->start_time.emplace();
      return tasks.prepare(of);
    case kCreateTask:
      done.task.pid = SHOAL_TRY(tasks.create(of));
      break;
    case kAttach:
      return endpoints.attach_all(of, step.pid, step.client == lifecycle::kNoClient);
    case kStartTask:
      SHOAL_TRY(run_client_work(of->lifecycle, step));
      SHOAL_TRY(tasks.start(of, step.pid));
      log::info("containers", "started a container id={} name={} {}", of->id(), of->spec().name(),
                of->start_time ? of->start_time->text() : "");
      break;
    case kSignal:
      return signal_process(containerd_, of->id(), "", step.signal, step.all);
    case kPause:
    case kResume:
      return tasks.freeze(of, step.kind == kPause);
    case kInspectTask:
      done.task = SHOAL_TRY(tasks.inspect(of));
      break;
    case kCheckOom:
      done.oom_killed = SHOAL_TRY(has_oom_kills(containerd_, of->id()));
      break;
    case kDeleteTask:
      return tasks.remove(of);
    case kDetach:
      endpoints.detach_all(of);
      break;
    case kRelease:
    case kAbortStart:
      tasks.release(of, step.kind == kAbortStart);
      break;
    case kFindEndpoints:
      return endpoints.recover(of);
    case kReviewNetworks:
      return endpoints.review(of);
    case kReleaseLeases:
      return endpoints.release_leases(of);
    case kSave:
      return records.save(of);
    case kRemoveSnapshot:
      return storage.remove_snapshot(of, step.volumes);
    case kDeleteRecord:
      return storage.delete_record(of);
    case kForget:
      storage.forget(of);
      break;
  }
  return ok_status();
}

}  // namespace shoal::worker
