#include "api/docker/services/document_cache.h"

#include <utility>

namespace shoal::api::docker {

bool DocumentCache::append_to(std::string& out, const std::string& id, const std::string& source) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.source != source) return false;
  out += found->second.text;
  return true;
}

void DocumentCache::store(const std::string& id, std::string source, std::string text) {
  Entry entry{std::move(source), std::move(text)};
  const std::lock_guard lock(mutex_);
  if (const auto old = entries_.extract(id)) bytes_ -= old.mapped().bytes();
  if (bytes_ + entry.bytes() > kMaxBytes) return;
  bytes_ += entry.bytes();
  entries_.emplace(id, std::move(entry));
}

void DocumentCache::end_listing(const std::set<std::string>& ids, bool is_complete) {
  const std::lock_guard lock(mutex_);
  for (auto& [id, entry] : entries_) entry.omissions = ids.contains(id) ? 0 : entry.omissions + 1;
  const size_t limit = is_complete ? 1 : kMaxOmissions;
  std::erase_if(entries_, [&](const auto& each) {
    if (each.second.omissions < limit) return false;
    bytes_ -= each.second.bytes();
    return true;
  });
}

}  // namespace shoal::api::docker
