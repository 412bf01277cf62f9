#include "worker/tasks/pull_backoff.h"

#include <functional>

#include "base/types/backoff.h"

namespace shoal::worker {

PullBackoff::Key PullBackoff::key_of(const AssignedTask& task) {
  Key key = task.task.service_id.str() + "/" + std::to_string(task.task.revision);
  if (const auto& login = task.registry_credentials) {
    const std::string text =
        login->username + "\n" + login->password + "\n" + login->identity_token;
    key += "/" + std::to_string(std::hash<std::string>()(text));
  }
  return key;
}

const PullBackoff::Failure* PullBackoff::delaying(const Key& key, Instant now) const {
  const auto found = failures_.find(key);
  return found != failures_.end() && found->second.retry_at > now ? &found->second : nullptr;
}

void PullBackoff::failed(const Key& key, const std::string& error, Instant now) {
  std::erase_if(failures_,
                [now](const auto& each) { return each.second.retry_at + kForgetAfter <= now; });
  Failure& failure = failures_[key];
  failure.delay = Backoff(kFirstDelay, kMaxDelay).after(failure.delay);
  failure.retry_at = now + failure.delay;
  failure.error = error;
}

}  // namespace shoal::worker
