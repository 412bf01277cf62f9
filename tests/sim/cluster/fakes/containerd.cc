#include "tests/sim/cluster/fakes/containerd.h"

#include <utility>

#include "worker/tasks/task_container.h"

namespace shoal::cluster_sim {
namespace {

using State = containers::ContainerStatus;

constexpr Duration kCallLatency = 2ms;
constexpr Duration kStepLatency = 60ms;
constexpr Duration kStopLatency = 500ms;  // The process takes its time to exit.
constexpr Duration kWriteLatency = 1ms;
constexpr size_t kCpus = 2;

class FakeRuntime final : public worker::TaskRuntime {
 public:
  FakeRuntime(Containerd& containerd, Device& disk, Process& process, worker::Sandboxes& sandboxes)
      : containerd_(containerd), disk_(disk), process_(process), sandboxes_(sandboxes) {
    containerd_.on_exit = [this](const std::string& id) {
      process_.post([this, id] { clean_up(id, [] {}); });
    };
  }
  ~FakeRuntime() override { containerd_.on_exit = nullptr; }
  FakeRuntime(const FakeRuntime&) = delete;
  FakeRuntime& operator=(const FakeRuntime&) = delete;

  size_t cpus() const override { return kCpus; }

  void follow(worker::ContainerTable::Listener listener, Listed done) override {
    containerd_.device.submit(process_, kCallLatency, [this, listener, done] {
      std::vector<worker::ContainerNews> all;
      for (const auto& [id, container] : containerd_.containers) {
        all.push_back(container.record);
        // It may have exited, or been half started, under an earlier daemon.
        if (!container.runs()) detach(container, 0, [] {});
      }
      listener_ = listener;
      done(std::move(all));
    });
  }

  void fetch(worker::TaskImage image, Done done) override {
    containerd_.device.submit(process_, kCallLatency, [this, name = image.reference, done] {
      if (containerd_.missing_images.contains(name))
        return done(not_found("No such image: " + name));
      done(std::string());
    });
  }
  void find(worker::TaskImage image, Done done) override {
    fetch(std::move(image), std::move(done));
  }

  void create(containers::ContainerSpec spec, Done done) override {
    const Job make = [this, spec = std::move(spec), done] {
      const std::string id = process_.name() + "c" + std::to_string(++containerd_.changes);
      Container& container = containerd_.containers[id];
      container.record.container.set_id(id);
      *container.record.container.mutable_spec() = spec;
      container.record.container.mutable_status()->set_state(State::CREATED);
      container.task = manager::TaskId(spec.labels().at(worker::kTaskLabel));
      container.service = spec.name().substr(0, spec.name().find('.'));
      report(container);
      done(id);
    };
    disk_.submit(process_, kWriteLatency, [this, make] { step(kStepLatency, make); });
  }

  void start(std::string id, ExpandFiles files, MayRun may_run, Done done) override {
    if (const auto expanded = files(); !expanded) return done(expanded.error());
    step(kStepLatency, [this, id, may_run, done] { attach(id, 0, {}, may_run, done); });
  }

  void stop(std::string id, Done done) override {
    end(id, kStopLatency, [done] { done(std::string()); });
  }

  void remove(std::string id, Done done) override {
    end(id, kStepLatency, [this, id, done] {
      if (auto removed = containerd_.containers.extract(id)) {
        removed.mapped().record.gone = true;
        report(removed.mapped());
      }
      done(std::string());
    });
  }

  // The simulated containers have no volumes, so there is nothing to keep.
  void abandon(std::string id, bool /*keep_container*/, Done done) override {
    remove(std::move(id), std::move(done));
  }

 private:
  Container* container_of(const std::string& id) {
    const auto found = containerd_.containers.find(id);
    return found == containerd_.containers.end() ? nullptr : &found->second;
  }

  void step(Duration latency, Job then) {
    process_.work(Work::kContainerStep, [this, latency, then = std::move(then)] {
      containerd_.device.submit(process_, latency, then);
    });
  }

  void report(Container& container) {
    container.record.number = ++containerd_.changes;
    if (listener_) listener_(container.record);
  }

  // Attaches the container's networks from the one at `next` on, and then runs its process.
  void attach(const std::string& id, int next, const std::vector<Ip>& addresses,
              const MayRun& may_run, const Done& done) {
    Container* const container = container_of(id);
    if (container == nullptr) return done(not_found("no such container: " + id));
    if (container->runs()) return done(std::string());
    const auto& networks = container->record.container.spec().networks();
    if (next == networks.size()) return launch(id, addresses, may_run, done);
    worker::AttachRequest request;
    request.network = networks[next].network();
    request.endpoint_id = EndpointId(networks[next].endpoint_id());
    request.space = {
        .path = "/run/netns/" + id, .device = 1, .inode = std::hash<std::string>()(id)};
    sandboxes_.attach(
        worker::Scope::kOverlay, std::move(request),
        [this, id, next, addresses, may_run, done](const Result<worker::Attached>& attached) {
          if (!process_.alive()) return;
          if (!attached) {
            return clean_up(id, [done, error = attached.error()] { done(error); });
          }
          std::vector<Ip> more = addresses;
          for (const Prefix& each : attached->endpoint.addresses) more.push_back(each.ip);
          attach(id, next + 1, more, may_run, done);
        });
  }

