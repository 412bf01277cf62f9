#include "tests/sim/cluster/fakes/containerd.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace shoal::cluster_sim {
namespace {

using ProcessStatus = worker::lifecycle::Task::Status;

constexpr int kKilledExitCode = 137;

bool has_process(const Container& container) {
  return container.runs() || container.process.status == ProcessStatus::kCreated;
}

void write_to_mounts(const Container& container, Instant now) {
  for (const Container::Mounted& mount : container.mounts) {
    const bool holds_data = !mount.name.starts_with('/') || mount.target == kRowsTarget;
    if (holds_data && !mount.read_only) mount.files->written = now;
  }
}

}  // namespace

void Containerd::call(Process& caller, Duration latency, Duration timeout,
                      std::function<Status()> operation, Done done) {
  const auto pending = std::make_shared<Done>(std::move(done));
  const auto process = caller.shared_from_this();
  const auto answer = [pending, process](const Status& status) {
    if (*pending) process->post(std::bind_front(std::exchange(*pending, nullptr), status));
  };
  const auto refusal = [] { return Status(unavailable("cannot connect to containerd")); };
  if (absent) return answer(refusal());
  world.after(timeout, [answer] { answer(deadline_exceeded("timed out waiting for containerd")); });
  device.complete(latency, [=, this, operation = std::move(operation)] {
    if (*pending && process->alive()) answer(absent ? refusal() : operation());
  });
}

Container* Containerd::find(const std::string& id) {
  const auto found = containers.find(id);
  return found == containers.end() ? nullptr : &found->second;
}

std::vector<const Container*> Containerd::users_of(const std::string& name,
                                                   bool only_writers) const {
  const auto uses = [&](const Container::Mounted& mount) {
    return mount.name == name && !(only_writers && mount.read_only);
  };
  std::vector<const Container*> all;
  for (const auto& [id, container] : containers) {
    if (has_process(container) && std::ranges::any_of(container.mounts, uses)) {
      all.push_back(&container);
    }
  }
  return all;
}

Status Containerd::create_process(Container& container) {
  if (container.process.status != ProcessStatus::kAbsent) return already_exists("the task exists");
  const auto& spec = container.record.container.spec();
  if (unstartable_images.contains(spec.image())) return invalid_argument("exec format error");
  container.mounts.clear();
  for (const auto& mount : spec.mounts()) {
    const std::string& name = mount.source();
    const FilesPtr files =
        name.empty() ? std::make_shared<VolumeFiles>() : volumes.copies[name].files;
    container.mounts.push_back({name, mount.target(), files, mount.read_only()});
  }
  container.space = kernel.add_namespace(container.record.container.id());
  container.process = {ProcessStatus::kCreated, static_cast<uint32_t>(container.space.inode)};
  container.addresses.clear();
  return ok_status();
}

Status Containerd::start_process(Container& container) {
  if (container.process.status != ProcessStatus::kCreated) return conflict("the task has ended");
  container.started_at = world.now();
  container.ended_at = Instant::max();
  container.serves_from = world.now() + warm_up;
  observer.starting(container);
  write_to_mounts(container, world.now());
  container.process.status = ProcessStatus::kRunning;
  container.process.started_at = world.wall();
  if (processes_fail) exit(container, 1);
  const auto found = programs.find(container.record.container.spec().image());
  if (found == programs.end()) return ok_status();
  const Program& program = found->second;
  if (program.exits_after) exit_after(*program.exits_after, container, program.exit_code);
  if (program.unhealthy_after) container.unhealthy_from = world.now() + *program.unhealthy_after;
  return ok_status();
}

// A healthy program takes its time to exit after SIGTERM, and an unhealthy one ignores it.
Status Containerd::signal_process(Container& container, uint32_t signal) {
  if (!has_process(container)) return not_found("the process has already finished");
  if (signal == worker::lifecycle::kSigKill) {
    exit(container, kKilledExitCode);
  } else if (world.now() < container.unhealthy_from) {
    const auto program = programs.find(container.record.container.spec().image());
    const Duration extra = program == programs.end() ? 0s : program->second.shuts_down_in;
    exit_after(world.between(500ms, 1s) + extra, container, 0);
  }
  return ok_status();
}

Status Containerd::delete_process(Container& container) {
  if (container.runs()) return conflict("the task must be stopped before its deletion");
  exit(container, kKilledExitCode);
  container.process = {};
  return ok_status();
}

void Containerd::exit_after(Duration delay, const Container& container, int code) {
  const std::string& id = container.record.container.id();
  world.after(delay, [this, id, pid = container.process.pid, code] {
    Container* const found = find(id);
    if (found != nullptr && found->process.pid == pid) exit(*found, code);
  });
}

void Containerd::exit(Container& container, int code) {
  if (!has_process(container)) return;
  if (container.runs()) {
    container.ended_at = world.now();
    write_to_mounts(container, world.now());
    observer.exited(container, code);
  }
  container.process.status = ProcessStatus::kStopped;
  container.process.exit_code = code;
  container.process.exited_at = world.wall();
  kernel.remove_namespace(container.space);
  if (on_exit) on_exit(container.record.container.id());
}

void Containerd::lose_power() {
  booted_at = world.wall();
  for (auto& [id, container] : containers) {
    exit(container, kKilledExitCode);
    container.process = {};
  }
}

}  // namespace shoal::cluster_sim
