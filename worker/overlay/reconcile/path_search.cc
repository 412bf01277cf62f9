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

}  // namespace

std::vector<PathSearch::Echo> PathSearch::round(const std::map<Ip, uint32_t>& said) {
  ++round_;
  const auto forgotten = [&](const auto& path) { return !said.contains(path.first); };
  std::erase_if(paths_, forgotten);
  std::erase_if(found_, forgotten);
  const uint64_t period = std::max(kPeriod, said.size() / kMostAsked + 1);
  std::vector<Echo> echoes;
  uint64_t asked = 0;
  for (const auto& [host, size] : said) {
    Path& path = paths_[host];
    const bool every = judge(host, path);
    // The kernel forgets after ten minutes what a router said, which may be as true as before.
    if (path.speaks && size > path.said) found_.try_emplace(host, path.said);
    path.said = size;
    if ((!every && path.due > round_) || asked == kMostAsked || size <= kSmall) continue;
    ++asked;
    path.due = round_ + period;
    path.asked = every ? Asked::kEverySize : Asked::kWhole;
    path.size = size;
    path.answer = 0;
    echoes.push_back({host, size});
    if (every) {
      for (const uint32_t usual : kUsualSizes) {
        if (usual < size) echoes.push_back({host, usual});
      }
      continue;
    }
    const auto found = found_.find(host);
    if (found != found_.end()) echoes.push_back({host, found->second});
    echoes.push_back({host, kSmall});
  }
  return echoes;
}

bool PathSearch::judge(const Ip& host, Path& path) {
  const Asked asked = std::exchange(path.asked, Asked::kNothing);
  const uint32_t before = std::exchange(path.before, 0);
  if (asked == Asked::kNothing || path.answer == 0) return false;
  if (path.answer == path.size) {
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
