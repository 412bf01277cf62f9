// Containers: those of this host, run by containerd and attached to Shoal's networks.
//
// containerd keeps all there is to know: what a user asked for lies in its record of the container
// (extension "shoal"), the process in a shim of its own. So a container goes on while shoald is
// away, and a start finds it as it is. A container's directory has what its mounts need to see:
//
//     DIRECTORY/ID/names/   resolv.conf hosts hostname   written by NameFileStore, by a link
//                                                        RUN_DIR/names/DEVICE-INODE to it
//     DIRECTORY/ID/log/     log log.1 ...                written by shoal-log
//     DIRECTORY/ID/io/      pipes of its input and output (log_pipes.h), and of execs
//     DIRECTORY/ID/removed  a marker: the container's removal has begun
//     DIRECTORY/runtimes/   see host/runtimes.h
//     DIRECTORY/volumes/    see volumes.h
//
// Its paths are given to containerd, which must see them as this process does.
//
// A start makes the process without running it (tasks.Create): its network namespace is there, is
// put on its networks as `shoal attach --pid` would, and only then the program begins.
//
// Containers owns the parts of the runtime, and translates the lifecycle calls into requests for a
// container's core. lifecycle/core.h decides, and engine/lifecycle_driver.h acts.
//
// Thread rule: calls that return a Result block, and belong on crew(); others do not. A container's
// `turn` is held to change it. The table's lock is held for moments, and is taken after the turn.
#pragma once

#include <functional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/runtime/crew.h"
#include "containers/engine/container_adopter.h"
#include "containers/engine/container_reports.h"
#include "containers/engine/file_access.h"
#include "containers/files/given_files.h"
#include "proto/container_control.pb.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::worker {

class Containers {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  // At a time; the rest waits. Most calls wait for something, a container to stop among it.
  static constexpr size_t kMostCalls = 256;
  // More starts at once would only make each slower.
  static constexpr size_t kMostJobs = 32;

  Containers(RuntimePlaces places, ContainerNetworks networks, ServiceLookup services = {});
  ~Containers() { stop(); }

  // Containers go on. Calls under way are answered, with kUnavailable where they are not done;
  // later ones are not taken. Blocks; safe to call twice.
  void stop();

  // Finds what there is, and starts what its policy says. Does not block; until containerd answers,
  // calls try again.
  void start() { adopter_.start(); }

  bool has_running_with_network();
  // See agent::ListUsedNetworksResponse. A host without containers needs no containerd for this.
  Result<std::set<std::string>> used_networks();

  // What failed meanwhile says nothing of containers.
  bool is_stopping() const { return stopping_.stop_requested(); }
  std::stop_token stop_token() const { return stopping_.get_token(); }

  // For calls.
  Crew& crew() { return callers_; }
  Images& images() { return images_; }
  ContainerTable& table() { return table_; }
  ContainerReports& reports() { return reports_; }
  Execs& execs() { return execs_; }
  ContainerStreams& streams() { return streams_; }
  ContainerLogs& logs() { return logs_; }
  FileAccess& files() { return files_; }
  ContainerVolumes& volumes() { return volumes_; }
  WriterGuard& writers() { return writers_; }
  ContainerRenamer& renamer() { return renamer_; }
  const RuntimePlaces& places() const { return places_; }

