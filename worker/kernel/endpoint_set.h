// EndpointSet: the endpoints whose namespaces a plane holds open, which of them something happened
// to, and which are gone. Owned by the plane's thread.
//
// An endpoint costs one descriptor for its namespace, and a process that names namespaces costs one
// in all sets together. Only the handles that were used last keep their sockets open.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "worker/kernel/endpoint_watch.h"
#include "worker/kernel/handles.h"

namespace shoal::worker {

class EndpointSet {
 public:
  struct Gone {
    NamespaceRef space;
    std::string reason;
  };

  explicit EndpointSet(WatchSet& watches) : watches_(watches), namespaces_(watches, closer_) {}

  // Opens the namespace when it is not held yet. Errors as open_namespace()'s.
  // The namespace `host` is not watched, because every attach causes notifications there.
  Result<EndpointHandle*> ensure(const EndpointId& id, const NamespaceRef& space,
                                 const vxlan::NamespaceIdentity& host = {});
  EndpointHandle* find(const EndpointId& id);
  const EndpointHandle* find(const EndpointId& id) const;
  void erase(const EndpointId& id);
  // Removes the handle from the set and returns it. Returns null if it is not held.
  std::shared_ptr<EndpointHandle> take(const EndpointId& id);
  const std::map<EndpointId, EndpointHandle>& all() const { return handles_; }

  // True when something happened to an endpoint; it is noted what.
  bool handle_event(uint64_t token);
  // Where notifications came from, until settle().
  const std::set<EndpointId>& stirred() const { return stirred_; }
  void settle() { stirred_.clear(); }
  // For a pass that may be interrupted: stir() marks an endpoint, such as one of a ScanRound slice,
  // and settle(id) clears the mark once the endpoint has been checked.
  void stir(const EndpointId& id) {
    if (handles_.contains(id)) stirred_.insert(id);
  }
  void settle(const EndpointId& id) { stirred_.erase(id); }

  // Endpoints whose namespace or process is over, and why: of all, or of those said to have ended.
  // Every periodic pass begins with this call, with `everywhere`. It then also stirs the endpoints
  // whose routes have changed, or whose notifications were lost.
  std::map<EndpointId, std::string> take_ended(bool everywhere);

  // The handle goes, which would keep the namespace alive; false when it was known.
  bool mark_gone(const EndpointId& id, const NamespaceRef& space, const std::string& reason);
  const std::map<EndpointId, Gone>& gone() const { return gone_; }
  // Forgets those that are not wanted any more or were given another namespace. `wanted`: where an
  // endpoint should be, null when nowhere.
  void review_gone(const std::function<const NamespaceRef*(const EndpointId&)>& wanted);

  // A namespace that is gone is an error for the caller that asked for the endpoint. For a repair
  // it is none, because workloads exit all the time.
  void add_gone_to(std::map<EndpointId, Error>& errors) const;
  void remove_gone_from(std::map<EndpointId, Error>& errors) const;
  std::set<EndpointId> gone_ids() const;

 private:
  struct Process {
    uint64_t token = 0;
    std::set<EndpointId> endpoints;
  };

  Status watch_process(const EndpointId& id, int pidfd);
  void unwatch_process(const EndpointId& id, int pidfd);
  void use(const EndpointId& id);
  void close_sockets(EndpointHandle& handle);
  // Returns whether anything was mounted or unmounted since the last call.
  bool mounts_changed();

  WatchSet& watches_;
  BackgroundCloser closer_;
  EndpointWatch namespaces_;
  std::map<EndpointId, EndpointHandle> handles_;
  std::map<int, Process> processes_;  // by pidfd
  std::map<uint64_t, int> pidfds_;    // by token
  std::deque<EndpointId> in_use_;     // most recently used first
  std::set<EndpointId> deferred_;     // to be stirred by the next periodic pass
  UniqueFd mounts_;
  size_t periods_ = 0;
  std::map<EndpointId, Gone> gone_;
  std::set<EndpointId> stirred_;
  std::set<EndpointId> ended_;
};

}  // namespace shoal::worker
