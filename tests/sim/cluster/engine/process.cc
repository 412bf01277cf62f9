#include "tests/sim/cluster/engine/process.h"

#include <algorithm>
#include <map>
#include <utility>

namespace shoal::cluster_sim {
namespace {

constexpr Duration kTimeSlice = 1ms;
// A paused process notices after at most this time that it may continue.
constexpr Duration kPausePoll = 100ms;

// The hooks that replace the strand's methods have no other way to their process.
struct Registry {
  Process* running = nullptr;
  std::map<const Strand*, Process*> by_strand;
};

Registry& registry() {
  static Registry instance;
  return instance;
}

// Most timers are set again before they fire. An event that is on the calendar therefore also
// serves every later deadline, by adding another event when its own time has come.
class ProcessTimer final : public Timer {
 public:
  explicit ProcessTimer(std::shared_ptr<Process> process) { alarm_->process = std::move(process); }
  ~ProcessTimer() override { alarm_->set(Instant::max(), nullptr); }
  ProcessTimer(const ProcessTimer&) = delete;
  ProcessTimer& operator=(const ProcessTimer&) = delete;

  void wake_at(Instant when, Job callback) override { alarm_->set(when, std::move(callback)); }
  void cancel() override { alarm_->set(Instant::max(), nullptr); }

 private:
  struct Alarm : std::enable_shared_from_this<Alarm> {
    void set(Instant when, Job job) {
      callback.swap(job);
      due = when;
      ++setting;
      arm();
    }
    void arm() {
      if (due >= armed) return;
      armed = due;
      process->world().at(due, [this, at = due] { ring(at); }, shared_from_this());
    }
    void ring(Instant at) {
      if (at != armed) return;
      armed = Instant::max();
      if (due > process->world().now()) return arm();
      process->deliver([self = shared_from_this(), rung = setting] {
        if (self->setting == rung) std::exchange(self->callback, nullptr)();
      });
    }

    std::shared_ptr<Process> process;
    Job callback;
    Instant due = Instant::max();
    Instant armed = Instant::max();  // the time of the event that counts
    uint64_t setting = 0;
  };

