#include "worker/kernel/endpoint_set.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <utility>

#include "worker/kernel/look.h"

namespace shoal::worker {
namespace {

// A host that checks all endpoints in every period keeps all their sockets open. A larger one keeps
// this many, which cover an attach and the check that its notifications cause.
constexpr size_t kOpenHandles = 4;
// Where the kernel notifies the usual end of a namespace, its name is checked once in this many
// periods. That finds a process that moved to another namespace, or a directory that was renamed.
constexpr size_t kNameCheckPeriods = 8;

bool is_small_host(size_t endpoints) { return scan_slice_size(endpoints) == endpoints; }

}  // namespace

Result<EndpointHandle*> EndpointSet::ensure(const EndpointId& id, const NamespaceRef& space,
                                            const vxlan::NamespaceIdentity& host) {
  if (EndpointHandle* const held = find(id)) return held;
  EndpointHandle handle = SHOAL_TRY(EndpointHandle::open(space));
  if (handle.opened.fd.identity() != host) {
    handle.rules_watched = SHOAL_TRY(namespaces_.add(id, handle.opened.fd));
  }
  // The periodic pass polls a process that is not watched.
  if (handle.process && !watch_process(id, handle.process->get())) handle.process.reset();
  handles_.emplace(id, std::move(handle));
  return find(id);
}

Status EndpointSet::watch_process(const EndpointId& id, int pidfd) {
  if (!processes_.contains(pidfd)) {
    const uint64_t token = SHOAL_TRY(watches_.add(pidfd, WatchSet::Tell::kOnce));
    processes_[pidfd].token = token;
    pidfds_.emplace(token, pidfd);
  }
  processes_.at(pidfd).endpoints.insert(id);
  return ok_status();
}

void EndpointSet::unwatch_process(const EndpointId& id, int pidfd) {
  Process& process = processes_.at(pidfd);
  process.endpoints.erase(id);
  if (!process.endpoints.empty()) return;
  // Another set may keep the descriptor open.
  watches_.remove(pidfd);
  pidfds_.erase(process.token);
  processes_.erase(pidfd);
}

EndpointHandle* EndpointSet::find(const EndpointId& id) {
  const auto found = handles_.find(id);
  if (found == handles_.end()) return nullptr;
  use(id);
  return &found->second;
}

void EndpointSet::use(const EndpointId& id) {
  if (!in_use_.empty() && in_use_.front() == id) return;
  std::erase(in_use_, id);
  in_use_.push_front(id);
  while (in_use_.size() > kOpenHandles && !is_small_host(handles_.size())) {
    close_sockets(handles_.at(in_use_.back()));
    in_use_.pop_back();
  }
}

void EndpointSet::close_sockets(EndpointHandle& handle) {
  handle.socket.rest();
  // Closing a packet socket waits for an RCU grace period.
  if (handle.announcer.valid()) closer_.close(std::exchange(handle.announcer, UniqueFd()));
}

const EndpointHandle* EndpointSet::find(const EndpointId& id) const {
  const auto found = handles_.find(id);
  return found == handles_.end() ? nullptr : &found->second;
}

void EndpointSet::erase(const EndpointId& id) { take(id); }

std::shared_ptr<EndpointHandle> EndpointSet::take(const EndpointId& id) {
  const auto found = handles_.find(id);
  if (found == handles_.end()) return nullptr;
  close_sockets(found->second);
  auto handle = std::make_shared<EndpointHandle>(std::move(found->second));
  namespaces_.remove(id);
  if (handle->process) unwatch_process(id, handle->process->get());
  std::erase(in_use_, id);
  deferred_.erase(id);
  stirred_.erase(id);
  ended_.erase(id);
  handles_.erase(found);
  return handle;
}

bool EndpointSet::handle_event(uint64_t token) {
  if (const auto pidfd = pidfds_.find(token); pidfd != pidfds_.end()) {
    const std::set<EndpointId>& endpoints = processes_.at(pidfd->second).endpoints;
    ended_.insert(endpoints.begin(), endpoints.end());
    return true;
  }
  bool stirred = false;
  namespaces_.read(token, [&](const EndpointId& id, EndpointWatch::Change change) {
    using enum EndpointWatch::Change;
    if (change == kDnsRules || change == kLost) handles_.at(id).rules_changed = true;
    // A workload replaces a route in several steps, and a routing daemon changes routes all the
    // time. Neither it nor a flood of notifications may cause more than one check in each period.
    if (change == kInterface || change == kDnsRules) {
      stirred_.insert(id);
      stirred = true;
    } else {
      deferred_.insert(id);
    }
    // A check that is due anyway covers the routes too.
    if (stirred_.contains(id)) deferred_.erase(id);
  });
  return stirred;
}

bool EndpointSet::mounts_changed() {
  if (!mounts_.valid()) {
    mounts_ = UniqueFd(open("/proc/self/mounts", O_RDONLY | O_CLOEXEC));
    return true;
  }
  // The kernel reports a change to one poll() only (proc_pid_mounts(5)).
  pollfd watched{mounts_.get(), POLLPRI, 0};
  return poll(&watched, 1, 0) != 0;
}

std::map<EndpointId, std::string> EndpointSet::take_ended(bool everywhere) {
  std::map<EndpointId, std::string> out;
  const auto look = [&](const EndpointId& id, const EndpointHandle& handle) {
    const Status there = still_there(handle.opened.ref);
    const bool ended = ended_.contains(id);
    const bool missing = !there.ok() && there.error().code == ErrorClass::kNotFound;
    if (!missing && !ended) return;
    out[id] = missing ? there.error().message
                      : "process " + std::to_string(handle.opened.ref.pid) + " exited";
  };
  for (const EndpointId& id : ended_) look(id, handles_.at(id));
  if (everywhere) {
    const bool unmounted = mounts_changed();
    const bool all = is_small_host(handles_.size());
    size_t turn = ++periods_;
    for (const auto& [id, handle] : handles_) {
      const bool notified = handle.process || (handle.bind_mounted && !unmounted);
      if (++turn % kNameCheckPeriods == 0 || all || !notified) look(id, handle);
    }
    stirred_.merge(deferred_);
    deferred_.clear();
  }
  ended_.clear();
  return out;
}

bool EndpointSet::mark_gone(const EndpointId& id, const NamespaceRef& space,
                            const std::string& reason) {
  erase(id);
  return gone_.emplace(id, Gone{space, reason}).second;
}

void EndpointSet::add_gone_to(std::map<EndpointId, Error>& errors) const {
  for (const auto& [id, gone] : gone_) errors[id] = not_found(gone.reason);
}

void EndpointSet::remove_gone_from(std::map<EndpointId, Error>& errors) const {
  for (const auto& [id, gone] : gone_) errors.erase(id);
}

std::set<EndpointId> EndpointSet::gone_ids() const {
  std::set<EndpointId> ids;
  for (const auto& [id, gone] : gone_) ids.insert(id);
  return ids;
}

void EndpointSet::review_gone(const std::function<const NamespaceRef*(const EndpointId&)>& wanted) {
  std::erase_if(gone_, [&](const auto& gone) {
    const NamespaceRef* const space = wanted(gone.first);
    return space == nullptr || *space != gone.second.space;
  });
}

}  // namespace shoal::worker
