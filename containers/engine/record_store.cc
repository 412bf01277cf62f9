#include "containers/engine/record_store.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "base/runtime/log.h"
#include "containers/endpoints/container_leases.h"
#include "containers/endpoints/container_project.h"
#include "containers/engine/lifecycle_events.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/container_record.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxHealthLog = 5;  // Docker's limit
// In the order of lifecycle::Phase and lifecycle::Health.
constexpr std::array kStoredPhases = {
    containers::ContainerStatus::CREATED, containers::ContainerStatus::RUNNING,
    containers::ContainerStatus::RESTARTING, containers::ContainerStatus::EXITED};
constexpr std::array kStoredHealths = {"", "starting", "healthy", "unhealthy"};

// An unknown value becomes the first enumerator.
template <typename Enum, typename Table, typename Value>
Enum enumerator_of(const Table& table, const Value& value) {
  const auto found = std::find(table.begin(), table.end(), value);
  return static_cast<Enum>(found == table.end() ? 0 : found - table.begin());
}

void emit_lifecycle_event(const containers::Container& record, lifecycle::Event event,
                          uint32_t signal) {
  using enum lifecycle::Event;
  switch (event) {
    case kStart:
      return emit_start_events(record);
    case kRestart:
      return emit_event(record, "restart");
    case kKill:
      return emit_event(record, "kill", {{"signal", std::to_string(signal)}});
    case kDie:
      return emit_exit_events(record);
    case kStop:
      return emit_event(record, "stop");
    case kOom:
      return emit_event(record, "oom");
    case kPause:
      return emit_event(record, "pause");
    case kUnpause:
      return emit_event(record, "unpause");
    case kHealthStatus:
      return emit_event(record, "health_status: " + record.status().health());
  }
}

}  // namespace

lifecycle::Settings lifecycle_settings_of(const Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  lifecycle::Settings settings{.id = container.id(),
                               .name = spec.name(),
                               .restart = policy_of(spec.restart()),
                               .auto_remove = spec.auto_remove(),
                               .is_task = container.is_task(),
                               .has_memory_limit = spec.resources().memory() > 0};
  if (const Result<uint32_t> signal = parse_signal(spec.stop_signal()))
    settings.stop_signal = *signal;
  if (spec.has_stop_timeout()) settings.stop_timeout = std::chrono::seconds(spec.stop_timeout());
  if (const containers::Health& health = spec.health(); !health.test().empty()) {
    settings.health = {Duration(health.interval()), Duration(health.start_period()),
                       Duration(health.start_interval()), health.retries()};
  }
  return settings;
}

lifecycle::State lifecycle_state_of(const containers::ContainerStatus& status) {
  std::optional<lifecycle::PendingRestart> pending;
  if (status.has_pending_restart()) {
    pending = lifecycle::PendingRestart{status.pending_restart().signal(),
                                        Duration(status.pending_restart().timeout())};
  }
  return {.phase = enumerator_of<lifecycle::Phase>(kStoredPhases, status.state()),
          .paused = status.paused(),
          .pid = status.pid(),
          .exit_code = status.exit_code(),
          .started_at = {status.started_at()},
          .finished_at = {status.finished_at()},
          .restarts = status.restarts(),
          .error = status.error(),
          .stopped = status.stopped(),
          .oom_killed = status.oom_killed(),
          .health = enumerator_of<lifecycle::Health>(kStoredHealths, status.health()),
          .failing_streak = status.failing_streak(),
          .pending_restart = pending};
}

void write_lifecycle_state(const lifecycle::State& state, containers::ContainerStatus& status) {
  status.set_state(kStoredPhases.at(static_cast<size_t>(state.phase)));
  status.set_paused(state.paused);
  status.set_pid(state.pid);
  status.set_exit_code(state.exit_code);
  status.set_started_at(state.started_at.nanoseconds);
  status.set_finished_at(state.finished_at.nanoseconds);
  status.set_restarts(state.restarts);
  status.set_error(state.error);
  status.set_stopped(state.stopped);
  status.set_oom_killed(state.oom_killed);
  status.set_health(kStoredHealths.at(static_cast<size_t>(state.health)));
  status.set_failing_streak(state.failing_streak);
  status.clear_pending_restart();
  if (!state.pending_restart) return;
  status.mutable_pending_restart()->set_signal(state.pending_restart->signal);
  status.mutable_pending_restart()->set_timeout(state.pending_restart->timeout.count());
}

void RecordStore::publish(const ContainerPtr& of, const lifecycle::Publish& change) {
  {
    const std::lock_guard lock(table_.mutex());
    write_lifecycle_state(change.state, *of->record.mutable_status());
    of->run = change.state.run;
    of->settled = change.state.settled;
    if (change.probe) {
      containers::HealthCheckResult& entry = of->health_log.emplace_back();
      entry.set_started_at(change.probe->started_at.nanoseconds);
      entry.set_finished_at(change.probe->finished_at.nanoseconds);
      entry.set_exit_code(change.probe->exit_code);
      entry.set_output(change.probe->output);
      if (of->health_log.size() > kMaxHealthLog) of->health_log.pop_front();
    }
    for (const lifecycle::Event event : change.events) {
      emit_lifecycle_event(of->record, event, change.signal);
    }
    table_.notify();
  }
  if (std::ranges::count(change.events, lifecycle::Event::kOom) != 0) {
    log::warn("containers", "a container ran out of memory id={} name={}", of->id(),
              of->spec().name());
  }
  if (change.notify) table_.tell(of);
}

Status RecordStore::save(const ContainerPtr& of) {
  containers::Container record;
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone) return ok_status();
    record = of->record;
    report_claims(*of);
  }
  const Status saved = store_record(containerd_, std::move(record));
  if (saved) return ok_status();
  if (!stopping_.stop_requested()) {
    log::warn("containers", "cannot save a container's state id={} name={} error={}", of->id(),
              of->spec().name(), saved.error().message);
  }
  return saved.error().wrap(
      "the change was applied but not saved, so it may be lost when shoald restarts");
}

void RecordStore::report_stored(const std::vector<containerd::Container>& records) {
  FixedAddresses found;
  std::vector<StoredLease> held;
  for (const containerd::Container& stored : records) {
    auto record = unpack_record(stored);
    if (!record) continue;
    found.put(*record);
    adopt_leases(*record);
    std::ranges::move(held_leases(*record), std::back_inserter(held));
  }
  networks_.async().with_leases([held = std::move(held)](ContainerLeases* keeper) {
    if (keeper != nullptr) keeper->restore(held);
  });
  const std::lock_guard lock(table_.mutex());
  fixed_ = std::move(found);
  if (networks_.async().report_fixed) networks_.async().report_fixed(fixed_.all());
}

void RecordStore::report_claims(const Container& container) {
  container.gone ? lost_.remove(container.id()) : lost_.put(container.record);
  const bool changed = container.gone ? fixed_.erase(container.id()) : fixed_.put(container.record);
  if (changed && networks_.async().report_fixed) networks_.async().report_fixed(fixed_.all());
  if (container.project.empty() || !networks_.async().report_project) return;
  networks_.async().report_project(container.gone
                                       ? ProjectMember{container.id(), container.project, {}, {}}
                                       : project_member(container.record, container.project));
}

}  // namespace shoal::worker