  const std::shared_ptr<Alarm> alarm_ = std::make_shared<Alarm>();
};

}  // namespace

Instant Quota::next_chance(Instant now) {
  const int64_t periods = now.nanoseconds / period_.count();
  balance_ = std::min(budget_, balance_ + budget_ * (periods - std::exchange(periods_, periods)));
  return balance_ > Duration::zero() ? now : Instant{(periods + 1) * period_.count()};
}

Process::Process(World& world, HostIndex host, Cpu& cpu)
    : world_(world), host_(host), name_(host_name(host)), cpu_(cpu) {
  registry().by_strand[&strand_] = this;
}

Process::~Process() { registry().by_strand.erase(&strand_); }

Process* Process::running() { return registry().running; }

Process& Process::of(const Strand& strand) { return *registry().by_strand.at(&strand); }

void Process::charge(Work work, uint64_t count) {
  Process* const process = running();
  if (process == nullptr) return;
  process->cpu_.work.at(static_cast<size_t>(work)) += count;
  if (work == Work::kByte) count *= process->cpu_.byte_price;
  process->spend(price_of(work) * static_cast<int64_t>(count));
}

void Process::spend(Duration time) {
  cpu_.used += time;
  if (cpu_.quota) cpu_.quota->consume(time);
  world_.spend(time * cpu_.slowdown);
}

void Process::post(Thread thread, Job job) {
  if (!alive_) return;
  if (running() == nullptr || (running() == this && current_ == thread)) {
    return enqueue(thread, std::move(job));
  }
  // The running job is ahead of the other threads by the time that it has spent.
  world_.at(world_.now(), [self = shared_from_this(), thread, job = std::move(job)]() mutable {
    self->post(thread, std::move(job));
  });
}

void Process::deliver(Job job) {
  Queue& queue = queue_of(Thread::kStrand);
  if (!alive_ || running() != nullptr || queue.scheduled || queue.free_at >= world_.now()) {
    return post(std::move(job));
  }
  queue.jobs.push_back(std::move(job));
  queue.scheduled = queue.asleep = true;
  run_next(Thread::kStrand);
}

void Process::enqueue(Thread thread, Job job) {
  Queue& queue = queue_of(thread);
  queue.jobs.push_back(std::move(job));
  if (std::exchange(queue.scheduled, true)) return;
  queue.asleep = queue.free_at < world_.now();
  schedule(thread, queue.free_at);
}

void Process::schedule(Thread thread, Instant when) {
  world_.at(when, [this, thread] { run_next(thread); }, shared_from_this());
}

void Process::run_next(Thread thread) {
  if (!alive_) return;
  const Instant now = world_.now();
  if (cpu_.paused) {
    // All threads continue together, in no fixed order.
    const Instant poll = now - Duration(now.nanoseconds) % kPausePoll + kPausePoll;
    return schedule(thread, poll + world_.between(0us, 100us));
  }
  if (const Instant chance = cpu_.quota ? cpu_.quota->next_chance(now) : now; chance > now) {
    // The kernel wakes the throttled threads in no fixed order.
    return schedule(thread, chance + world_.between(0us, 100us));
  }
  Queue& queue = queue_of(thread);
  registry().running = this;
  current_ = thread;
  if (std::exchange(queue.asleep, false)) charge(Work::kWakeUp);
  charge(Work::kJob);
  {
    const Job job = std::move(queue.jobs.front());
    queue.jobs.pop_front();
    cpu_.run_job != nullptr ? cpu_.run_job(job) : job();
  }
  registry().running = nullptr;
  queue.free_at = world_.now();
  queue.scheduled = !queue.jobs.empty();
  if (queue.scheduled) schedule(thread, queue.free_at);
}

std::unique_ptr<Timer> Process::make_timer() {
  return std::make_unique<ProcessTimer>(shared_from_this());
}

void Process::work(Work work, Job done) {
  ++cpu_.work.at(static_cast<size_t>(work));
  Duration left = price_of(work);
  // Only a quota can stop the pool between two slices.
  for (; cpu_.quota && left > kTimeSlice; left -= kTimeSlice) {
    post(Thread::kPool, [this] {
      // The number of slices follows from the price, so they must not count as jobs.
      --cpu_.work.at(static_cast<size_t>(Work::kJob));
      spend(kTimeSlice - price_of(Work::kJob));
    });
  }
  post(Thread::kPool, [this, left, done = std::move(done)] {
    spend(left);
    done();
  });
}

void Process::set_warnings(const void* source, std::vector<HealthWarning> warnings) {
  std::erase_if(warnings_, [source](const auto& each) { return each.first == source; });
  for (HealthWarning& warning : warnings) {
    world_.trace(name_, "warning " + warning.code.name() + ": " + warning.cause);
    warnings_.emplace_back(source, std::move(warning));
  }
}

std::vector<HealthWarning> Process::warnings() const {
  std::vector<HealthWarning> all;
  all.reserve(warnings_.size());
  for (const auto& [source, warning] : warnings_) all.push_back(warning);
  return all;
}

void Process::at_exit(std::weak_ptr<Job> cleanup) {
  if (cleanups_.size() == cleanups_.capacity()) {
    std::erase_if(cleanups_, [](const auto& each) { return each.expired(); });
  }
  cleanups_.push_back(std::move(cleanup));
}

void Process::exit(bool power_failure) {
  alive_ = false;
  lost_power_ = power_failure;
  for (Queue& queue : queues_) std::deque<Job>().swap(queue.jobs);
  for (const auto& each : std::exchange(cleanups_, {})) {
    const auto cleanup = each.lock();
    if (cleanup && !power_failure) (*cleanup)();
  }
}

}  // namespace shoal::cluster_sim
