#include "tests/sim/cluster/fakes/container_driver.h"

#include <utility>
#include <variant>

#include "containers/endpoints/container_leases.h"
#include "containers/engine/record_store.h"
#include "containers/lifecycle/check_fault.h"
#include "containers/lifecycle/rules.h"
#include "containers/table/container.h"
#include "worker/tasks/task_container.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

constexpr Duration kRuncLatency = 60ms;
constexpr Duration kCallTime = worker::Containerd::kCallTime;
constexpr Duration kTaskTime = worker::Containerd::kTaskTime;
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
      endpoints_(record_, host.containerd, host.process, host.sandboxes,
                 std::bind_front(&ContainerDriver::save, this)),
      timer_(host.process.make_timer()),
      watch_timer_(host.process.make_timer()) {}

void ContainerDriver::request(lifecycle::Request::Command command, Done done,
                              std::function<Status()> may_run) {
  clients_[++last_client_] = {std::move(done), std::move(may_run)};
  feed(lifecycle::Request{last_client_, std::move(command)});
}

void ContainerDriver::adopt(const lifecycle::Adopt& command) {
  endpoints_.restore_names_later();
  request(command, [](const Status&) {});
  review_networks();
}

// The real rename holds the container's turn, as this request does.
void ContainerDriver::rename(const std::string& name, Done done,
                             std::function<Status()> may_rename) {
  clients_[++last_client_] = {std::move(done), std::move(may_rename), name};
  feed(lifecycle::Request{last_client_, lifecycle::ChangeNetworks{}});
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
  const Done finish = [this](Status status) { finish_step(std::move(status)); };
  switch (step.kind) {
    case kCreate:
      return create();
    case kCreateTask:
      return work(kRuncLatency, kTaskTime,
                  std::bind_front(&Containerd::create_process, containerd));
    case kAttach:
      return endpoints_.attach_all(step.client == lifecycle::kNoClient, finish);
    case kStartTask:
      if (const auto client = clients_.find(step.client);
          client != clients_.end() && client->second.may_run) {
        if (Status allowed = client->second.may_run(); !allowed) return finish(std::move(allowed));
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
      return endpoints_.detach_all(finish);
    case kReviewNetworks:
      return endpoints_.review(finish);
    case kReleaseLeases:
      return endpoints_.release_leases(finish);
    case kFindEndpoints:
      endpoints_.recover();
      return finish_step(ok_status());
    case kChangeNetworks:
      return carry_out_rename(clients_.at(step.client));
    case kSave:
      return save(finish);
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
      return finish_step(ok_status());
    case kPause:
    case kResume:
      return finish_step(unimplemented("the simulator pauses no container"));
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
                           container != nullptr ? container->process : lifecycle::Task(), false,
                           worker::has_leases(record_)});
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
  if (is_new && worker::is_task_spec(spec)) {
    container.task = manager::TaskId(spec.labels().at(worker::kTaskLabel));
    container.service = spec.name().substr(0, spec.name().find('.'));
  }
  if (is_new || container.is_standalone()) container.record.container = record_;
  *container.record.container.mutable_status() = record_.status();
  return ok_status();
}

// containerd's database is on the host's disk. A record that was deleted stays deleted.
void ContainerDriver::save(const Done& done) {
  host_.saving(record_);
  const auto update = [this, alive = lifetime_.watch()] {
    return alive.ended() || host_.containerd.find(record_.id()) == nullptr ? ok_status() : store();
  };
  host_.disk.submit(host_.process, kFileLatency, lifetime_.guard([this, update, done] {
    host_.containerd.call(host_.process, kContainerdLatency, kCallTime, update,
                          lifetime_.guard(done));
  }));
}

void ContainerDriver::carry_out_rename(const Client& client) {
  if (Status allowed = client.may_run(); !allowed) return finish_step(std::move(allowed));
  endpoints_.rename(client.new_name, [this](const Status& renamed) {
    feed(lifecycle::Reconfigure{settings_of(record_)});
    finish_step(renamed);
  });
}

}  // namespace shoal::cluster_sim
