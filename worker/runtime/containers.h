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
//     DIRECTORY/volumes/    see volumes.h
//
// Its paths are given to containerd, which must see them as this process does.
//
// A start makes the process without running it (tasks.Create): its network namespace is there, is
// put on its networks as `shoal attach --pid` would, and only then the program begins.
//
// Thread rule: calls that return a Result block, and belong on crew(); others do not. Two locks:
// `turn` of a container is held by who changes its state, the table's for moments to read and write
// values; the former is taken first.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/runtime/crew.h"
#include "proto/container_control.pb.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"
#include "worker/runtime/container_links.h"
#include "worker/runtime/container_reports.h"
#include "worker/runtime/container_table.h"
#include "worker/runtime/containerd/container_host.h"
#include "worker/runtime/containerd/containerd.h"
#include "worker/runtime/exec/container_streams.h"
#include "worker/runtime/exec/execs.h"
#include "worker/runtime/exec/health_probes.h"
#include "worker/runtime/files/file_access.h"
#include "worker/runtime/files/given_files.h"
#include "worker/runtime/images/images.h"
#include "worker/runtime/logs/container_logs.h"
#include "worker/runtime/network_calls.h"
#include "worker/runtime/places.h"
#include "worker/runtime/volumes/container_volumes.h"

namespace shoal::worker {

class Containers {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  // At a time; the rest waits. Most calls wait for something, a container to stop among it.
  static constexpr size_t kMostCalls = 256;
  // More starts at once would only make each slower.
  static constexpr size_t kMostJobs = 32;

  Containers(RuntimePlaces places, ContainerNetworks networks);
  ~Containers() { stop(); }

  // Containers go on. Calls under way are answered, with kUnavailable where they are not done;
  // later ones are not taken. Blocks; safe to call twice.
  void stop();

  // Finds what there is, and starts what its policy says. Does not block; until containerd answers,
  // calls try again.
  void start();

  // Stops all containers as a shutdown of the host does, and unmounts their volumes. The records
  // stay unchanged. It blocks, continues after errors, and must be the only call on this object.
  std::vector<Error> shut_down();
  // Stops all containers for a shutdown of the host, while a daemon may be running in another
  // process. It saves the exits that no daemon saves. The rules of shut_down() apply.
  std::vector<Error> stop_with_host(const std::function<bool()>& daemon_runs);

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
  const RuntimePlaces& places() const { return places_; }

  Result<containers::CreateResponse> create(const containers::CreateRequest& request);
  // `files`: one for each of its spec's, in their order. Else it is not started: tasks alone have
  // them.
  Result<containers::StartResponse> start(const containers::StartRequest& request,
                                          const std::vector<GivenFile>& files = {});
  Result<containers::StopResponse> stop(const containers::StopRequest& request);
  Result<containers::KillResponse> kill(const containers::KillRequest& request);
  Result<containers::RemoveResponse> remove(const containers::RemoveRequest& request);
  // For the container of a task that no user removed: its anonymous volumes become named ones. The
  // container is killed and removed or, with `keep_container`, loses only its task's labels.
  Status abandon_task(const std::string& id, bool keep_container);
  Result<containers::RenameResponse> rename(const containers::RenameRequest& request);
  Result<containers::PauseResponse> pause(const containers::PauseRequest& request);
  Result<containers::UnpauseResponse> unpause(const containers::UnpauseRequest& request);
  Result<containers::UpdateResponse> update(const containers::UpdateRequest& request);
  // Answers once the container has ended and, with auto_remove, has been removed. May block.
  void wait(const containers::WaitRequest& request, Done<containers::WaitResponse> done);
  // Returns when the wait is registered. `done` then receives the exit code, possibly before the
  // return. It may be dropped once `is_abandoned`, which must not block, returns true.
  Status wait_for(const streams::WaitForRequest& request, Done<int32_t> done,
                  std::function<bool()> is_abandoned);

  // A user's attach and detach. Those that name a container (`network connect` and `disconnect`)
  // change which networks it is on, for its next starts too; all others are Networks' alone.
  void connect(control::AttachRequest request, std::chrono::system_clock::time_point deadline,
               Done<control::AttachResponse> done);
  void disconnect(control::DetachRequest request, Done<control::DetachResponse> done);

 private:
  using Ptr = ContainerPtr;

  // containers_wait.cc
  void tell_watchers(const Ptr& of, const Status& removal = ok_status());
  void tell_waiters(const Ptr& of);

