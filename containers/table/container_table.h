// ContainerTable holds the containers of this host. It finds them by ID, name or ID prefix, keeps
// their names unique, and reports their changes to one listener.
//
// Thread rule: any thread. mutex() guards the table and the values of all containers. It is held
// only for moments, and is taken after a container's turn. A method takes it by itself, unless its
// comment says that the caller holds it.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"
#include "containers/table/ignored_setting_warnings.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct Container;
using ContainerPtr = std::shared_ptr<Container>;

inline constexpr size_t kShortContainerId = 12;

// Returns 64 random hexadecimal digits, as Docker does for containers, execs and volumes.
std::string new_id();
// The error for a container that was removed after it had been found.
Error no_such_container(const std::string& reference);

// What became of a container. Of two about the same one the higher number is the newer.
struct ContainerNews {
  containers::Container container;
  bool gone = false;
  uint64_t number = 0;
};

class ContainerTable {
 public:
  static constexpr size_t kMostContainers = 10'000;
  static constexpr size_t kMostDeparted = 1024;

  using Listener = std::function<void(const ContainerNews&)>;
  // The lifecycle fills the table with the containers of an earlier daemon. Both calls block.
  struct Adoption {
    std::function<Status()> ready;
    std::function<Status(const ContainerPtr&)> settle;
  };

  ContainerTable(std::string directory, Adoption adoption, std::stop_token stopping)
      : directory_(std::move(directory)),
        adoption_(std::move(adoption)),
        stopping_(std::move(stopping)) {}

  // Returns when the table holds all containers that containerd knows.
  Status ready() const { return adoption_.ready(); }
  // With the turn free. Returns when the record shows the real state of the container's task.
  Status settle(const ContainerPtr& of) const { return adoption_.settle(of); }

  // These two wait for ready(). A full ID precedes a name, and a name precedes an ID prefix.
  Result<ContainerPtr> find(const std::string& reference) const;
  Result<ContainerPtr> running(const std::string& reference) const;
  // Adds a container that containerd does not know yet. It holds its name until erase().
  Result<ContainerPtr> reserve(containers::ContainerSpec spec);

  // Answers with what there is, and tells of every change of a state from now on, of health too, in
  // the place of who was told before. On any thread, while a container may wait for it: who listens
  // notes it down and asks nothing.
  Result<std::vector<ContainerNews>> follow(Listener listener);
  void tell(const ContainerPtr& of);

  // Returns false if the run has not ended in time. A daemon that stops ends the wait too.
  bool wait_for_end(const ContainerPtr& of, uint64_t run, Duration time);
  // A container with auto_remove is remembered after its removal, because its client may still ask
  // for its exit code and its log. This call waits until the removal is complete.
  std::optional<int32_t> departed_exit_code(const std::string& id) const;

  const std::string& directory() const { return directory_; }
  std::string directory_of(const ContainerPtr& of) const;
  std::string io_of(const ContainerPtr& of) const { return directory_of(of) + "/io/"; }

  std::mutex& mutex() const { return mutex_; }
  // The caller of the remaining methods holds mutex().
  const std::map<std::string, ContainerPtr>& all() const { return containers_; }  // by ID
  ContainerPtr get(const std::string& id) const;  // null for an unknown ID
  // Returns null once the removal and all readers of the log are done.
  ContainerPtr departed(const std::string& id) const;
  // Adds a container, or takes note of its new name.
  void add(const ContainerPtr& of);
  // Marks the container as gone, and frees its name.
  void erase(const ContainerPtr& of);
  // Wakes wait_for_end() after a change of a state.
  void notify() { changed_.notify_all(); }

 private:
  struct Departed {
    int32_t exit_code = 0;
    std::weak_ptr<Container> container;
  };

  const std::string directory_;
  const Adoption adoption_;
  const std::stop_token stopping_;

  mutable std::mutex mutex_;  // guards all below, and the values of containers
  std::condition_variable changed_;
  std::map<std::string, ContainerPtr> containers_;  // by id
  std::map<std::string, Departed> departed_;        // by id
  std::deque<std::string> departures_;              // the keys of departed_, oldest first
  std::shared_ptr<const Listener> listener_;
  uint64_t news_ = 0;  // told so far
  IgnoredSettingWarnings ignored_;
};

}  // namespace shoal::worker
