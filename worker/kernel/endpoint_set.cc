#include "worker/kernel/endpoint_set.h"

#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "vxlan/netlink/message.h"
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

// Notes a change to a route of Shoal that a later dump might not show. Returns whether it is new.
bool note_route_edit(const nlmsghdr* message, EndpointHandle& handle) {
  constexpr size_t kMaxDeletedRoutes = 256;
  constexpr uint32_t kDefaultMetricV6 = 1024;
  if (message->nlmsg_type == RTM_NEWLINK) {
    const auto& link = *static_cast<const ifinfomsg*>(nlmsg_data(message));
    const bool down = (link.ifi_flags & IFF_UP) == 0;
    if (down || handle.closed_link == link.ifi_index)
      handle.closed_link = down ? link.ifi_index : 0;
  }
  if (message->nlmsg_type != RTM_NEWROUTE && message->nlmsg_type != RTM_DELROUTE) return false;
  const auto& route = *static_cast<const rtmsg*>(nlmsg_data(message));
  const auto attributes = vxlan::Attributes::of<rtmsg>(message);
  const bool v4 = route.rtm_family == AF_INET;
  const Prefix destination{attributes.ip(RTA_DST).value_or(v4 ? Ip() : Ip::v6({})),
                           route.rtm_dst_len};
  vxlan::RouteEdits& edits = handle.route_edits;
  if (message->nlmsg_type == RTM_NEWROUTE) {
    // `ip route replace default` would replace Docker's route, but Shoal's has another metric.
    const uint32_t metric = attributes.number<uint32_t>(RTA_PRIORITY).value_or(0);
    return destination.length == 0 && metric == (v4 ? 0 : kDefaultMetricV6) &&
           route.rtm_protocol != RTPROT_RA && edits.replaced.insert(destination).second;
  }
  // The kernel also reports the IPv6 routes of a link that is deleted, after it has set it down.
  return route.rtm_protocol == vxlan::kRouteProtocol &&
         attributes.number<int32_t>(RTA_OIF) != handle.closed_link &&
         edits.deleted.size() < kMaxDeletedRoutes && edits.deleted.insert(destination).second;
}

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
  namespaces_.read(
      token, [&](const EndpointId& id, EndpointWatch::Change change, const nlmsghdr* message) {
        using enum EndpointWatch::Change;
        const bool edited =
            (change == kInterface || change == kRoute) && note_route_edit(message, handles_.at(id));
        if (change == kDnsRules || change == kLost) handles_.at(id).rules_changed = true;
        // A routing daemon changes its routes all the time. Neither it nor a flood of notifications
        // may cause more than one check in each period.
        if (change == kInterface || change == kDnsRules || edited) {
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
