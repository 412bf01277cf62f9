#include "containers/engine/containers.h"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <thread>

#include "base/runtime/log.h"
#include "containers/containerd/task_calls.h"
#include "containers/endpoints/container_leases.h"
#include "containers/engine/leftovers.h"
#include "containers/host/bind_source.h"
#include "containers/host/host_files.h"
#include "containers/host/runtimes.h"
#include "containers/logs/log_settings.h"
#include "containers/spec/container_spec.h"
#include "containers/spec/resource_update.h"
#include "containers/table/apply_defaults.h"
#include "containers/table/container_policy.h"
#include "containers/table/container_record.h"
#include "containers/table/emit_event.h"
#include "model/spec/runtime.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr std::string_view kByEndpoint = "endpoint:";  // control::AttachRequest::netns
constexpr size_t kShortestId = 12;  // or a name such as "db" would be taken for one
constexpr std::chrono::seconds kPlaceholderKillTime{10};
constexpr std::chrono::milliseconds kPlaceholderPollTime{50};

// Returns the placeholder that ContainerTable::find() has refused, or null.
ContainerPtr find_placeholder(const ContainerTable& table, const std::string& reference) {
  const std::lock_guard lock(table.mutex());
  ContainerPtr by_prefix;
  for (const auto& [id, of] : table.all()) {
    if (!is_placeholder(of->record)) continue;
    if (id == reference || of->spec().name() == reference) return of;
    if (id.starts_with(reference)) by_prefix = of;
  }
  return by_prefix;
}

// Kills the process of a placeholder, and deletes its task. Its endpoints go with the process.
Status end_placeholder_task(Containerd& client, TaskSteps& tasks, const ContainerPtr& of,
                            bool force) {
  const auto deadline = std::chrono::steady_clock::now() + kPlaceholderKillTime;
  while (true) {
    using enum lifecycle::Task::Status;
    const lifecycle::Task task = SHOAL_TRY(tasks.inspect(of));
    if (!task.is_live() && task.status != kUnknown) return tasks.remove(of);
    if (!force) {
      return conflict("cannot remove container " + of->spec().name() +
                      ": it is running; use --force to kill it");
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      return deadline_exceeded("cannot remove container " + of->spec().name() +
                               ": its process did not exit after SIGKILL");
    }
    // These calls fail if the process has just exited.
    (void)signal_process(client, of->id(), "", SIGKILL, true);
    if (task.status == kPaused) (void)tasks.freeze(of, false);
    std::this_thread::sleep_for(kPlaceholderPollTime);
  }
}

}  // namespace

Containers::Containers(RuntimePlaces places, ContainerNetworks networks, ServiceLookup services)
    : places_(std::move(places)),
      networks_(std::move(networks), stopping_.get_token()),
      containerd_(places_.socket, containerd_namespace_of(places_.directory)),
      images_(containerd_, places_.directory + "/incoming", stopping_.get_token(),
              places_.registries),
      table_(places_.directory,
             {[this] { return adopter_.ready(); },
              [this](const ContainerPtr& of) { return driver_.call(of, lifecycle::Settle{}); }},
             stopping_.get_token()),
      writers_(std::move(services), containerd_, table_, images_, volumes_.store()) {
  // The daemon destroys the keeper before this object.
  const auto changed = [this](const EndpointId& id) {
    crew_.post([this, id] { review_owner_of(id); });
  };
  networks_.async().with_leases([changed](ContainerLeases* keeper) {
    if (keeper != nullptr) keeper->watch(changed);
  });
}

void Containers::review_owner_of(const EndpointId& endpoint) {
  std::vector<ContainerPtr> owners;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      if (refers_to(of->record, endpoint)) owners.push_back(of);
    }
  }
  for (const ContainerPtr& of : owners) driver_.post(of, lifecycle::ReviewNetworks{});
}

void Containers::stop() {
  stopping_.request_stop();
  containerd_.stop();
  {
    const std::lock_guard lock(table_.mutex());
    table_.notify();
  }
  driver_.stop();
  callers_.stop();
  crew_.stop();
  execs_.processes().fail_waiters(unavailable("shoald is stopping; the container keeps running"));
}

