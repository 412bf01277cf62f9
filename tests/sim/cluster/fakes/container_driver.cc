#include "tests/sim/cluster/fakes/container_driver.h"

#include <utility>
#include <variant>

#include "worker/runtime/container.h"
#include "worker/runtime/containerd/record_store.h"
#include "worker/runtime/lifecycle/check_fault.h"
#include "worker/runtime/lifecycle/rules.h"
#include "worker/tasks/task_container.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

constexpr Duration kRuncLatency = 60ms;
constexpr Duration kCallTime = worker::Containerd::kCallTime;
constexpr Duration kTaskTime = worker::Containerd::kTaskTime;
constexpr Duration kAttachTime = 20s;
constexpr Duration kWatchRetry = 2s;

lifecycle::Settings settings_of(const containers::Container& record) {
  worker::Container container;
  container.record = record;
  return worker::lifecycle_settings_of(container);
}

}  // namespace

ContainerDriver::ContainerDriver(const Host& host, containers::Container record)
    : host_(host),
      world_(host.process.world()),
      record_(std::move(record)),
      core_(settings_of(record_)),
      timer_(host.process.make_timer()),
      watch_timer_(host.process.make_timer()) {}

void ContainerDriver::request(lifecycle::Request::Command command, Done done,
                              std::function<Status()> may_run) {
  clients_[++last_client_] = {std::move(done), std::move(may_run)};
  feed(lifecycle::Request{last_client_, std::move(command)});
}

void ContainerDriver::feed(lifecycle::Input input) {
  core_.receive(std::move(input), {world_.now(), world_.wall()});
  collect();
}

// A step is always the last of the effects, so it may feed the core from within this loop.
void ContainerDriver::collect() {
  for (const lifecycle::Effect& effect : core_.take_effects()) {
    std::visit([this](const auto& each) { this->carry_out(each); }, effect);
  }
  timer_->wake_at(core_.next_deadline(), [this] {
    core_.tick({world_.now(), world_.wall()});
    collect();
  });
}

void ContainerDriver::carry_out(const lifecycle::Step& step) {
  using enum lifecycle::Step::Kind;
  Containerd* const containerd = &host_.containerd;
  switch (step.kind) {
    case kCreate:
      return create();
    case kCreateTask:
      return work(kRuncLatency, kTaskTime,
                  std::bind_front(&Containerd::create_process, containerd));
    case kAttach:
      return attach(0);
    case kStartTask:
      if (Status allowed = clients_.at(step.client).may_run(); !allowed) {
        return finish_step(std::move(allowed));
      }
      return call(kContainerdLatency, kTaskTime,
                  std::bind_front(&Containerd::start_process, containerd));
    case kSignal:
      return work(kContainerdLatency, kCallTime, [containerd, step](Container& container) {
        return containerd->signal_process(container, step.signal);
      });
    case kDeleteTask:
      return call(kContainerdLatency, kTaskTime,
                  std::bind_front(&Containerd::delete_process, containerd));
    case kDetach:
      return detach(0);
    case kSave:
      // containerd's database is on the host's disk.
      return host_.disk.submit(host_.process, kFileLatency, [this] {
        call(kContainerdLatency, kCallTime, [this](Container&) { return store(); });
      });
    case kDeleteRecord:
      return call(kRuncLatency, kCallTime, [this](Container&) {
        host_.containerd.containers.erase(record_.id());
        return ok_status();
      });
    case kInspectTask:
    case kCheckOom:
    case kRemoveSnapshot:
      return call(kContainerdLatency, kCallTime, [](Container&) { return ok_status(); });
    case kForget:
      host_.report(record_, true);
      return finish_step(ok_status());
    case kPrepare:
    case kRelease:
    case kAbortStart:
    case kFindEndpoints:
      return finish_step(ok_status());
    case kPause:
    case kResume:
    case kChangeNetworks:
      return finish_step(unimplemented("the simulator runs only tasks"));
  }
}

void ContainerDriver::carry_out(const lifecycle::Publish& change) {
  worker::write_lifecycle_state(change.state, *record_.mutable_status());
  if (change.notify) host_.report(record_, false);
}

void ContainerDriver::carry_out(const lifecycle::Watch& watch) {
  watched_run_ = watch.run;
  check_exit();
}

void ContainerDriver::check_exit() {
  const Container* const container = host_.containerd.find(record_.id());
  if (!watched_run_ || container == nullptr || container->runs()) return;
  const lifecycle::Exited exited{*watched_run_, container->process.exit_code};
  host_.containerd.call(host_.process, kContainerdLatency, kTaskTime, ok_status,
                        lifetime_.guard([this, exited](const Status& answered) {
                          if (answered) return feed(exited);
                          watch_timer_->wake_at(world_.now() + kWatchRetry,
                                                [this] { check_exit(); });
                        }));
}

