// The containerd of one host, and its containers. Both outlive the daemon, and the containers'
// processes also outlive containerd.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "containers/lifecycle/state.h"
#include "containers/table/container_table.h"
#include "model/objects.h"
#include "tests/sim/cluster/fakes/device.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/volumes.h"

namespace shoal::cluster_sim {

struct Container {
  // A volume or a bind. A process writes to its volumes and to kRowsTarget as it starts and ends.
  struct Mounted {
    std::string name;
    std::string target;
    FilesPtr files;
    bool read_only = false;
  };

  worker::ContainerNews record;  // A daemon saved it, so its status may be outdated.
  manager::TaskId task;          // empty for a standalone container
  std::string service;

  // The remaining members are the truth, whatever a daemon knows.
  worker::lifecycle::Task process;
  worker::NamespaceRef space;
  std::vector<Ip> addresses;  // at its latest start
  std::vector<Mounted> mounts;
  Instant started_at = Instant::max();
  Instant ended_at = Instant::max();
  Instant serves_from;
  Instant unhealthy_from = Instant::max();  // It then fails its requests and its health checks.

  bool is_standalone() const { return task.empty(); }
  bool is_listed_as_restarting() const {
    return record.container.status().state() == containers::ContainerStatus::RESTARTING;
  }
  bool runs() const { return process.is_live(); }
  bool serves(Instant now) const { return runs() && serves_from <= now && now < unhealthy_from; }
};

// What the program of an image does by itself. The times count from its start.
struct Program {
  std::optional<Duration> exits_after{};
  int exit_code = 0;
  std::optional<Duration> unhealthy_after{};
  Duration shuts_down_in{};  // It goes on for this much longer than others after SIGTERM.
};

struct Containerd {
  // It sees what a daemon does to the containers.
  struct Observer {
    std::function<void(const Container&)> starting;  // The program is about to run.
    std::function<void(const Container&)> stopping;  // A daemon asks for a stop, which may fail.
    std::function<void(const Container&, int code)> exited;
    std::function<void()> moving;  // A step of a move begins here, or has written to the disk.
  };
  using Done = std::function<void(Status)>;

  Containerd(World& time, KernelTables& tables)
      : world(time), kernel(tables), device(time, false) {}

  // Runs `operation` when containerd gets to it, unless the caller has exited or given up by then.
  // Calls `done` on the caller's strand.
  void call(Process& caller, Duration latency, Duration timeout, std::function<Status()> operation,
            Done done);

  Container* find(const std::string& id);
  // Returns the containers whose processes have the volume or the path mounted.
  std::vector<const Container*> users_of(const std::string& name, bool only_writers) const;
  // These are containerd's operations on a container's process.
  Status create_process(Container& container);
  Status start_process(Container& container);
  Status signal_process(Container& container, uint32_t signal);
  Status delete_process(Container& container);

  // The container's process ends, and its network namespace with it.
  void exit(Container& container, int code);
  // Only the records are left afterwards.
  void lose_power();

  World& world;
  KernelTables& kernel;
  Device device;
  bool absent = false;                   // containerd does not run, so every call is refused.
  Duration warm_up{};                    // A container's process listens this long after its start.
  std::set<std::string> missing_images;  // The host can get every other image.
  std::set<std::string> unstartable_images;  // No process can be created from these.
  std::map<std::string, Program> programs;   // by image; any other image serves until it is stopped
  bool processes_fail = false;               // A container's process exits right after its start.
  Observer observer;
  std::map<std::string, Container> containers;  // by ID
  HostVolumes volumes;
  uint64_t changes = 0;
  WallTime booted_at;
  // The daemon that runs now sets it.
  std::function<void(const std::string& id)> on_exit;

 private:
  void exit_after(Duration delay, const Container& container, int code);
};

}  // namespace shoal::cluster_sim
