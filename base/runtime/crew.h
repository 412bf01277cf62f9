// Crew: blocking jobs side by side, each on a thread of its own while it lasts, and jobs for later.
//
// Thread rule: post() and after() from any thread. stop() runs what is left, also what was for
// later, and waits for it: who blocks in a job must be woken before.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <thread>

#include "base/types/time.h"

namespace shoal::worker {

class Crew {
 public:
  // `most`: jobs at a time; the rest waits.
  explicit Crew(size_t most);
  ~Crew() { stop(); }
  Crew(const Crew&) = delete;
  Crew& operator=(const Crew&) = delete;

  // False when it is stopped: the job will not run.
  bool post(std::function<void()> job);
  bool after(Duration delay, std::function<void()> job);
  // Not from a job. Safe to call twice.
  void stop();

 private:
  using Moment = std::chrono::steady_clock::time_point;

  void keep_time();
  void work();
  void begin(std::function<void()> job);  // with mutex_ held

  const size_t most_;
  std::mutex mutex_;  // guards all below
  std::condition_variable changed_;
  std::deque<std::function<void()>> waiting_;
  std::multimap<Moment, std::function<void()>> later_;
  size_t threads_ = 0;
  size_t idle_ = 0;
  bool stopping_ = false;
  std::condition_variable wake_;  // of idle threads
  std::thread clock_;
};

}  // namespace shoal::worker
