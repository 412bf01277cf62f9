#include "tests/sim/cluster/fakes/runtime.h"

#include <string>
#include <utility>
#include <vector>

#include "containers/containerd/containerd.h"
#include "worker/tasks/anonymous_volumes.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

constexpr size_t kCpus = 2;

class FakeRuntime final : public worker::TaskRuntime {
 public:
  FakeRuntime(Containerd& containerd, Process& process, FakeContainers& containers)
      : containerd_(containerd), process_(process), containers_(containers) {
    containers_.keep_adopting();
  }
  ~FakeRuntime() override { containers_.follow(nullptr); }
  FakeRuntime(const FakeRuntime&) = delete;
  FakeRuntime& operator=(const FakeRuntime&) = delete;

  size_t cpus() const override { return kCpus; }

  void follow(worker::ContainerTable::Listener listener, Listed done) override {
    containers_.when_adopted(lifetime_.guard([this, listener, done](const Status& adopted) {
      if (!adopted) return done(adopted.error());
      done(containers_.follow(listener));
    }));
  }

  void fetch(worker::TaskImage image, Done done) override {
    const auto look = [&containerd = containerd_, name = image.reference]() -> Status {
      if (containerd.missing_images.contains(name)) return not_found("No such image: " + name);
      return ok_status();
    };
    containerd_.call(process_, kContainerdLatency, worker::Containerd::kCallTime, look,
                     answering(std::move(done)));
  }
  void find(worker::TaskImage image, Done done) override {
    fetch(std::move(image), std::move(done));
  }

  void create(containers::ContainerSpec spec, manager::CopyOrders orders, Done done) override {
    if (spec.has_slot_volumes()) {
      const containers::Container* const last =
          containers_.find(spec.slot_volumes().last_container());
      worker::name_slot_volumes(containers::ContainerSpec(spec),
                                last != nullptr ? last->spec() : containers::ContainerSpec(), spec);
    }
    if (const Status admitted = admit(spec, orders, HostVolumes::Phase::kCreate); !admitted) {
      return done(admitted.error());
    }
    if (!spec.health().test().empty()) {
      containers::Health& health = *spec.mutable_health();
      if (health.interval() == 0) health.set_interval(Duration(30s).count());
      if (health.retries() == 0) health.set_retries(3);
    }
    const std::string id = process_.name() + "c" + std::to_string(++containerd_.changes);
    containers_.create(id, std::move(spec), answering(std::move(done), id));
  }

  void start(std::string id, std::vector<std::string> /*earlier*/, manager::CopyOrders orders,
             ExpandFiles files, MayRun may_run, Done done) override {
    if (const auto expanded = files(); !expanded) return done(expanded.error());
    if (const containers::Container* const record = containers_.find(id)) {
      const Status admitted = admit(record->spec(), orders, HostVolumes::Phase::kStart);
      if (!admitted) return done(admitted.error());
    }
    containers_.request(id, lifecycle::Start{}, answering(std::move(done)), may_run);
  }
  void stop(std::string id, Done done) override { end(id, lifecycle::Stop{}, std::move(done)); }
  void remove(std::string id, Done done) override {
    end(id, lifecycle::Remove{.force = true, .volumes = true}, std::move(done));
  }
  // A container that is kept stops being a task's, which the judge could not follow.
  void abandon(std::string id, bool /*keep_container*/, Done done) override {
    end(id, lifecycle::Remove{.force = true}, std::move(done));
  }

 private:
  static Containerd::Done answering(Done done, std::string value = "") {
    return [done = std::move(done), value = std::move(value)](const Status& status) {
      done(status ? Result<std::string>(value) : status.error());
    };
  }

  Status admit(const containers::ContainerSpec& spec, const manager::CopyOrders& orders,
               HostVolumes::Phase phase) {
    std::vector<std::string> names;
    for (const containers::Mount& mount : spec.mounts()) {
      if (!mount.source().empty()) names.push_back(mount.source());
    }
    const auto user_of = [this](const std::string& name) {
      const std::vector<const Container*> users = containerd_.users_of(name, false);
      return users.empty() ? std::string() : users.front()->record.container.spec().name();
    };
    return containerd_.volumes.admit(names, orders, phase, user_of, process_.world().wall());
  }

  void end(const std::string& id, const lifecycle::Request::Command& command, Done done) {
    const Container* const target = containerd_.find(id);
    if (target != nullptr && target->runs()) containerd_.observer.stopping(*target);
    containers_.request(id, command, answering(std::move(done)));
  }

  Containerd& containerd_;
  Process& process_;
  FakeContainers& containers_;
  Lifetime lifetime_;
};

class FakeProbes final : public worker::HostProbes {
 public:
  FakeProbes(Containerd& containerd, Device& disk, Process& process)
      : containerd_(containerd), disk_(disk), process_(process) {}

  void probe_runtime(Done done) override {
    using enum worker::ProbeAnswer;
    process_.work(Work::kSync, lifetime_.guard([this, done = std::move(done)] {
      if (containerd_.absent) return done(kAbsent);
      containerd_.call(process_, kContainerdLatency, worker::Containerd::kTaskTime, ok_status,
                       [done](const Status& status) { done(status ? kAnswered : kFailed); });
    }));
  }
  // As with the real probe, a full disk counts as an answer.
  void probe_disk(Done done) override {
    process_.work(Work::kSync, lifetime_.guard([this, done = std::move(done)] {
      disk_.submit(process_, kFileLatency, [done] { done(worker::ProbeAnswer::kAnswered); });
    }));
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
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<worker::TaskRuntime> make_fake_runtime(Containerd& containerd, Process& process,
                                                       FakeContainers& containers) {
  return std::make_unique<FakeRuntime>(containerd, process, containers);
}

std::unique_ptr<worker::HostProbes> make_fake_probes(Containerd& containerd, Device& disk,
                                                     Process& process) {
  return std::make_unique<FakeProbes>(containerd, disk, process);
}

}  // namespace shoal::cluster_sim
