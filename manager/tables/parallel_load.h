// Spreads the loading of a large state over the CPUs, for the tables and for snapshots.
//
// The result is that of one thread: objects are visited in the order of their records, and the
// error is that of the first bad record. The calling thread does its share of the work, and all of
// it if no other thread can be started. Every thread has ended when a function returns.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/command.h"

namespace shoal::manager {

// Reading and visiting are serial and take about a third of the time, so more threads would wait.
inline constexpr size_t kMaxLoadThreads = 4;
// A thread takes records in batches, which end at either limit. A batch fits the CPU's own cache.
inline constexpr size_t kLoadBatchRecords = 512;
inline constexpr size_t kLoadBatchBytes = 256U << 10;

// Returns the number of CPUs that this thread may use, up to kMaxLoadThreads.
size_t load_threads();

// Runs each job once, on at most `threads` threads.
void run_jobs(const std::vector<std::function<void()>>& jobs, size_t threads);

struct StoredRecord {
  std::string key;
  std::string value;
};

// All three functions may be called on any of the threads.
struct RecordPipeline {
  // Overwrites the record with the next one, or returns false at the end. One call at a time.
  std::function<Result<bool>(StoredRecord&)> read;
  // Calls are concurrent.
  std::function<Result<Object>(const StoredRecord&)> decode;
  // One call at a time, but concurrent with the other two functions.
  std::function<void(Object)> visit;
};

// A state that fits one batch starts no thread.
Status load_records(const RecordPipeline& pipeline, size_t threads);

}  // namespace shoal::manager
