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
// `turn` of a container is held by who changes its state, mutex_ for moments to read and write
// values; the former is taken first.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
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
#include "worker/runtime/containerd/apparmor.h"
#include "worker/runtime/containerd/containerd.h"
#include "worker/runtime/containerd/oci_spec.h"
#include "worker/runtime/exec/exec_table.h"
#include "worker/runtime/files/given_files.h"
#include "worker/runtime/images/images.h"
#include "worker/runtime/logs/log_files.h"
#include "worker/runtime/volumes/volumes.h"
#include "worker/sandbox/naming/project_member.h"

namespace shoal::worker {

struct Container;
struct ContainerMounts;
class ContainerFiles;

class Containers {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  static constexpr size_t kMostContainers = 10'000;
  // At a time; the rest waits. Most calls wait for something, a container to stop among it.
  static constexpr size_t kMostCalls = 256;
  // More starts at once would only make each slower.
  static constexpr size_t kMostJobs = 32;

  struct FoundNetwork {
    std::string id;
    bool publishes = false;  // ports can be published by it
    bool has_host = false;   // "host-gateway" means something on it
    bool is_plugin = false;  // its driver is a plugin, which may publish ports itself
    std::string name{};
    std::vector<std::string> gateways{};  // as in containers::NetworkInfo
    std::string driver{};
  };
  // How a container gets onto networks, as the daemon does it for any workload. Answered on any
  // thread.
  struct Networks {
    std::function<void(control::AttachRequest, std::chrono::system_clock::time_point deadline,
                       Done<control::AttachResponse>)>
        attach;
    std::function<void(control::DetachRequest, Done<control::DetachResponse>)> detach;
    std::function<void(std::string network, Done<FoundNetwork>)> find;
    // Finds this host's endpoint on a network by its name or its full id.
    std::function<void(std::string network, std::string endpoint, Done<common::Endpoint>)>
        find_endpoint;
    // Renames this host's endpoint with that ID.
    std::function<void(std::string id, std::string name, std::function<void(Status)>)> rename{};
    // Must not block. It takes effect before any later DNS query of the container.
    std::function<void(ProjectMember)> report_project{};
  };
  struct Places {
    std::string socket;       // containerd's
    std::string directory;    // as above
    std::string run_dir;      // where NameFileStore writes
    std::string resolv_conf;  // the host's
    std::string logger;       // the program shoal-log
    RegistrySettings registries{};
    // Lets clients that are not root open a pipe below `directory`. It may be empty.
    std::function<Status(const std::string& pipe)> share_pipe{};
    std::string docker_socket{};  // Shoal's Docker API; see docker_socket.h
  };

  Containers(Places places, Networks networks);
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

  // What became of a container. Of two about the same one the higher number is the newer.
  struct News {
    containers::Container container;
    bool gone = false;
    uint64_t number = 0;
  };
  using Listener = std::function<void(const News&)>;
  // Answers with what there is, and tells of every change of a state from now on, of health too, in
  // the place of who was told before. On any thread, while a container may wait for it: who listens
  // notes it down and asks nothing.
  Result<std::vector<News>> follow(Listener listener);
  // What failed meanwhile says nothing of containers.
  bool is_stopping() const { return stopping_.stop_requested(); }
  std::stop_token stop_token() const { return stopping_.get_token(); }

  // For calls.
  Crew& crew() { return callers_; }
  Images& images() { return images_; }
  const Places& places() const { return places_; }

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
  Result<containers::MeasureResponse> measure(const containers::MeasureRequest& request);
  Result<containers::RenameResponse> rename(const containers::RenameRequest& request);
  Result<containers::PauseResponse> pause(const containers::PauseRequest& request);
  Result<containers::UnpauseResponse> unpause(const containers::UnpauseRequest& request);
  Result<containers::UpdateResponse> update(const containers::UpdateRequest& request);
  Result<containers::TopResponse> top(const containers::TopRequest& request);
  Result<containers::StatsResponse> stats(const containers::StatsRequest& request);
  Result<containers::ListResponse> list(const containers::ListRequest& request);
  Result<containers::InspectResponse> inspect(const containers::InspectRequest& request);
  Result<containers::ExecResponse> exec(const containers::ExecRequest& request);
  Result<containers::StartExecResponse> start_exec(const containers::StartExecRequest& request);
  Result<containers::CloseInputResponse> close_input(const containers::CloseInputRequest& request);
  Result<containers::ResizeResponse> resize(const containers::ResizeRequest& request);
  Result<containers::AttachResponse> attach(const containers::AttachRequest& request);
  Result<containers::CreateVolumeResponse> create_volume(
      const containers::CreateVolumeRequest& request);
  Result<containers::ListVolumesResponse> list_volumes(
      const containers::ListVolumesRequest& request);
  Result<containers::RemoveVolumeResponse> remove_volume(
      const containers::RemoveVolumeRequest& request);
  // Answers once the container has ended and, with auto_remove, has been removed. May block.
  void wait(const containers::WaitRequest& request, Done<containers::WaitResponse> done);