  // Once the request is with containerd, the process runs whenever containerd gets to it.
  void launch(const std::string& id, const std::vector<Ip>& addresses, const MayRun& may_run,
              const Done& done) {
    if (const Status allowed = may_run(); !allowed) {
      return clean_up(id, [done, allowed] { done(allowed.error()); });
    }
    containerd_.device.submit(process_, kCallLatency, [this, id, addresses, done] {
      Container* const container = container_of(id);
      if (container == nullptr) return done(not_found("no such container: " + id));
      run(*container, addresses, done);
    });
  }

  void run(Container& container, const std::vector<Ip>& addresses, const Done& done) {
    container.addresses = addresses;
    containerd_.observer.starting(container);
    container.serves_from = process_.world().now() + containerd_.warm_up;
    container.record.container.mutable_status()->set_state(State::RUNNING);
    report(container);
    if (containerd_.processes_fail) containerd_.exit(container, 1);
    done(std::string());
  }

  // Ends the container's process, if it has one.
  void end(const std::string& id, Duration latency, const Job& then) {
    const Container* const target = container_of(id);
    if (target != nullptr && target->runs()) containerd_.observer.stopping(*target);
    step(latency, [this, id, then] {
      Container* const container = container_of(id);
      if (container != nullptr && container->runs()) {
        container->record.container.mutable_status()->set_state(State::EXITED);
        container->record.container.mutable_status()->set_stopped(true);
      }
      clean_up(id, then);
    });
  }

  // Detaches a container that does not run, and reports it.
  void clean_up(const std::string& id, const Job& then) {
    const Container* const exited = container_of(id);
    if (exited == nullptr) return then();
    detach(*exited, 0, [this, id, then] {
      if (Container* const container = container_of(id)) report(*container);
      then();
    });
  }

  void detach(const Container& container, int next, const Job& then) {
    const auto& networks = container.record.container.spec().networks();
    if (next == networks.size()) return then();
    // The endpoint may not be attached, which is as good.
    sandboxes_.detach(worker::Scope::kOverlay, "", networks[next].endpoint_id(), true,
                      [this, container, next, then](const Status&) {
                        if (process_.alive()) detach(container, next + 1, then);
                      });
  }

  Containerd& containerd_;
  Device& disk_;
  Process& process_;
  worker::Sandboxes& sandboxes_;
  worker::ContainerTable::Listener listener_;
};

class FakeProbes final : public worker::HostProbes {
 public:
  FakeProbes(Device& containerd, Device& disk, Process& process)
      : containerd_(containerd), disk_(disk), process_(process) {}

  void probe_runtime(Done done) override { probe(containerd_, kCallLatency, done); }
  void probe_disk(Done done) override { probe(disk_, kWriteLatency, done); }
  void echo(std::function<void()> done) override {
    process_.post(Process::Thread::kPool, std::move(done));
  }
  std::string socket() const override { return "/run/containerd/containerd.sock"; }
  std::string directory() const override { return "/var/lib/shoal"; }

 private:
  void probe(Device& device, Duration latency, const Done& done) {
    process_.work(Work::kSync, [&device, &process = process_, latency, done] {
      device.submit(process, latency, [done] { done(worker::ProbeAnswer::kAnswered); });
    });
  }

  Device& containerd_;
  Device& disk_;
  Process& process_;
};

}  // namespace

bool Container::runs() const { return record.container.status().state() == State::RUNNING; }

void Containerd::exit(Container& container, int code) {
  container.record.container.mutable_status()->set_state(State::EXITED);
  container.record.container.mutable_status()->set_exit_code(code);
  container.record.number = ++changes;
  if (on_exit) on_exit(container.record.container.id());
}

std::unique_ptr<worker::TaskRuntime> make_fake_runtime(Containerd& containerd, Device& disk,
                                                       Process& process,
                                                       worker::Sandboxes& sandboxes) {
  return std::make_unique<FakeRuntime>(containerd, disk, process, sandboxes);
}

std::unique_ptr<worker::HostProbes> make_fake_probes(Containerd& containerd, Device& disk,
                                                     Process& process) {
  return std::make_unique<FakeProbes>(containerd.device, disk, process);
}

}  // namespace shoal::cluster_sim
