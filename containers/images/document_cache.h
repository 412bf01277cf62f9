// DocumentCache keeps the manifests and configurations that registries have sent, by digest, so
// that resolving an image and then pulling it fetches each of them once.
//
// Thread rule: any thread.
#pragma once

#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "containers/oci/image_config.h"

namespace shoal::worker {

class DocumentCache {
 public:
  // A usual document has 1 to 10 kB, and the largest has 4 MiB.
  static constexpr size_t kMaxBytes = 8U << 20;

  std::optional<std::string> find(const std::string& digest) const {
    const std::lock_guard lock(mutex_);
    for (const auto& [known, text] : documents_) {
      if (known == digest) return text;
    }
    return std::nullopt;
  }

  // Drops the oldest documents to make room.
  void add(const std::string& text) {
    std::string digest = digest_of(text);
    if (find(digest)) return;
    const std::lock_guard lock(mutex_);
    documents_.emplace_back(std::move(digest), text);
    bytes_ += text.size();
    for (; bytes_ > kMaxBytes; documents_.pop_front()) bytes_ -= documents_.front().second.size();
  }

 private:
  mutable std::mutex mutex_;
  std::deque<std::pair<std::string, std::string>> documents_;
  size_t bytes_ = 0;
};

}  // namespace shoal::worker