// A check needs files for its output, so it fails on a full disk.
void ContainerDriver::carry_out(const lifecycle::Probe& probe) {
  const auto check = [&host = host_, id = record_.id()]() -> Status {
    const Container* const container = host.containerd.find(id);
    if (container == nullptr || !container->serves(host.process.world().now())) {
      return internal_error("connection refused");
    }
    return host.disk.check_room();
  };
  const auto checked = [this, probe, began = world_.wall()](const Status& passed) {
    lifecycle::Probed probed{probe.probe};
    if (passed || lifecycle::is_failed_check(passed.error(), {}))
      probed.result = {began, world_.wall(), passed ? 0 : 1, ""};
    feed(std::move(probed));
  };
  host_.containerd.call(host_.process, kRuncLatency, kCallTime, check, lifetime_.guard(checked));
}

void ContainerDriver::carry_out(const lifecycle::Reply& reply) {
  host_.process.post(std::bind_front(clients_.extract(reply.client).mapped().done, reply.status));
}

void ContainerDriver::finish_step(Status status) {
  const Container* const container = host_.containerd.find(record_.id());
  feed(lifecycle::StepDone{std::move(status),
                           container != nullptr ? container->process : lifecycle::Task()});
}

// Only the cleanup after a failed creation finds no container, and it then has nothing to do.
void ContainerDriver::call(Duration latency, Duration timeout,
                           std::function<Status(Container&)> operation) {
  const auto run = [this, operation = std::move(operation)] {
    Container* const container = host_.containerd.find(record_.id());
    return container == nullptr ? ok_status() : operation(*container);
  };
  host_.containerd.call(host_.process, latency, timeout, run,
                        std::bind_front(&ContainerDriver::finish_step, this));
}

void ContainerDriver::work(Duration latency, Duration timeout,
                           std::function<Status(Container&)> operation) {
  host_.process.work(Work::kContainerStep, std::bind_front(&ContainerDriver::call, this, latency,
                                                           timeout, std::move(operation)));
}

// The container's directory and its volumes need the disk.
void ContainerDriver::create() {
  host_.disk.submit(host_.process, kFileLatency, [this] {
    host_.process.work(Work::kContainerStep, [this] {
      host_.containerd.call(host_.process, kRuncLatency, kCallTime,
                            std::bind_front(&ContainerDriver::store, this),
                            std::bind_front(&ContainerDriver::finish_step, this));
    });
  });
}

Status ContainerDriver::store() {
  SHOAL_TRY(host_.disk.check_room());
  const containers::ContainerSpec& spec = record_.spec();
  const auto [entry, is_new] = host_.containerd.containers.try_emplace(record_.id());
  Container& container = entry->second;
  if (is_new) {
    container.record.container = record_;
    container.task = manager::TaskId(spec.labels().at(worker::kTaskLabel));
    container.service = spec.name().substr(0, spec.name().find('.'));
  }
  *container.record.container.mutable_status() = record_.status();
  return ok_status();
}

// Attaches the container's overlays from the one at `next` on. A bridge has no endpoint ID.
void ContainerDriver::attach(int next) {
  const auto& networks = record_.spec().networks();
  if (next == networks.size()) return finish_step(ok_status());
  if (networks[next].endpoint_id().empty()) return attach(next + 1);
  Container& container = host_.containerd.containers.at(record_.id());
  worker::AttachRequest request;
  request.network = networks[next].network();
  request.endpoint_id = EndpointId(networks[next].endpoint_id());
  request.space = container.space;
  request.deadline = world_.now() + kAttachTime;
  const auto go_on = [this, next, &container](const Result<worker::Attached>& attached) {
    if (!host_.process.alive()) return;
    if (!attached) return finish_step(attached.error());
    for (const Prefix& each : attached->endpoint.addresses) container.addresses.push_back(each.ip);
    attach(next + 1);
  };
  host_.sandboxes.attach(worker::Scope::kOverlay, std::move(request), lifetime_.guard(go_on));
}

void ContainerDriver::detach(int next) {
  const auto& networks = record_.spec().networks();
  if (next == networks.size()) return finish_step(ok_status());
  if (networks[next].endpoint_id().empty()) return detach(next + 1);
  // The endpoint may have gone with its namespace, which is as good.
  host_.sandboxes.detach(worker::Scope::kOverlay, "", networks[next].endpoint_id(), true,
                         lifetime_.guard([this, next](const Status&) {
                           if (host_.process.alive()) detach(next + 1);
                         }));
}

}  // namespace shoal::cluster_sim
