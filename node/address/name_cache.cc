#include "node/address/name_cache.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <thread>

#include "base/runtime/thread_start.h"
#include "diagnose/observe/host.h"

namespace shoal::node {

// A thread that resolves the name holds a second reference.
struct NameCache::Entry {
  std::optional<Instant> asked_at;
  std::mutex mutex;  // guards `addresses`
  std::vector<HostPort> addresses;
};

std::vector<HostPort> NameCache::get(const std::string& text, Duration max_age, Instant now) {
  if (const Result<HostPort> numeric = HostPort::parse(text)) return {*numeric};
  if (!entries_.contains(text)) {
    constexpr Duration kUnused = std::chrono::minutes(10);
    std::erase_if(entries_, [&](const auto& each) {
      return each.second.use_count() == 1 && now - each.second->asked_at.value_or(now) > kUnused;
    });
    if (entries_.size() >= kMaxNames) return {};
    entries_[text] = std::make_shared<Entry>();
  }
  const std::shared_ptr<Entry>& entry = entries_.at(text);
  const std::optional<Instant> asked_at = entry->asked_at;
  if (entry.use_count() == 1 && (!asked_at || now - *asked_at >= max_age)) {
    const auto start = [&] {
      std::thread([entry, text] {
        Result<std::vector<HostPort>> found = diagnose::resolve_remote(text, 0);
        if (!found) return;
        std::ranges::sort(*found);
        const std::lock_guard lock(entry->mutex);
        entry->addresses = *std::move(found);
      }).detach();
    };
    // Without a thread, the next call tries again.
    if (try_start_thread(start)) entry->asked_at = now;
  }
  const std::lock_guard lock(entry->mutex);
  return entry->addresses;
}

}  // namespace shoal::node
