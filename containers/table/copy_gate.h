// CopyGate tracks the copies of one container's files that are in progress.
//
// They share one set of mounts, because overlayfs does not support two mounts of one upper
// directory. For the same reason a start waits for them, and so does a removal. The copies then
// have a limited time to finish (ContainerFiles::check).
//
// Thread rule: any thread. The caller of enter() and wait_until_idle() holds the container's turn.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>

#include "base/runtime/unique_fd.h"

namespace shoal::worker {

// Mounts that belong to no namespace, and so exist until they are closed.
struct ContainerMounts {
  UniqueFd whole;                 // with volumes and bind mounts
  UniqueFd bare;                  // only the root file system
  std::shared_ptr<void> volumes;  // keeps the volumes of plugins mounted
};

class CopyGate {
 public:
  void enter() {
    const std::lock_guard lock(mutex_);
    ++copies_;
  }
  void leave() {
    const std::lock_guard lock(mutex_);
    if (--copies_ > 0) return;
    mounts_ = {};
    idle_.notify_all();
  }
  // Only for a caller that has entered. They are set under the turn, and stay until all have left.
  ContainerMounts& mounts() { return mounts_; }

  void wait_until_idle() {
    std::unique_lock lock(mutex_);
    awaited_since_ = std::chrono::steady_clock::now();
    idle_.wait(lock, [this] { return copies_ == 0; });
    awaited_since_.reset();
  }
  // Returns how long wait_until_idle() has been waiting, if it is.
  std::optional<std::chrono::nanoseconds> awaited_for() {
    const std::lock_guard lock(mutex_);
    if (!awaited_since_) return std::nullopt;
    return std::chrono::steady_clock::now() - *awaited_since_;
  }

 private:
  std::mutex mutex_;  // guards copies_ and awaited_since_
  std::condition_variable idle_;
  size_t copies_ = 0;
  std::optional<std::chrono::steady_clock::time_point> awaited_since_;
  ContainerMounts mounts_;
};

}  // namespace shoal::worker
