// Crew: blocking jobs side by side, each on a thread of its own while it lasts, and jobs for later.
// If the host refuses a thread, the job waits until one is free or can be started.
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
#include <vector>

#include "base/types/time.h"

namespace shoal::worker {

class Crew {
 public:
  // `most`: jobs at a time; the rest waits. A thread stays for `idle_time` after a job, because
  // starting a container takes many jobs.
  explicit Crew(size_t most, Duration idle_time = std::chrono::seconds(5));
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
  void start_threads();                   // with mutex_ held
  bool wait_for_job(std::unique_lock<std::mutex>& lock);

  const size_t most_;
  const Duration idle_time_;
  std::mutex mutex_;  // guards all below
  std::condition_variable changed_;
  std::deque<std::function<void()>> waiting_;
  std::multimap<Moment, std::function<void()>> later_;
  size_t threads_ = 0;
  size_t missing_ = 0;  // threads that are still to be started
  bool stopping_ = false;
  // The thread that became idle last gets the next job. If the threads took turns, a trickle of
  // jobs would keep every thread of an earlier burst alive.
  std::vector<std::condition_variable*> idle_;
  std::thread clock_;
};

}  // namespace shoal::worker