Result<containers::CreateResponse> Containers::create(const containers::CreateRequest& request) {
  SHOAL_TRY(table_.ready());
  SHOAL_TRY(check_container_spec(request.spec()));
  const auto label_warnings = SHOAL_TRY(check_container_labels(request.spec(), networks_, table_));
  for (const containers::Attachment& each : request.spec().networks()) {
    if (is_task_spec(request.spec()) || !request.spec().network_mode().empty()) break;
    SHOAL_TRY(networks_.check_settings(each.network(), each.spec()));
  }
  const Took took;
  const Images::Found image = SHOAL_TRY(images_.find_for(request.spec()));
  containers::ContainerSpec spec = SHOAL_TRY(host_.complete_spec(request.spec(), *image.config));
  apply_defaults(places_.defaults, spec);
  SHOAL_TRY(find_runtime(places_.runtimes, runtime_of(spec)));
  SHOAL_TRY(complete_log_settings(places_.defaults, spec));
  SHOAL_TRY(links_.resolve(spec));
  const ContainerPtr of = SHOAL_TRY(table_.reserve(std::move(spec)));
  driver_.reconfigure(of);
  SHOAL_TRY(driver_.call(of, lifecycle::Create{}, [&](uint32_t) -> Status {
    SHOAL_TRY(storage_.make(of, image));
    driver_.reconfigure(of);  // The image adds a stop signal and a health check.
    return ok_status();
  }));
  const std::lock_guard turn(of->turn);
  log::info(kLog, "created a container id={} name={} {}", of->id(), of->spec().name(), took.text());
  containers::CreateResponse response;
  response.mutable_warnings()->Add(label_warnings.begin(), label_warnings.end());
  if (request.spec().platform().empty()) {
    response.set_platform_warning(image.image.platform_warning());
  }
  if (request.spec().resources().memory_swap() > 0 && !counts_swap()) {
    response.add_warnings("the swap limit is ignored, because this kernel does not count swap");
  }
  for (const containers::Mount& mount : of->spec().mounts()) {
    const std::string warning = record_bind({places_.directory}, mount);
    if (warning.empty()) continue;
    log::warn(kLog, "a bind may show other files than expected id={} name={} detail={}", of->id(),
              of->spec().name(), warning);
    response.add_warnings(warning);
  }
  if (of->spec().interactive()) {
    const containers::AttachResponse pipes = SHOAL_TRY(streams_.add_client(of));
    response.set_stdin(pipes.stdin());
    response.set_stdout(pipes.stdout());
    response.set_stderr(pipes.stderr());
  }
  const std::lock_guard lock(table_.mutex());
  if (const std::string label = ignored_policy_label(of->record); !label.empty()) {
    response.add_warnings("the image's label " + label +
                          " has no effect: set it on the container, with --label");
  }
  *response.mutable_container() = of->record;
  return response;
}

Result<containers::StartResponse> Containers::start(const containers::StartRequest& request,
                                                    const std::vector<GivenFile>& files,
                                                    const std::function<Status()>& may_run) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  std::unique_lock lock(table_.mutex());
  const lifecycle::Start command{static_cast<size_t>(of->spec().files_size()) != files.size()};
  if (request.attached()) of->awaited = true;
  lock.unlock();
  const Status started = driver_.call(of, command, [&](uint32_t pid) -> Status {
    SHOAL_TRY(give_files(pid, files));
    return may_run ? may_run() : ok_status();
  });
  if (request.attached()) logs_.await_reader(of, started.ok());
  if (!started) return started.error();
  return containers::StartResponse();
}

Result<containers::StopResponse> Containers::stop(const containers::StopRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  std::unique_lock lock(table_.mutex());
  const std::string signal = request.signal().empty() ? of->spec().stop_signal() : request.signal();
  lock.unlock();
  lifecycle::Stop command{.restarting = request.restarting(), .silent = request.removing()};
  if (!signal.empty()) command.signal = SHOAL_TRY(parse_signal(signal));
  if (request.has_timeout()) command.timeout = std::chrono::seconds(request.timeout());
  SHOAL_TRY(driver_.call(of, command));
  return containers::StopResponse();
}

Result<containers::KillResponse> Containers::kill(const containers::KillRequest& request) {
  lifecycle::Kill command;
  if (!request.signal().empty()) command.signal = SHOAL_TRY(parse_signal(request.signal()));
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  SHOAL_TRY(driver_.call(of, command));
  return containers::KillResponse();
}

Result<containers::PauseResponse> Containers::pause(const containers::PauseRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  SHOAL_TRY(driver_.call(of, lifecycle::Pause{}));
  return containers::PauseResponse();
}

Result<containers::UnpauseResponse> Containers::unpause(const containers::UnpauseRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  SHOAL_TRY(driver_.call(of, lifecycle::Unpause{}));
  return containers::UnpauseResponse();
}

