#include "worker/overlay/reconcile/path_search.h"

#include <algorithm>
#include <array>
#include <utility>

namespace shoal::worker {
namespace {

// Every IPv6 path carries it, and hardly an IPv4 path less: where less is answered someone dislikes
// large echo requests.
constexpr uint32_t kSmall = 1280;
// Largest first: who answers only so many in a second answers those.
constexpr std::array<uint32_t, 15> kUsualSizes = {8900, 4000, 1500, 1492, 1480, 1460, 1440,  1420,
                                                  1400, 1380, 1360, 1340, 1320, 1300, kSmall};
// Without these, random loss would take the largest request of two searches, and lower the MTU.
constexpr size_t kRepeatsOfFullSize = 5;

}  // namespace

std::vector<PathSearch::Echo> PathSearch::round(const std::map<Ip, uint32_t>& said) {
  ++round_;
  const auto forgotten = [&](const auto& path) { return !said.contains(path.first); };
  std::erase_if(paths_, forgotten);
  std::erase_if(found_, forgotten);
  std::vector<std::pair<const Ip, Path>*> due;
  for (const auto& [host, size] : said) {
    auto& entry = *paths_.try_emplace(host).first;
    Path& path = entry.second;
    if (path.asked != Asked::kNothing) path.searching = judge(host, path);
    // The kernel forgets after ten minutes what a router said, which may be as true as before.
    if (path.speaks && size > path.said) found_.try_emplace(host, path.said);
    if (std::exchange(path.said, size) != size || path.searching) path.due = 0;
    if (path.due <= round_ && size > kSmall) due.push_back(&entry);
  }
  // A search in progress goes first, because its result needs two answers in a row.
  const auto last = due.begin() + static_cast<ptrdiff_t>(std::min<size_t>(due.size(), kMostAsked));
  std::ranges::partial_sort(due, last, {}, [](const auto* entry) {
    return std::pair(!entry->second.searching, entry->second.due);
  });
  std::vector<Echo> echoes;
  uint64_t routine = 0;
  for (auto it = due.begin(); it != last; ++it) {
    auto& [host, path] = **it;
    if (path.due != 0 && ++routine > kMaxRoutine) break;
    ask(host, path, echoes);
  }
  return echoes;
}

void PathSearch::ask(const Ip& host, Path& path, std::vector<Echo>& echoes) {
  path.due = round_ + kPeriod;
  path.asked = path.searching ? Asked::kEverySize : Asked::kWhole;
  path.size = path.said;
  path.answer = 0;
  echoes.push_back({host, path.size});
  const auto found = found_.find(host);
  if (path.searching) {
    echoes.insert(echoes.end(), kRepeatsOfFullSize, {host, path.size});
    for (const uint32_t usual : kUsualSizes) {
      if (usual < path.size) echoes.push_back({host, usual});
    }
  } else if (found != found_.end()) {
    echoes.push_back({host, found->second});
    echoes.push_back({host, kSmall});
  } else if (!path.whole) {
    echoes.push_back({host, kSmall});
  }
}

bool PathSearch::judge(const Ip& host, Path& path) {
  const Asked asked = std::exchange(path.asked, Asked::kNothing);
  const uint32_t before = std::exchange(path.before, 0);
  const bool was_whole = std::exchange(path.whole, path.answer == path.size);
  // Without the small request, silence may mean a narrower path as well as a host that is down.
  if (path.answer == 0) return was_whole;
  if (path.whole) {
    found_.erase(host);
    return false;
  }
  const auto found = found_.find(host);
  if (asked == Asked::kWhole) return found == found_.end() || path.answer != found->second;
  if (path.answer != before) {
    path.before = path.answer;
    return true;
  }
  found_[host] = path.answer;
  return false;
}

void PathSearch::answered(const Ip& host, uint32_t size) {
  const auto path = paths_.find(host);
  if (path == paths_.end() || size > path->second.size) return;
  path->second.answer = std::max(path->second.answer, size);
  path->second.speaks = true;
}

}  // namespace shoal::worker
