#include "worker/dns/policy/failed_lookups.h"

#include <algorithm>

#include "worker/dns/codec/message.h"

namespace shoal::worker::dns {
namespace {

// A resolver library repeats the queries of a single lookup after 5 seconds.
constexpr Duration kMinFailingTime = std::chrono::seconds(8);
constexpr Duration kRecentLookup = std::chrono::minutes(1);

// Returns the part of a name to which a client may have appended a search domain.
std::string_view service_part(std::string_view name) {
  constexpr std::string_view kTasks = "tasks.";
  return name.substr(0, name.find('.', name.starts_with(kTasks) ? kTasks.size() : 0));
}

}  // namespace

void FailedLookups::note(ByteView reply, const Clock& clock) {
  if (reply.size() <= kHeaderSize) return;
  const auto word_at = [reply](size_t offset) { return reply[offset] << 8 | reply[offset + 1]; };
  const bool answered = word_at(6) != 0;
  if ((answered && entries_.empty()) || word_at(0) == kDiagnosisQueryId) return;
  // The name exists without an address of this family, or its answer needs TCP.
  const int flags = word_at(2);
  if (!answered && (flags & flag::kRcodeMask) == 0 && (flags & (flag::kAa | flag::kTc)) != 0)
    return;
  Name asked;
  const size_t end = asked.read(reply, kHeaderSize, Compression::kForbidden);
  if (end == 0 || end + 2 > reply.size()) return;
  std::array<char, kMaxNameSize> buffer{};
  const std::string_view name = asked.key(buffer);
  auto entry = std::ranges::find(entries_, service_part(name), &Entry::name);
  if (answered) {
    if (entry != entries_.end()) entries_.erase(entry);
    return;
  }
  if (word_at(end) != rr::kA || name.empty() || name != service_part(name) ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != name.npos) {
    return;
  }
  const Instant now = clock.now();
  if (entry != entries_.end()) {
    entry->last = now;
    return;
  }
  if (entries_.size() == kMaxNames)
    entries_.erase(std::ranges::min_element(entries_, {}, &Entry::last));
  entries_.push_back({std::string(name), now, now});
}

std::vector<std::string> FailedLookups::failing(Instant now) const {
  std::vector<std::string> names;
  for (const Entry& entry : entries_) {
    if (entry.last - entry.first >= kMinFailingTime && now - entry.last <= kRecentLookup) {
      names.push_back(entry.name);
    }
  }
  return names;
}

}  // namespace shoal::worker::dns