Result<containers::RemoveResponse> Containers::remove(const containers::RemoveRequest& request) {
  const Result<ContainerPtr> found = table_.find(request.container());
  if (found) {
    SHOAL_TRY(driver_.call(*found, lifecycle::Remove{request.force(), request.volumes()}));
    return containers::RemoveResponse();
  }
  const bool unreadable = found.error().code == ErrorClass::kDataLoss;
  const ContainerPtr of = unreadable ? find_placeholder(table_, request.container()) : nullptr;
  if (of == nullptr) return found.error();
  // These steps delete only what is named after the ID. No record proves that a volume is its own.
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(end_placeholder_task(containerd_, tasks_, of, request.force()));
  SHOAL_TRY(storage_.remove_snapshot(of, std::nullopt));
  SHOAL_TRY(storage_.delete_record(of));
  storage_.forget(of);
  log::info(kLog, "removed a container whose record is unreadable id={} name={}", of->id(),
            of->spec().name());
  return containers::RemoveResponse();
}

Status Containers::abandon_task(const std::string& id, bool keep_container) {
  const ContainerPtr of = SHOAL_TRY(table_.find(id));
  std::unique_lock turn(of->turn);
  if (!of->is_task()) return ok_status();
  volumes_.keep_anonymous(of);
  if (!keep_container) {
    turn.unlock();
    return driver_.call(of, lifecycle::Remove{.force = true});
  }
  {
    const std::lock_guard lock(table_.mutex());
    auto& labels = *of->record.mutable_spec()->mutable_labels();
    for (auto label = labels.begin(); label != labels.end();) {
      label = label->first.starts_with(kTaskLabels) ? labels.erase(label) : std::next(label);
    }
  }
  log::warn("containers",
            "stopped a task that the managers do not know, and kept its container; remove it if "
            "you do not need its files id={} name={}",
            id, of->spec().name());
  driver_.reconfigure(of);
  return records_.save(of);
}

Result<containers::UpdateResponse> Containers::update(const containers::UpdateRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  SHOAL_TRY(table_.settle(of));
  const std::lock_guard turn(of->turn);
  std::unique_lock lock(table_.mutex());
  if (of->gone) return no_such_container(request.container());
  containers::Container record = of->record;
  const bool runs = of->is_running();
  lock.unlock();
  const std::string context = "Cannot update container " + record.spec().name();
  if (of->is_task() && request.restart().condition() != containers::RestartPolicy::NO) {
    return conflict(context + ": its service restarts it; use `shoal service update`");
  }
  auto spec = updated_spec(record.spec(), request);
  if (!spec) return spec.error().wrap(context);
  *record.mutable_spec() = std::move(*spec);
  if (runs && request.resources().ByteSizeLong() != 0) {
    containerd::UpdateTaskRequest task;
    task.set_container_id(of->id());
    task.mutable_resources()->set_type_url(
        "types.containerd.io/opencontainers/runtime-spec/1/LinuxResources");
    task.mutable_resources()->set_value(SHOAL_TRY(oci_resource_update(
        host_.oci_spec_of(record, of->process, "", of).value(), request.resources())));
    const auto updated = containerd_.call(kUpdateTask, task);
    if (!updated) return updated.error().wrap(context);
  }
  lock.lock();
  *of->record.mutable_spec()->mutable_resources() = record.spec().resources();
  *of->record.mutable_spec()->mutable_restart() = record.spec().restart();
  of->rootfs.clear();  // so that use_space() updates containerd's spec, even for the first start
  emit_event(of->record, "update");
  lock.unlock();
  driver_.reconfigure(of);
  SHOAL_TRY(records_.save(of));
  return containers::UpdateResponse();
}

void Containers::wait(const containers::WaitRequest& request, Done<containers::WaitResponse> done,
                      std::function<bool()> is_abandoned) {
  const Done<int32_t> answer = [done = std::move(done)](const Result<int32_t>& code) {
    if (!code) return done(code.error());
    containers::WaitResponse response;
    response.set_exit_code(*code);
    done(response);
  };
  const auto found = table_.find(request.container());
  if (!found) {
    const std::optional<int32_t> code = table_.departed_exit_code(request.container());
    return code ? answer(*code) : answer(found.error());
  }
  if (!request.exec().empty()) return execs_.processes().wait(*found, request.exec(), answer);
  driver_.request(*found, lifecycle::Wait{}, {answer, {}, true, std::move(is_abandoned)});
}

