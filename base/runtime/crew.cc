#include "base/runtime/crew.h"

#include <pthread.h>

#include <algorithm>

#include "base/runtime/allocation_cache.h"
#include "base/runtime/thread_start.h"

namespace shoal::worker {

Crew::Crew(size_t most, Duration idle_time)
    : most_(most), idle_time_(idle_time), clock_([this] { keep_time(); }) {
  pthread_setname_np(clock_.native_handle(), "shoal-crew-time");
}

void Crew::stop() {
  std::unique_lock lock(mutex_);
  if (!stopping_) {
    stopping_ = true;
    for (auto& [when, job] : later_) begin(std::move(job));
    later_.clear();
    for (std::condition_variable* wake : idle_) wake->notify_one();
    changed_.notify_all();
  }
  lock.unlock();
  if (clock_.joinable()) clock_.join();
  lock.lock();
  changed_.wait(lock, [this] { return threads_ == 0; });
}

bool Crew::post(std::function<void()> job) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return false;
  begin(std::move(job));
  return true;
}

bool Crew::after(Duration delay, std::function<void()> job) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return false;
  later_.emplace(std::chrono::steady_clock::now() + delay, std::move(job));
  changed_.notify_all();
  return true;
}

void Crew::begin(std::function<void()> job) {
  waiting_.push_back(std::move(job));
  if (!idle_.empty()) {
    idle_.back()->notify_one();
    idle_.pop_back();
    return;
  }
  if (threads_ + missing_ == most_) return;
  ++missing_;
  start_threads();
  if (missing_ > 0) changed_.notify_all();
}

void Crew::start_threads() {
  const auto start = [this] { std::thread([this] { work(); }).detach(); };
  missing_ = std::min(missing_, waiting_.size());
  for (; missing_ > 0 && try_start_thread(start); --missing_) ++threads_;
}

// Returns false if the thread shall end.
bool Crew::wait_for_job(std::unique_lock<std::mutex>& lock) {
  std::condition_variable wake;
  const auto chosen = [&] { return std::ranges::find(idle_, &wake) == idle_.end(); };
  // A thread that has just finished a job may take the job for which this one was woken.
  while (waiting_.empty() && !stopping_) {
    idle_.push_back(&wake);
    const bool woken = wake.wait_for(lock, idle_time_, [&] { return stopping_ || chosen(); });
    std::erase(idle_, &wake);
    if (!woken) break;
  }
  return !waiting_.empty();
}

void Crew::work() {
  pthread_setname_np(pthread_self(), "shoal-crew");
  use_allocation_cache();
  std::unique_lock lock(mutex_);
  while (wait_for_job(lock)) {
    {
      const std::function<void()> job = std::move(waiting_.front());
      waiting_.pop_front();
      lock.unlock();
      job();
    }
    lock.lock();
  }
  --threads_;
  // With the lock held: whoever waits for this cannot be gone before it is let go.
  changed_.notify_all();
}

void Crew::keep_time() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    start_threads();
    if (later_.empty() && missing_ == 0) {
      changed_.wait(lock);
      continue;
    }
    const Moment now = std::chrono::steady_clock::now();
    Moment next = later_.empty() ? Moment::max() : later_.begin()->first;
    if (missing_ > 0) next = std::min<Moment>(next, now + kThreadRetryInterval);
    if (now < next) {
      changed_.wait_until(lock, next);
      continue;
    }
    begin(std::move(later_.begin()->second));
    later_.erase(later_.begin());
  }
  if (missing_ == 0) return;
  // This thread runs the jobs that got none of their own.
  ++threads_;
  lock.unlock();
  work();
}

}  // namespace shoal::worker