  // The calls of streams.proto.
  Result<streams::OpenAttachResponse> open_attach(const streams::OpenAttachRequest& request);
  Result<streams::CloseAttachResponse> close_attach(const streams::CloseAttachRequest& request);
  Result<streams::CreateExecResponse> create_exec(const streams::CreateExecRequest& request);
  Result<streams::PrepareExecResponse> prepare_recorded_exec(
      const streams::PrepareExecRequest& request);
  Result<streams::InspectExecResponse> inspect_exec(const streams::InspectExecRequest& request);
  Result<streams::ResizeExecResponse> resize_exec(const streams::ResizeExecRequest& request);
  // Returns when the wait is registered. `done` then receives the exit code, possibly before the
  // return. It may be dropped once `is_abandoned`, which must not block, returns true.
  Status wait_for(const streams::WaitForRequest& request, Done<int32_t> done,
                  std::function<bool()> is_abandoned);

  // Without `with_mounts`, the result can only list the container's changes.
  Result<std::unique_ptr<ContainerFiles>> open_files(const std::string& reference,
                                                     bool with_mounts);

  // A user's attach and detach. Those that name a container (`network connect` and `disconnect`)
  // change which networks it is on, for its next starts too; all others are Networks' alone.
  void connect(control::AttachRequest request, std::chrono::system_clock::time_point deadline,
               Done<control::AttachResponse> done);
  void disconnect(control::DetachRequest request, Done<control::DetachResponse> done);

  // The log of a container, which is not removed while one of these is there.
  class LogView {
   public:
    ~LogView();
    LogView(const LogView&) = delete;
    LogView& operator=(const LogView&) = delete;

    LogReader& reader() { return reader_; }
    // Whether there may be more. Ask before the last read.
    bool is_running() const;
    // The same, and of one that has not started yet.
    bool may_run() const;
    // The expanded value of --log-opt tag, or empty.
    std::string tag() const;

   private:
    friend class Containers;
    LogView(Containers& containers, std::shared_ptr<Container> of, LogReader reader);
    Containers& containers_;
    const std::shared_ptr<Container> of_;
    LogReader reader_;
  };
  Result<std::unique_ptr<LogView>> logs(const containers::LogsRequest& request);

 private:
  using Ptr = std::shared_ptr<Container>;
  // A container that was removed because of auto_remove. Its client may still ask for its exit code
  // and its log.
  struct Departed {
    int32_t exit_code = 0;
    std::weak_ptr<Container> container;  // expires when the removal and all readers are done
  };

  // Returns `response` once its client can open the pipes that it names.
  template <typename Response>
  Result<Response> with_shared_pipes(Response response) const {
    for (const std::string& pipe : {response.stdin(), response.stdout(), response.stderr()}) {
      if (!pipe.empty() && places_.share_pipe) SHOAL_TRY(places_.share_pipe(pipe));
    }
    return response;
  }

  // containers_attach.cc
  static Status check_responsive(const Container& container, std::string_view action);
  bool has_direct_pipes(const Ptr& of) const;
  std::vector<std::string> logger_hook(const containers::Container& record) const;
  Status connect_streams(const Ptr& of, containerd::CreateTaskRequest& request);
  Result<containers::AttachResponse> add_client(const Ptr& of);
  void hang_up_clients(const Ptr& of);
  Status close_shim_input(const Ptr& of, const std::string& exec);
  Status resize_terminal(const Ptr& of, const std::string& exec, uint32_t height, uint32_t width);

  // containers_wait.cc
  std::optional<int32_t> departed_exit_code(const std::string& id);
  void tell_watchers(const Ptr& of, const Status& removal = ok_status());
  void tell_waiters(const Ptr& of);

  // containers_user_execs.cc
  Result<Ptr> exec_target(const std::string& reference);
  Status claim_exec(const streams::PrepareExecRequest& request,
                    streams::PrepareExecResponse& response);
  void make_room_for_exec_output(const Ptr& of, const std::string& exec) const;
  void discard_exec_output(const Ptr& of, const std::string& exec, Duration waited = {});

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
  void adopt_execs(const Ptr& of);
  void reap_exec(const Ptr& of, const std::string& exec, Duration waited = {});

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

  // containers_files.cc
  Result<ContainerMounts> mount_stopped(const Ptr& of,
                                        const std::vector<containerd::Mount>& rootfs);

  // containers_links.cc
  Status resolve_links(containers::ContainerSpec& spec);
  Status update_link_variables(const Ptr& of);
  Result<std::vector<std::string>> link_variables_of(const Ptr& of, const std::string& link,
                                                     const std::string& bridge);

  // containers_logs.cc
  Result<Ptr> find_log(const std::string& reference);
  void remove_unread_log(const Ptr& of);

