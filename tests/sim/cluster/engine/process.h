// Process is one run of a daemon on a simulated host: its threads, and the CPU time that they get.
//
// A thread runs its jobs one after the other. A job takes the time that it is charged, so a thread
// with too much work falls behind, and its timers fire late. A job is never interrupted.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/health_warning.h"
#include "tests/sim/cluster/engine/costs.h"
#include "tests/sim/cluster/engine/world.h"

namespace shoal::cluster_sim {

using HostIndex = uint32_t;

// A CPU quota of a cgroup, which several processes may share. An overdraft delays later periods.
class Quota {
 public:
  Quota(Duration budget, Duration period) : budget_(budget), period_(period), balance_(budget) {}
  // Returns `now` if time is left, and otherwise the start of the next period.
  Instant next_chance(Instant now);
  void consume(Duration time) { balance_ -= time; }

 private:
  Duration budget_;
  Duration period_;
  Duration balance_;
  int64_t periods_ = 0;  // The balance includes the budgets up to this period.
};

// The CPU of one host's daemon. It outlives the daemon's processes.
struct Cpu {
  int slowdown = 1;
  int byte_price = 1;  // A byte costs this many times its price.
  std::shared_ptr<Quota> quota;
  bool paused = false;
  // If it is set, it runs each job, so that a profile can tell the hosts apart.
  void (*run_job)(const Job&) = nullptr;
  WorkCounts work{};
  Duration used{};
};

class Process : public std::enable_shared_from_this<Process> {
 public:
  enum class Thread : uint8_t {
    kStrand,
    kRpc,   // gRPC's threads
    kPool,  // the threads that call the kernel and containerd
  };

  Process(World& world, HostIndex host, Cpu& cpu);
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  // Returns the process whose job is running, or null.
  static Process* running();
  // Returns the process that owns the strand.
  static Process& of(const Strand& strand);
  // Charges the running job. Work outside of a job is free.
  static void charge(Work work, uint64_t count = 1);

  World& world() const { return world_; }
  HostIndex host() const { return host_; }
  const std::string& name() const { return name_; }
  // The production code gets this strand. It has no thread, and link_hooks.cc redirects its calls.
  Strand& strand() { return strand_; }
  bool alive() const { return alive_; }
  bool lost_power() const { return lost_power_; }

  // A process that has exited drops its jobs.
  void post(Thread thread, Job job);
  void post(Job job) { post(Thread::kStrand, std::move(job)); }
  // Does the same from an event of the world, but runs the job at once if the strand is idle.
  void deliver(Job job);
  std::unique_ptr<Timer> make_timer();
  // Spends the price of `work` on the pool, in short slices, and then calls `done` there.
  void work(Work work, Job done);

  // These replace the process-wide health warnings.
  void set_warnings(const void* source, std::vector<HealthWarning> warnings);
  std::vector<HealthWarning> warnings() const;

  // The kernel runs `cleanup` when the process exits, unless the host loses power.
  void at_exit(std::weak_ptr<Job> cleanup);
  void exit(bool power_failure);

 private:
  struct Queue {
    std::deque<Job> jobs;
    bool scheduled = false;
    bool asleep = true;
    Instant free_at;
  };

  Queue& queue_of(Thread thread) { return queues_.at(static_cast<size_t>(thread)); }
  void enqueue(Thread thread, Job job);
  void schedule(Thread thread, Instant when);
  void run_next(Thread thread);
  void spend(Duration time);

  World& world_;
  const HostIndex host_;
  const std::string name_;
  Cpu& cpu_;
  Strand strand_;
  std::array<Queue, 3> queues_;
  Thread current_ = Thread::kStrand;  // while running() is this process
  std::vector<std::weak_ptr<Job>> cleanups_;
  std::vector<std::pair<const void*, HealthWarning>> warnings_;  // with their sources
  bool alive_ = true;
  bool lost_power_ = false;
};

inline std::string host_name(HostIndex host) { return "h" + std::to_string(host + 1); }

}  // namespace shoal::cluster_sim