Status Containers::wait_for(const streams::WaitForRequest& request, Done<int32_t> done,
                            std::function<bool()> is_abandoned) {
  const auto found = table_.find(request.container());
  if (!found) {
    const std::optional<int32_t> code = table_.departed_exit_code(request.container());
    if (!code) return found.error();
    done(*code);
    return ok_status();
  }
  SHOAL_TRY(table_.settle(*found));
  using enum lifecycle::Wait::Until;
  lifecycle::Wait command{kNextExit};
  if (request.condition() == streams::WaitForRequest::NOT_RUNNING) command.until = kNotRunning;
  if (request.condition() == streams::WaitForRequest::REMOVED) command.until = kRemoved;
  driver_.request(*found, command, {std::move(done), {}, true, std::move(is_abandoned)});
  return ok_status();
}

// Returns null unless `reference` names a container with networks of its own.
ContainerPtr Containers::connectable(const std::string& reference) {
  const std::lock_guard lock(table_.mutex());
  const bool named = std::ranges::any_of(
      table_.all(), [&](const auto& each) { return each.second->spec().name() == reference; });
  for (const auto& [id, of] : table_.all()) {
    const bool by_id = !named && reference.size() >= kShortestId && id.starts_with(reference);
    if (!by_id && of->spec().name() != reference) continue;
    return of->spec().network_mode().empty() && !is_placeholder(of->record) ? of : nullptr;
  }
  return nullptr;
}

bool Containers::has_running_with_network() {
  const std::lock_guard lock(table_.mutex());
  return std::ranges::any_of(table_.all(), [](const auto& each) {
    return each.second->is_running() && each.second->spec().network_mode() != "none";
  });
}

Result<std::set<std::string>> Containers::used_networks() {
  std::set<std::string> used;
  if (!has_containers(places_.directory)) return used;
  SHOAL_TRY(table_.ready());
  std::set<std::string> references;
  std::unique_lock lock(table_.mutex());
  for (const auto& [id, of] : table_.all()) {
    if (of->is_task()) continue;
    for (const containers::Attachment& each : of->spec().networks()) {
      references.insert(each.network());
    }
  }
  lock.unlock();
  for (const std::string& reference : references) {
    const Result<FoundNetwork> found = networks_.find_network(reference);
    if (!found && found.error().code == ErrorClass::kUnavailable) return found.error();
    used.insert(found ? found->id : reference);
  }
  return used;
}

template <typename Response, typename Change, typename Otherwise>
void Containers::change_networks(const std::string& reference, Change change, Otherwise otherwise,
                                 const Done<Response>& done) {
  // A daemon that has just started does not know its containers yet.
  std::error_code error;
  const bool known = adopter_.is_done() || !std::filesystem::exists(places_.directory, error);
  if (known && connectable(reference) == nullptr) return otherwise();
  const bool posted = callers_.post([=, this] {
    (void)table_.ready();  // other workloads need no containerd
    const ContainerPtr of = connectable(reference);
    if (of == nullptr) return otherwise();
    Response response;
    const Status changed = driver_.call(of, lifecycle::ChangeNetworks{}, [&](uint32_t) -> Status {
      response = SHOAL_TRY(change(of));
      return ok_status();
    });
    done(changed ? Result<Response>(std::move(response)) : changed.error());
  });
  if (!posted) done(unavailable("shoald is stopping: try again when it runs"));
}

void Containers::connect(control::AttachRequest request,
                         std::chrono::system_clock::time_point deadline,
                         Done<control::AttachResponse> done) {
  const bool by_name = request.netns().starts_with(kByEndpoint) && request.spec().name().empty();
  const auto attach_other_workload = [=, this] {
    const Status valid = check_endpoint_options(request.spec(), {}, table_);
    if (!valid) return done(valid.error());
    networks_.async().attach(request, deadline, done);
  };
  if (!by_name) return attach_other_workload();
  change_networks(
      request.netns().substr(kByEndpoint.size()),
      [=, this](const ContainerPtr& of) { return endpoints_.connect(of, request, deadline); },
      attach_other_workload, done);
}

void Containers::disconnect(const control::DetachRequest& request,
                            const Done<control::DetachResponse>& done) {
  change_networks(
      request.endpoint(),
      [=, this](const ContainerPtr& of) { return endpoints_.disconnect(of, request); },
      [=, this] { networks_.async().detach(request, done); }, done);
}

}  // namespace shoal::worker