  // containers.cc
  static std::string new_id();
  Result<Ptr> find(const std::string& reference);
  Result<Ptr> running(const std::string& reference);
  Result<Ptr> reserve(containers::ContainerSpec spec);
  Status make(const Ptr& of, const Images::Found& image);
  // `netns`: path of its network namespace; empty: a new one.
  google::protobuf::Any oci_spec_of(const containers::Container& record, const OciProcess& process,
                                    const std::string& netns, const Ptr& names_of) const;
  Status save(const Ptr& of);  // logs its error, too
  Status remove_now(const Ptr& of);
  void remove_if_unwanted(const Ptr& of, Duration waited = {});
  std::string directory_of(const Ptr& of) const;
  std::string io_of(const Ptr& of) const { return directory_of(of) + "/io/"; }
  void tell(const Ptr& of);  // with mutex_ free

  // containers_host.cc
  Result<containers::ContainerSpec> complete_spec(containers::ContainerSpec spec,
                                                  const ImageConfig& image);
  Status prepare_host(const containers::ContainerSpec& spec,
                      const std::vector<containerd::Mount>& rootfs, OciProcess& process);
  Status prepare_start(const Ptr& of);
  void restore_tmpfs_modes(const Ptr& of, uint32_t pid) const;
  void use_host(const containers::ContainerSpec& spec, OciContainer& container) const;

  // containers_volumes.cc
  Status inherit_volumes(containers::ContainerSpec& spec);
  Status name_volumes(const ImageConfig& image, containers::ContainerSpec& spec) const;
  Status make_volumes(const containers::ContainerSpec& spec,
                      const std::vector<containerd::Mount>& rootfs);
  Status acquire_volumes(const Ptr& of);
  void release_volumes(const Ptr& of);
  void set_volumes_disposable(const Ptr& of, bool disposable);
  void dispose_of_volumes(const Ptr& of);
  void recover_volumes();
  std::vector<std::string> users_of(const std::string& volume);

  // containers_run.cc
  Status begin(const Ptr& of, const std::vector<GivenFile>& files = {});
  Status begin_task(const Ptr& of, const std::vector<GivenFile>& files);
  Result<uint32_t> create_task(const Ptr& of);
  Status end_task(const Ptr& of, bool has_exited = false);  // logs its error, too
  void watch(const Ptr& of, uint64_t run, Duration waited = {});
  void ended(const Ptr& of, uint64_t run, int32_t exit_code);
  void restart_later(const Ptr& of, uint64_t run, Duration delay);
  Status signal(const Ptr& of, const std::string& exec, uint32_t signal, bool all);
  bool wait_for_end(const Ptr& of, uint64_t run, Duration time);
  Status wait_for_kill(const Ptr& of, uint64_t run);

  // containers_networks.cc
  void note_networks(const Ptr& of);
  void report_project(const Container& container) const;  // with mutex_ held
  Status attach_all(const Ptr& of, uint32_t pid);
  void detach_all(const Ptr& of);
  Status link_names(const Ptr& of, uint32_t pid) const;
  Status use_space(const Ptr& of);
  Result<control::AttachResponse> attach_one(control::AttachRequest request,
                                             std::chrono::system_clock::time_point deadline);
  Result<control::DetachResponse> detach_one(control::DetachRequest request);
  Result<FoundNetwork> find_network(const std::string& network);
  Result<common::Endpoint> find_endpoint(const std::string& network, const std::string& endpoint);
  bool is_same_network(const std::string& one, const std::string& other);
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

  // containers_exec.cc
  Result<std::string> prepare_exec(const Ptr& of, const containers::ExecRequest& request,
                                   containers::ExecResponse& response, char kind,
                                   const streams::Exec* recorded = nullptr);
  void watch_exec(const Ptr& of, const std::string& exec, Duration waited = {});
  void wait_for_exec(const Ptr& of, std::string exec, const Done<int32_t>& done);
  void exec_ended(const Ptr& of, const std::string& exec, int32_t exit_code);
  void forget_exec(const Ptr& of, const std::string& exec);

  const Places places_;
  const Networks networks_;
  std::stop_source stopping_;
  Containerd containerd_;
  Images images_;

  std::mutex volumes_turn_;  // of who makes or removes one; taken before mutex_
  Volumes volumes_;
  AppArmor apparmor_{places_.directory};

  std::mutex adopting_;
  std::atomic<bool> adopted_{false};

  mutable std::mutex mutex_;  // guards all below, and the values of containers
  std::condition_variable changed_;
  std::map<std::string, Ptr> containers_;     // by id
  std::map<std::string, Departed> departed_;  // by id
  std::deque<std::string> departures_;        // the keys of departed_, oldest first
  // The OCI specs of the containers whose records cannot be read, by id. They keep their volumes.
  std::map<std::string, std::string> unreadable_;
  ExecTable exec_table_;
  std::shared_ptr<const Listener> listener_;
  uint64_t news_ = 0;  // told so far

  // Last: their jobs use all above. What follows from a container's end must not wait for callers,
  // who wait for it.
  Crew callers_{kMostCalls};
  Crew crew_{kMostJobs};
};

}  // namespace shoal::worker
