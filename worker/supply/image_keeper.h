// ImageKeeper keeps this node's received images in line with the cluster's services.
//
// On a manager, it copies the images that only other managers can supply, and raises the warning
// image-copy-failed if it cannot. On every node, it removes the received images that no service,
// rollback or container needs. It removes nothing while the managers have no quorum.
//
// Thread rule: it has a thread of its own, which ends when `containers` stops. wake() may be called
// on any thread.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "base/runtime/health.h"
#include "base/types/backoff.h"
#include "worker/supply/image_supply.h"

namespace shoal::worker {

class Containers;

class ImageKeeper {
 public:
  ImageKeeper(ImageSupply& supply, Containers& containers);

  // Call this when the node has become a manager.
  void wake();
  // Waits for the thread. Call it once, after `containers` has stopped, and not on the strand.
  void join() { thread_.join(); }

 private:
  // A job that runs less often the longer nothing changes.
  struct Schedule {
    Backoff backoff;
    std::chrono::steady_clock::time_point due{};

    void reset();
    // Returns whether the job is due. If so, the next turn is scheduled.
    bool take_turn();
  };

  void run();
  void copy_if_due();
  Status copy_images(const manager::NeededImages& needed);
  Status remove_if_due();

  ImageSupply& supply_;
  Containers& containers_;
  std::shared_ptr<const manager::NeededImages> needed_;  // at the last check, on a manager
  Schedule copying_{{std::chrono::seconds(2), std::chrono::minutes(1)}};
  Schedule removing_{{std::chrono::seconds(5), std::chrono::minutes(2)}};
  std::chrono::steady_clock::time_point next_scan_{};
  bool holds_received_ = true;  // False only if the last scan found no received image.
  uint64_t received_count_ = 0;
  std::set<std::string> unused_;  // the names of the received images that no container uses
  health::Source health_;
  std::mutex mutex_;  // guards woken_
  bool woken_ = false;
  std::condition_variable_any wake_;
  std::jthread thread_;
};

}  // namespace shoal::worker