  // containers_adopt.cc
  Status ready();
  Status adopt();
  void adopt_one(const containerd::Container& stored, const containerd::Process* listed);
  Status settle(const Ptr& of);
  void settle_later(const Ptr& of, Duration waited = {});
  void resume(const Ptr& of, const containerd::Process* task);
  void recover_endpoints(const Ptr& of, uint64_t run, Duration waited = {});

  // containers_leftovers.cc
  void remove_leftovers(const std::set<std::string>& stored);
  void remove_leftover(const std::string& id, bool has_snapshot);
  void mark_removed(const Ptr& of) const;
  void finish_removal(const std::string& id);

  // containers_events.cc
  void follow_events(Duration waited = {});
  void on_oom(const containerd::Envelope& envelope);
  void find_missed_ooms();
  Result<bool> has_oom_kills(const Ptr& of);
  void note_oom(const Ptr& of, uint64_t run);
  void emit_kill(const Ptr& of, uint64_t run, uint32_t signal);

  // containers_rename.cc
  Status rename_now(const Ptr& of, const std::string& name, std::string& old_name,
                    std::vector<Ptr>& dependents);
  void follow_rename(const Ptr& dependent, const std::string& id, const std::string& from,
                     const std::string& to);
  void restore_endpoint_names(const Ptr& of, Duration waited = {});
  void restore_endpoint_names_later(const Ptr& of, Duration waited = {});

  // containers_shutdown.cc
  Status delete_stopped_task(const std::string& id, const std::vector<containers::Volume>& volumes);

  // containers_pause.cc
  Status thaw(const Ptr& of);
  void thaw_for_signal(const Ptr& of, uint32_t signal);

  // containers.cc
  Status make(const Ptr& of, const Images::Found& image);
  Status save(const Ptr& of);  // logs its error, too
  Status remove_now(const Ptr& of);
  void remove_if_unwanted(const Ptr& of, Duration waited = {});

  // containers_run.cc
  Status begin(const Ptr& of, const std::vector<GivenFile>& files = {});
  Status begin_task(const Ptr& of, const std::vector<GivenFile>& files);
  Result<uint32_t> create_task(const Ptr& of);
  Status end_task(const Ptr& of, bool has_exited = false);  // logs its error, too
  void watch(const Ptr& of, uint64_t run);
  void ended(const Ptr& of, uint64_t run, int32_t exit_code);
  void restart_later(const Ptr& of, uint64_t run, Duration delay);
  Status signal(const Ptr& of, uint32_t signal, bool all);
  Status wait_for_kill(const Ptr& of, uint64_t run);

  // containers_networks.cc
  void note_networks(const Ptr& of);
  void report_project(const Container& container) const;  // with the table's lock held
  Status attach_all(const Ptr& of, uint32_t pid);
  void detach_all(const Ptr& of);
  Status link_names(const Ptr& of, uint32_t pid) const;
  Status use_space(const Ptr& of);
  std::vector<containers::Attachment> share_out(std::vector<containers::Attachment> all,
                                                bool has_run);
  bool after_adoption(std::function<void()> job);
  Ptr connectable(const std::string& reference);
  Result<control::AttachResponse> connect_now(const Ptr& of, const control::AttachRequest& request,
                                              std::chrono::system_clock::time_point deadline);
  Result<control::DetachResponse> disconnect_now(const Ptr& of,
                                                 const control::DetachRequest& request);

  // containers_health.cc
  void check_later(const Ptr& of, uint64_t run);
  void check_health(const Ptr& of, uint64_t run);
  void checked(const Ptr& of, uint64_t run, containers::HealthCheckResult result);

  const RuntimePlaces places_;
  std::stop_source stopping_;
  const NetworkCalls networks_;
  Containerd containerd_;
  Images images_;
  ContainerTable table_;
  ContainerVolumes volumes_{places_, table_, stop_token()};
  ContainerHost host_{places_, containerd_.space(), table_, volumes_, stop_token()};
  ContainerLinks links_{table_, networks_};
  Execs execs_{places_, containerd_, table_, crew_};
  HealthProbes probes_{table_, execs_.processes(), crew_};
  ContainerStreams streams_{places_, containerd_, table_, execs_.processes()};
  ContainerLogs logs_{table_, crew_};
  FileAccess files_{places_, containerd_, table_, host_, volumes_, stop_token()};
  ContainerReports reports_{containerd_, table_, execs_, stop_token()};

  std::mutex adopting_;
  std::atomic<bool> adopted_{false};

  // Last: their jobs use all above. What follows from a container's end must not wait for callers,
  // who wait for it.
  Crew callers_{kMostCalls};
  Crew crew_{kMostJobs};
};

}  // namespace shoal::worker