  Result<containers::CreateResponse> create(const containers::CreateRequest& request);
  // `files`: one for each of its spec's, in their order. Else it is not started: tasks alone have
  // them. `may_run` is called before containerd is asked to run the program, and its error undoes
  // the start.
  Result<containers::StartResponse> start(const containers::StartRequest& request,
                                          const std::vector<GivenFile>& files = {},
                                          const std::function<Status()>& may_run = {});
  Result<containers::StopResponse> stop(const containers::StopRequest& request);
  Result<containers::KillResponse> kill(const containers::KillRequest& request);
  Result<containers::RemoveResponse> remove(const containers::RemoveRequest& request);
  // For the container of a task that no user removed: its anonymous volumes become named ones. The
  // container is killed and removed or, with `keep_container`, loses only its task's labels.
  Status abandon_task(const std::string& id, bool keep_container);
  Result<containers::PauseResponse> pause(const containers::PauseRequest& request);
  Result<containers::UnpauseResponse> unpause(const containers::UnpauseRequest& request);
  Result<containers::UpdateResponse> update(const containers::UpdateRequest& request);
  // Answers once the container has ended and, with auto_remove, has been removed. May block.
  // `is_abandoned` is as for wait_for(), and may be empty.
  void wait(const containers::WaitRequest& request, Done<containers::WaitResponse> done,
            std::function<bool()> is_abandoned = {});
  // Returns when the wait is registered. `done` then receives the exit code, possibly before the
  // return. It may be dropped once `is_abandoned`, which must not block, returns true.
  Status wait_for(const streams::WaitForRequest& request, Done<int32_t> done,
                  std::function<bool()> is_abandoned);

  // A user's attach and detach. Those that name a container (`network connect` and `disconnect`)
  // change which networks it is on, for its next starts too; all others are Networks' alone.
  void connect(control::AttachRequest request, std::chrono::system_clock::time_point deadline,
               Done<control::AttachResponse> done);
  void disconnect(const control::DetachRequest& request, const Done<control::DetachResponse>& done);

 private:
  // `change` runs as a step of the container's core. If `reference` names no container with
  // networks of its own, `otherwise` runs.
  template <typename Response, typename Change, typename Otherwise>
  void change_networks(const std::string& reference, Change change, Otherwise otherwise,
                       const Done<Response>& done);
  ContainerPtr connectable(const std::string& reference);
  void review_owner_of(const EndpointId& endpoint);

  const RuntimePlaces places_;
  std::stop_source stopping_;
  const NetworkCalls networks_;
  Containerd containerd_;
  Images images_;
  ContainerTable table_;
  ContainerVolumes volumes_{places_, table_, stop_token()};
  WriterGuard writers_;
  ContainerHost host_{places_,  containerd_.space(), table_,
                      volumes_, networks_.async(),   stop_token()};
  ContainerLinks links_{table_, networks_};
  Execs execs_{places_, containerd_, table_, crew_};
  HealthProbes probes_{table_, execs_.processes(), crew_};
  ContainerStreams streams_{places_, containerd_, table_, execs_.processes()};
  ContainerLogs logs_{table_, crew_};
  FileAccess files_{places_, containerd_, table_, host_, volumes_, stop_token()};
  ContainerReports reports_{containerd_, table_, execs_, stop_token()};
  RecordStore records_{containerd_, table_, networks_, stop_token()};
  ContainerStorage storage_{places_,  containerd_, table_, records_, host_,
                            volumes_, streams_,    execs_, logs_};
  TaskSteps tasks_{places_, containerd_, table_,   records_, host_,
                   links_,  volumes_,    streams_, writers_};
  ContainerEndpoints endpoints_{places_, table_, networks_, records_};
  LifecycleDriver driver_{places_, containerd_,
                          table_,  {records_, storage_, tasks_, endpoints_, probes_},
                          crew_,   stop_token()};
  ContainerRenamer renamer_{containerd_, table_, networks_, records_, driver_, crew_, stop_token()};
  OomWatcher ooms_{containerd_, table_, driver_, crew_, stop_token()};
  ContainerAdopter adopter_{places_,  containerd_,        table_,   records_, driver_,
                            volumes_, execs_.processes(), renamer_, images_,  ooms_,
                            crew_};

  // Last: their jobs use all above. What follows from a container's end must not wait for callers,
  // who wait for it.
  Crew callers_{kMostCalls};
  Crew crew_{kMostJobs};
};

}  // namespace shoal::worker
