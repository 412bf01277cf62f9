#include "tests/sim/cluster/fakes/runtime.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/fakes/container_driver.h"
#include "worker/runtime/containerd/record_store.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

constexpr size_t kCpus = 2;
// These two are ContainerAdopter's.
constexpr Duration kAdoptAgain = 5s;
constexpr Duration kListTime = 5min;

class FakeRuntime final : public worker::TaskRuntime {
 public:
  FakeRuntime(Containerd& containerd, Device& disk, Process& process, worker::Sandboxes& sandboxes)
      : containerd_(containerd),
        process_(process),
        host_{containerd, disk, process, sandboxes, std::bind_front(&FakeRuntime::report, this)},
        timer_(process.make_timer()) {
    containerd_.on_exit = [this](const std::string& id) {
      if (drivers_.contains(id)) drivers_.at(id).check_exit();
    };
    keep_adopting();
  }
  ~FakeRuntime() override { containerd_.on_exit = nullptr; }
  FakeRuntime(const FakeRuntime&) = delete;
  FakeRuntime& operator=(const FakeRuntime&) = delete;

  size_t cpus() const override { return kCpus; }

  void follow(worker::ContainerTable::Listener listener, Listed done) override {
    when_adopted([this, listener, done](const Status& adopted) {
      if (!adopted) return done(adopted.error());
      std::vector<worker::ContainerNews> all;
      all.reserve(drivers_.size());
      for (const auto& [id, each] : drivers_) all.push_back({each.record(), false, reports_});
      listener_ = listener;
      done(std::move(all));
    });
  }

  void fetch(worker::TaskImage image, Done done) override {
    const auto look = [this, name = image.reference]() -> Status {
      if (containerd_.missing_images.contains(name)) return not_found("No such image: " + name);
      return ok_status();
    };
    containerd_.call(process_, kContainerdLatency, worker::Containerd::kCallTime, look,
                     answering(std::move(done)));
  }
  void find(worker::TaskImage image, Done done) override {
    fetch(std::move(image), std::move(done));
  }

  void create(containers::ContainerSpec spec, Done done) override {
    if (!spec.health().test().empty()) {
      containers::Health& health = *spec.mutable_health();
      if (health.interval() == 0) health.set_interval(Duration(30s).count());
      if (health.retries() == 0) health.set_retries(3);
    }
    const std::string id = process_.name() + "c" + std::to_string(++containerd_.changes);
    containers::Container record;
    record.set_id(id);
    *record.mutable_spec() = std::move(spec);
    record.mutable_status()->set_state(containers::ContainerStatus::CREATED);
    drivers_.try_emplace(id, host_, std::move(record));
    drivers_.at(id).request(lifecycle::Create{}, answering(std::move(done), id));
  }

  void start(std::string id, ExpandFiles files, MayRun may_run, Done done) override {
    if (const auto expanded = files(); !expanded) return done(expanded.error());
    request(id, lifecycle::Start{}, std::move(done), std::move(may_run));
  }
  void stop(std::string id, Done done) override { end(id, lifecycle::Stop{}, std::move(done)); }
  void remove(std::string id, Done done) override {
    end(id, lifecycle::Remove{.force = true, .volumes = true}, std::move(done));
  }
  // A container that is kept stops being a task's, and the simulator has no other containers.
  void abandon(std::string id, bool /*keep_container*/, Done done) override {
    end(id, lifecycle::Remove{.force = true}, std::move(done));
  }

 private:
  static Containerd::Done answering(Done done, std::string value = "") {
    return [done = std::move(done), value = std::move(value)](const Status& status) {
      done(status ? Result<std::string>(value) : status.error());
    };
  }

  void keep_adopting() {
    when_adopted([this](const Status& adopted) {
      if (adopted) return;
      timer_->wake_at(process_.world().now() + kAdoptAgain, [this] { keep_adopting(); });
    });
  }

  void when_adopted(const Containerd::Done& done) {
    if (adopted_) return process_.post([done] { done(ok_status()); });
    containerd_.call(process_, kContainerdLatency, kListTime, ok_status,
                     [this, done](const Status& listed) {
                       if (listed && !std::exchange(adopted_, true)) adopt();
                       done(listed);
                     });
  }

  void adopt() {
    for (const auto& [id, container] : containerd_.containers) {
      const containers::Container& record = container.record.container;
      drivers_.try_emplace(id, host_, record);
      // The time of the boot matters only to restart policies, which tasks do not have.
      drivers_.at(id).request(
          lifecycle::Adopt{worker::lifecycle_state_of(record.status()), container.process, {}},
          [](const Status&) {});
    }
  }

  void request(const std::string& id, lifecycle::Request::Command command, Done done,
               MayRun may_run = nullptr) {
    if (!drivers_.contains(id)) return done(not_found("No such container: " + id));
    drivers_.at(id).request(std::move(command), answering(std::move(done)), std::move(may_run));
  }

  void end(const std::string& id, lifecycle::Request::Command command, Done done) {
    const Container* const target = containerd_.find(id);
    if (target != nullptr && target->runs()) containerd_.observer.stopping(*target);
    request(id, std::move(command), std::move(done));
  }

  void report(const containers::Container& record, bool gone) {
    if (listener_) listener_({record, gone, ++reports_});
    if (gone) process_.post([this, id = record.id()] { drivers_.erase(id); });
  }

  Containerd& containerd_;
  Process& process_;
  const ContainerDriver::Host host_;
  std::unique_ptr<Timer> timer_;
  bool adopted_ = false;
  std::map<std::string, ContainerDriver> drivers_;
  worker::ContainerTable::Listener listener_;
  uint64_t reports_ = 0;
};

class FakeProbes final : public worker::HostProbes {
 public:
  FakeProbes(Containerd& containerd, Device& disk, Process& process)
      : containerd_(containerd), disk_(disk), process_(process) {}

  void probe_runtime(Done done) override {
    using enum worker::ProbeAnswer;
    process_.work(Work::kSync, [this, done = std::move(done)] {
      if (containerd_.absent) return done(kAbsent);
      containerd_.call(process_, kContainerdLatency, worker::Containerd::kTaskTime, ok_status,
                       [done](const Status& status) { done(status ? kAnswered : kFailed); });
    });
  }
  // As with the real probe, a full disk counts as an answer.
  void probe_disk(Done done) override {
    process_.work(Work::kSync, [this, done = std::move(done)] {
      disk_.submit(process_, kFileLatency, [done] { done(worker::ProbeAnswer::kAnswered); });
    });
  }
  void echo(std::function<void()> done) override {
    process_.post(Process::Thread::kPool, std::move(done));
  }
  std::string socket() const override { return "/run/containerd/containerd.sock"; }
  std::string directory() const override { return "/var/lib/shoal"; }

 private:
  Containerd& containerd_;
  Device& disk_;
  Process& process_;
};

}  // namespace

std::unique_ptr<worker::TaskRuntime> make_fake_runtime(Containerd& containerd, Device& disk,
                                                       Process& process,
                                                       worker::Sandboxes& sandboxes) {
  return std::make_unique<FakeRuntime>(containerd, disk, process, sandboxes);
}

std::unique_ptr<worker::HostProbes> make_fake_probes(Containerd& containerd, Device& disk,
                                                     Process& process) {
  return std::make_unique<FakeProbes>(containerd, disk, process);
}

}  // namespace shoal::cluster_sim
