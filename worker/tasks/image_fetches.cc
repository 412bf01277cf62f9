#include "worker/tasks/image_fetches.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {

void ImageFetches::Fetch::start(Instant now) {
  start_at = Instant::max();
  late = false;
  look_at = now + kLateImage;
}

ImageFetches::Wait ImageFetches::join(const TaskId& task, const std::string& image,
                                      const PullBackoff::Failure* delay, Instant now) {
  const auto [entry, is_new] = fetches_.try_emplace(image);
  Fetch& fetch = entry->second;
  fetch.waiting.insert(task);
  if (!is_new && fetch.start_at == Instant::max()) {
    if (!fetch.late) return {};
    return {false,
            "still pulling the image: it is large, or the registry is slow or "
            "unreachable; to skip the pull, run `shoal load` on this node"};
  }
  if (delay == nullptr) {
    fetch.start(now);
    return {true, ""};
  }
  fetch.start_at = std::min(fetch.start_at, delay->retry_at);
  // An image that a user loads during the delay is found as during a slow pull.
  fetch.late = true;
  fetch.look_at = now;
  return {false, "waiting to retry the pull: " + delay->error};
}

bool ImageFetches::leave(const TaskId& task, const std::string& image) {
  const auto fetch = fetches_.find(image);
  return fetch != fetches_.end() && fetch->second.waiting.erase(task) != 0;
}

std::set<TaskId> ImageFetches::finish(const std::string& image) {
  const auto fetch = fetches_.extract(image);
  return fetch.empty() ? std::set<TaskId>() : std::move(fetch.mapped().waiting);
}

std::vector<std::string> ImageFetches::take_delayed(
    Instant now, const std::function<bool(const TaskId&)>& needs) {
  std::erase_if(fetches_, [&](const auto& each) {
    return each.second.start_at <= now && std::ranges::none_of(each.second.waiting, needs);
  });
  std::vector<std::string> out;
  for (auto& [image, fetch] : fetches_) {
    if (fetch.start_at > now) continue;
    fetch.start(now);
    out.push_back(image);
  }
  return out;
}

std::vector<ImageFetches::Late> ImageFetches::take_late(Instant now) {
  std::vector<Late> out;
  for (auto& [image, fetch] : fetches_) {
    if (fetch.look_at > now) continue;
    fetch.look_at = now + kFindAgain;
    const bool first = !std::exchange(fetch.late, true);
    for (const TaskId& task : fetch.waiting) out.push_back({task, image, first});
  }
  return out;
}

Instant ImageFetches::next_deadline() const {
  Instant out = Instant::max();
  for (const auto& [image, fetch] : fetches_) out = std::min({out, fetch.look_at, fetch.start_at});
  return out;
}

}  // namespace shoal::worker
