#include "containers/images/registry_retry.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>

#include "containers/images/registry_errors.h"

namespace shoal::worker {
namespace {

// Docker also tries five times.
constexpr int kMinRegistryAttempts = 5;
// The delay doubles with each attempt.
constexpr std::chrono::milliseconds kFirstRegistryDelay{500};
constexpr std::chrono::milliseconds kMaxRegistryDelay{5000};
// Docker's delays add up to this, so a registry that has answered may be away for as long.
constexpr std::chrono::seconds kMaxRegistryOutage{50};

}  // namespace

void RegistryRetry::note_progress(Time now) { outage_ends_ = now + kMaxRegistryOutage; }

std::optional<std::chrono::milliseconds> RegistryRetry::delay_after(const Error& error, Time now) {
  const bool may_pass = outage_ends_
                            ? error.code == ErrorClass::kUnavailable && !is_rate_limit(error)
                            : is_transient_registry_error(error);
  const bool is_last = ++failures_ >= kMinRegistryAttempts && now >= outage_ends_.value_or(now);
  if (!may_pass || is_last) return std::nullopt;
  const int doublings = std::min(failures_ - 1, kMinRegistryAttempts);
  return std::min(kFirstRegistryDelay * (1 << doublings), kMaxRegistryDelay);
}

void pause_before_retry(std::chrono::milliseconds delay, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, delay, [] { return false; });
}

}  // namespace shoal::worker
