#include "tests/sim/cluster/engine/blocking_thread.h"

#include <utility>

namespace shoal::cluster_sim {

BlockingThread::BlockingThread(World& world, std::function<void(Job)> post)
    : world_(world), post_(std::move(post)) {}

void BlockingThread::queue(Job work) {
  work_.push_back(std::move(work));
  if (work_.size() == 1) wake();
}

void BlockingThread::wake() {
  if (work_.empty() || std::exchange(woken_, true)) return;
  post_(lifetime_.guard([this] {
    woken_ = false;
    fiber_.resume();
  }));
}

void BlockingThread::run() {
  for (;; fiber_.suspend()) {
    for (; !work_.empty(); work_.pop_front()) work_.front()();
  }
}

bool BlockingThread::wait(Duration timeout, const std::function<bool()>& holds) {
  if (holds()) return true;
  const Instant deadline = timeout == kForever ? Instant::max() : world_.now() + timeout;
  if (timeout != kForever) world_.at(deadline, lifetime_.guard([this] { wake(); }));
  while (world_.now() < deadline) {
    fiber_.suspend();
    if (holds()) return true;
  }
  return false;
}

void BlockingThread::sleep(Duration time) {
  wait(time, [] { return false; });
}

bool BlockingThread::poll(Duration timeout, Duration interval, const std::function<bool()>& holds) {
  for (const Instant deadline = world_.now() + timeout; !holds(); sleep(interval)) {
    if (world_.now() >= deadline) return false;
  }
  return true;
}

}  // namespace shoal::cluster_sim
