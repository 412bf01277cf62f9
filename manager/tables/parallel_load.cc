#include "manager/tables/parallel_load.h"

#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "base/runtime/allocation_cache.h"
#include "base/runtime/thread_start.h"

namespace shoal::manager {
namespace {

// Runs `work` on the calling thread and on up to threads - 1 others.
void run_on_threads(size_t threads, const std::function<void()>& work) {
  std::vector<std::jthread> others;
  for (size_t i = 1; i < threads; ++i) {
    const auto start = [&] {
      others.emplace_back([&work] {
        pthread_setname_np(pthread_self(), "load");
        use_allocation_cache();
        work();
      });
    };
    if (!try_start_thread(start)) break;  // The threads that run do all the work.
  }
  work();
}

class RecordLoader {
 public:
  // The buffers of one thread, which it reuses for each of its batches.
  struct Batch {
    size_t sequence = 0;
    std::vector<StoredRecord> records;
    std::vector<Object> objects;
    Status status;  // of the record after the last one in the batch
  };

  explicit RecordLoader(const RecordPipeline& pipeline) : pipeline_(pipeline) {}

  // Loads the next batch. Returns false if no other follows.
  bool load_batch(Batch& batch) {
    if (!read(batch)) return false;
    decode(batch);
    visit(batch);
    return !ended_;
  }
  // Only valid after all threads have ended.
  const Status& status() const { return status_; }

 private:
  bool read(Batch& batch) {
    const std::lock_guard lock(read_mutex_);
    if (ended_) return false;
    batch.sequence = batches_read_++;
    size_t count = 0;
    for (size_t bytes = 0; count < kLoadBatchRecords && bytes < kLoadBatchBytes; ++count) {
      if (count == batch.records.size()) batch.records.emplace_back();
      StoredRecord& record = batch.records[count];
      const Result<bool> more = pipeline_.read(record);
      if (!more) batch.status = more.error();
      if (!more || !*more) {
        ended_ = true;
        break;
      }
      bytes += record.value.size();
    }
    batch.records.resize(count);
    return true;
  }

  void decode(Batch& batch) const {
    batch.objects.clear();
    for (StoredRecord& record : batch.records) {
      Result<Object> object = pipeline_.decode(record);
      if (!object) {
        batch.status = object.error();
        return;
      }
      batch.objects.push_back(std::move(*object));
      // Otherwise each buffer would grow to the size of the largest secret or config.
      if (record.value.capacity() > kMaxKeptBytes) std::string().swap(record.value);
    }
  }

  void visit(Batch& batch) {
    std::unique_lock lock(visit_mutex_);
    visited_.wait(lock, [&] { return batches_visited_ == batch.sequence; });
    if (status_) {
      for (Object& object : batch.objects) pipeline_.visit(std::move(object));
      status_ = batch.status;
    }
    if (!status_) ended_ = true;
    ++batches_visited_;
    lock.unlock();
    visited_.notify_all();
  }

  static constexpr size_t kMaxKeptBytes = 4096;

  const RecordPipeline& pipeline_;
  std::atomic<bool> ended_ = false;  // No further batch is read.

  std::mutex read_mutex_;  // guards pipeline_.read and batches_read_
  size_t batches_read_ = 0;

  std::mutex visit_mutex_;  // guards pipeline_.visit and what follows
  std::condition_variable visited_;
  size_t batches_visited_ = 0;
  Status status_;
};

}  // namespace

size_t load_threads() {
  cpu_set_t allowed;
  // The call fails only on a machine with more CPUs than the set can hold.
  if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) return kMaxLoadThreads;
  return std::min(static_cast<size_t>(CPU_COUNT(&allowed)), kMaxLoadThreads);
}

void run_jobs(const std::vector<std::function<void()>>& jobs, size_t threads) {
  std::atomic<size_t> next = 0;
  run_on_threads(std::min(threads, jobs.size()), [&] {
    for (size_t i = next++; i < jobs.size(); i = next++) jobs[i]();
  });
}

Status load_records(const RecordPipeline& pipeline, size_t threads) {
  RecordLoader loader(pipeline);
  if (RecordLoader::Batch first; !loader.load_batch(first)) return loader.status();
  run_on_threads(threads, [&loader] {
    RecordLoader::Batch batch;
    while (loader.load_batch(batch)) {
    }
  });
  return loader.status();
}

}  // namespace shoal::manager
