// VolumeLocks has one lock for each volume's name, because work on a volume can take minutes.
#pragma once

#include <condition_variable>
#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace shoal::worker {

class VolumeLocks {
 public:
  class Guard {
   public:
    Guard(VolumeLocks& locks, std::string name) : locks_(locks), name_(std::move(name)) {
      std::unique_lock lock(locks_.mutex_);
      locks_.unlocked_.wait(lock, [&] { return locks_.locked_.insert(name_).second; });
    }
    ~Guard() {
      const std::lock_guard lock(locks_.mutex_);
      locks_.locked_.erase(name_);
      locks_.unlocked_.notify_all();
    }
    Guard(const Guard&) = delete;
    Guard& operator=(const Guard&) = delete;

   private:
    VolumeLocks& locks_;
    const std::string name_;
  };

 private:
  std::mutex mutex_;  // Guards locked_.
  std::condition_variable unlocked_;
  std::set<std::string> locked_;
};

}  // namespace shoal::worker
