#include "api/libnetwork/watcher.h"

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include <algorithm>

#include "api/backend/external_sysctls.h"
#include "api/docker/http/connection.h"
#include "base/runtime/log.h"

namespace shoal::api::libnetwork {
namespace {

constexpr size_t kMaxInspections = 64;
constexpr std::chrono::seconds kApiTimeout{30};
// This is longer than dockerd takes to shut down. A connection during the shutdown would make
// systemd start the daemon again.
constexpr std::chrono::seconds kReconnectPause{30};
constexpr std::chrono::seconds kRecheckInterval{3};

// The filters are {"event":["connect","rename","destroy"],"type":["container","network"]}. dockerd
// sends the headers before it subscribes, and `since` replays what happens in between.
std::string events_target() {
  const time_t now = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  return "/events?since=" + std::to_string(now - 1) +
         "&filters=%7B%22event%22:%5B%22connect%22,%22rename%22,%22destroy%22%5D,"
         "%22type%22:%5B%22container%22,%22network%22%5D%7D";
}

}  // namespace

Watcher::Watcher(Context& context, UniqueFd wake)
    : context_(context), wake_(std::move(wake)), thread_(&Watcher::run, this) {
  pthread_setname_np(thread_.native_handle(), "shoal-dockerd");
}

Watcher::~Watcher() { thread_.join(); }

void Watcher::attach(const Dockerd& dockerd) {
  const std::lock_guard lock(mutex_);
  // With dockerd-socket, any caller passes for the daemon, also an operator's curl.
  if (dockerd_.pid == 0 || instance_of(dockerd_.pid) != dockerd_.instance) dockerd_ = dockerd;
  attached_ = true;
  eventfd_write(wake_.get(), 1);
}

void Watcher::check_after(Duration delay) {
  const std::lock_guard lock(mutex_);
  check_at_ = std::min(check_at_, docker::monotonic_now() + delay);
  eventfd_write(wake_.get(), 1);
}

void Watcher::reconcile_now() {
  const std::lock_guard lock(mutex_);
  reconcile_ = true;
  eventfd_write(wake_.get(), 1);
}

bool Watcher::wait(int socket, Instant deadline) {
  std::vector<pollfd> fds = {
      {context_.stopping(), POLLIN, 0}, {wake_.get(), POLLIN, 0}, {socket, POLLIN, 0}};
  for (const Inspection& each : inspections_) {
    fds.push_back({each.request.socket(), POLLIN, 0});
    deadline = std::min(deadline, each.deadline);
  }
  poll(fds.data(), fds.size(), milliseconds_until(deadline));
  eventfd_t ignored = 0;
  eventfd_read(wake_.get(), &ignored);
  return fds[0].revents == 0;
}

bool Watcher::has_networks(const Dockerd& dockerd) {
  const std::lock_guard lock(context_.mutex);
  return !context_.inventory.networks_of(dockerd.socket).empty();
}

void Watcher::run() {
  Instant retry_at = Instant::max();
  std::string last_error;
  while (context_.sleep({})) {
    std::unique_lock lock(mutex_);
    const Dockerd dockerd = dockerd_;
    const bool attached = std::exchange(attached_, false);
    lock.unlock();
    if (!attached && docker::monotonic_now() < retry_at) {
      wait(-1, retry_at);
      continue;
    }
    const bool retrying = std::exchange(retry_at, Instant::max()) != Instant::max() && !attached;
    if (instance_of(dockerd.pid) != dockerd.instance || !has_networks(dockerd)) continue;
    const Status followed = follow(dockerd);
    inspections_.clear();
    queue_.clear();
    if (followed || !context_.sleep({})) continue;
    retry_at = docker::monotonic_now() + kReconnectPause;
    // The first failure is normal when dockerd stops.
    const std::string& error = followed.error().message;
    if (!retrying) {
      log::info(kLog, "disconnected from dockerd socket={} reason={}", dockerd.socket, error);
      last_error.clear();
    } else if (std::exchange(last_error, error) != error) {
      log::warn(kLog, "cannot read container names from dockerd socket={} error={}", dockerd.socket,
                error);
    }
  }
}

// Returns without an error when there is nothing more to follow.
Status Watcher::follow(const Dockerd& dockerd) {
  DockerRequest events = SHOAL_TRY(DockerRequest::send(dockerd, events_target()));
  reconcile_now();
  while (has_networks(dockerd)) {
    std::unique_lock lock(mutex_);
    if (dockerd_.instance != dockerd.instance) break;
    attached_ = false;
    // dockerd answers only after it has restored its containers, which can take minutes.
    const Instant deadline = events.status() == 0 ? Instant::max() : check_at_;
    lock.unlock();
    if (!wait(events.socket(), deadline)) break;
    SHOAL_TRY(read_events(dockerd, events));
    if (events.status() == 0) continue;
    if (const Status done = reconcile_if_due(dockerd); !done) {
      log::debug(kLog, "cannot compare the endpoints with Docker's error={}", done.error().message);
      context_.sleep(kRecheckInterval);
      reconcile_now();
    }
    std::erase_if(inspections_, [this](Inspection& each) { return !continue_inspection(each); });
    SHOAL_TRY(start_inspections(dockerd));
  }
  // A network may have been created since the loop's test.
  const std::lock_guard lock(mutex_);
  attached_ = true;
  return ok_status();
}

Status Watcher::reconcile_if_due(const Dockerd& dockerd) {
  const auto is_unsettled = [&] {
    const std::lock_guard lock(context_.mutex);
    return context_.inventory.is_unsettled(dockerd.socket);
  };
  std::unique_lock lock(mutex_);
  const bool requested = std::exchange(reconcile_, false);
  const bool due = check_at_ <= docker::monotonic_now();
  if (due) check_at_ = Instant::max();
  lock.unlock();
  if (!requested && !(due && is_unsettled())) return ok_status();
  SHOAL_TRY(context_.load_endpoints());
  std::unique_lock shared(context_.mutex);
  const std::vector<std::string> networks = context_.inventory.networks_of(dockerd.socket);
  shared.unlock();
  for (const std::string& id : networks) {
    const Context::Reconciled done = SHOAL_TRY(context_.reconcile(dockerd, id, kApiTimeout));
    for (const std::string& container : done.unnamed) enqueue(container);
  }
  if (is_unsettled()) check_after(kRecheckInterval);
  return ok_status();
}

Status Watcher::read_events(const Dockerd& dockerd, DockerRequest& events) {
  const bool was_waiting = events.status() == 0;
  const bool ended = SHOAL_TRY(events.receive());
  if (events.status() != 0 && events.status() != 200) {
    return unavailable("GET /events returned status " + std::to_string(events.status()));
  }
  if (ended) return unavailable("dockerd closed the connection");
  if (was_waiting && events.status() != 0) {
    log::info(kLog, "connected to dockerd socket={} pid={}", dockerd.socket, dockerd.pid);
  }
  while (const std::optional<std::string> line = events.take_line()) {
    const JsonInput event = SHOAL_TRY(JsonInput::parse(*line));
    const std::string action = event["Action"].string();
    const std::string id = event["Actor"]["ID"].string();
    if (action == "rename") enqueue(id);
    std::unique_lock lock(context_.mutex);
    if (context_.inventory.find_network(id) == nullptr) continue;
    lock.unlock();
    if (action == "connect") enqueue(event["Actor"]["Attributes"]["container"].string());
    if (action == "destroy") reconcile_now();
  }
  return ok_status();
}

void Watcher::enqueue(const std::string& container) {
  if (std::ranges::count(queue_, container) == 0) queue_.push_back(container);
}

Status Watcher::start_inspections(const Dockerd& dockerd) {
  for (auto next = queue_.begin(); next != queue_.end() && inspections_.size() < kMaxInspections;) {
    // An earlier answer must not overwrite a later one.
    if (std::ranges::count(inspections_, *next, &Inspection::container) > 0) {
      ++next;
      continue;
    }
    DockerRequest request =
        SHOAL_TRY(DockerRequest::send(dockerd, "/containers/" + *next + "/json"));
    inspections_.push_back({*next, std::move(request), docker::monotonic_now() + kApiTimeout});
    next = queue_.erase(next);
  }
  return ok_status();
}

// Returns whether the inspection is still under way.
bool Watcher::continue_inspection(Inspection& inspection) {
  const Result<bool> complete = inspection.request.receive();
  if (complete && !*complete && docker::monotonic_now() < inspection.deadline) return true;
  const Result<JsonInput> container = inspection.request.json();
  if (container) {
    apply_names(*container);
  } else if (complete && !*complete) {
    enqueue(inspection.container);  // Docker still holds the container's lock.
  } else if (container.error().code != ErrorClass::kNotFound) {
    check_after(kRecheckInterval);
  }
  return false;
}

void Watcher::apply_names(const JsonInput& container) {
  const auto all = parse_container_names(container);
  if (!all) return log::warn(kLog, "cannot read a container's names error={}", all.error().message);
  bool disables_ipv6 = false;
  for (const auto& [key, value] : container["HostConfig"]["Sysctls"].members()) {
    if (container_sysctl_disables_ipv6(key, value.string())) disables_ipv6 = true;
  }
  for (const auto& [id, names] : *all) {
    std::unique_lock lock(context_.mutex);
    const DockerEndpoint* const known = context_.inventory.find_endpoint(id);
    if (known == nullptr) continue;
    external::UpdateExternalRequest request;
    *request.mutable_owner() = known->record.owner();
    *request.mutable_names() = names;
    request.set_disable_ipv6(disables_ipv6);
    lock.unlock();
    const Result<DockerEndpoint> updated = context_.update(request);
    const bool refused = !updated && updated.error().code == ErrorClass::kInvalidArgument;
    if (refused) {
      log::warn(kLog, "cannot publish a container's names container={} error={}", names.name(),
                updated.error().message);
    }
    lock.lock();
    if (DockerEndpoint* const endpoint = context_.inventory.find_endpoint(id)) {
      endpoint->confirmed = true;
      endpoint->named = updated || refused;
      endpoint->container = endpoint->named ? names.name() : "";
    }
    lock.unlock();
    if (!updated && !refused) check_after(kRecheckInterval);
  }
}

}  // namespace shoal::api::libnetwork
