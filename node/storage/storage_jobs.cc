#include "node/storage/storage_jobs.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::node {
namespace {

// The fence matters only for seconds after an election, so an unreadable one is replaced.
MoveFence read_move_fence(const std::string& path) {
  const Result<std::string> text = read_file(path);
  if (!text) return {};
  const std::vector<std::string_view> words = split_words(*text);
  if (words.size() != 4 || words[0] != "1") return {};
  return {std::string(words[1]), parse_number<uint64_t>(words[2]).value_or(0),
          parse_number<uint64_t>(words[3]).value_or(0)};
}

Error storage_jobs_stopped() { return unavailable("shoald is stopping"); }

}  // namespace

StorageJobs::StorageJobs(worker::Crew& crew, std::stop_token stopping, std::string fence_path)
    : crew_(crew),
      stopping_(std::move(stopping)),
      fence_path_(std::move(fence_path)),
      fence_(read_move_fence(fence_path_)) {}

Status StorageJobs::pass_fence(const std::optional<MoveFence>& fence) {
  if (!fence) return ok_status();
  if (fence->scope == fence_.scope &&
      std::tie(fence->generation, fence->index) < std::tie(fence_.generation, fence_.index)) {
    return unavailable("this node has already received a later call from a leader");
  }
  fence_ = *fence;
  return ok_status();
}

bool StorageJobs::must_wait(const StorageJob& job) const {
  size_t running = 0;
  for (const auto& [key, entry] : entries_) {
    if (entry->result) continue;
    ++running;
    if (key == job.key) return true;
    for (const std::string& name : entry->job.names) {
      if (job.names.contains(name)) return true;
    }
  }
  return running >= kMaxRunning;
}

Status StorageJobs::start(StorageJob job) {
  if (job.fence) {
    const Status saved = write_file_atomic(
        fence_path_, format("1 {} {} {}\n", fence_.scope, fence_.generation, fence_.index));
    // The job must run anyway, because it may be the one that frees a full disk.
    if (!saved) log::warn("moves", "cannot persist the fence error={}", saved.error().message);
  }
  if (entries_.size() >= kMaxJobs) {
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& each) {
      return std::pair(!each.second->result.has_value(), each.second->last_call);
    }));
  }
  const auto entry = std::make_shared<Entry>();
  entry->job = std::move(job);
  if (!crew_.post([this, entry] { execute(*entry); })) return storage_jobs_stopped();
  entries_[entry->job.key] = entry;
  return ok_status();
}

void StorageJobs::execute(Entry& entry) {
  const std::stop_callback on_stop(stopping_, [&entry] { entry.cancel.request_stop(); });
  Result<std::string> result = entry.job.work(entry.bytes, entry.cancel.get_token());
  if (!result && stopping_.stop_requested()) {
    result = storage_jobs_stopped();
  } else if (!result && (result.error().code == ErrorClass::kUnavailable ||
                         result.error().code == ErrorClass::kDeadlineExceeded ||
                         result.error().code == ErrorClass::kResourceExhausted)) {
    result = conflict(result.error().message);  // The leader would repeat the call.
  }
  const std::lock_guard lock(mutex_);
  entry.result = std::move(result);
  ended_.notify_all();
}

Result<StorageJobs::State> StorageJobs::run(StorageJob job, Duration wait) {
  const auto end = std::chrono::steady_clock::now() + wait;
  const std::string key = job.key;
  std::unique_lock lock(mutex_);
  while (true) {
    // A later call may have passed while this one waited.
    SHOAL_TRY(pass_fence(job.fence));
    if (const auto found = entries_.find(key); found != entries_.end()) {
      Entry& earlier = *found->second;
      if (earlier.job.step == job.step && !earlier.cancel.stop_requested()) break;
      earlier.cancel.request_stop();
    }
    if (!must_wait(job)) {
      SHOAL_TRY(start(std::move(job)));
      break;
    }
    if (ended_.wait_until(lock, end) == std::cv_status::timeout) return State();
  }
  const std::shared_ptr<Entry> entry = entries_.at(key);
  entry->last_call = ++calls_;
  if (!ended_.wait_until(lock, end, [&] { return entry->result.has_value(); })) {
    return State{std::nullopt, entry->bytes.load()};
  }
  if (stopping_.stop_requested()) return storage_jobs_stopped();
  if (entry->cancel.stop_requested()) return State();
  if (!entry->job.keeps_result) entry->cancel.request_stop();
  if (!*entry->result) return entry->result->error();
  return State{**entry->result, entry->bytes.load()};
}

}  // namespace shoal::node
