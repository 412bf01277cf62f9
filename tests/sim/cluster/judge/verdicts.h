// Verdicts collects what the judge finds, and Clocks measures how long something has been wrong.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/sim/cluster/engine/world.h"
#include "tests/sim/cluster/judge/exceptions.h"
#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim::judge {

class Verdicts {
 public:
  explicit Verdicts(World& world) : world_(world) {}

  void violation(const std::string& kind, const std::string& text) {
    world_.trace("VIOLATION", kind + ": " + text);
    if (std::ranges::count(report_.violations, kind, &Violation::kind) > 0) return;
    report_.violations.push_back({kind, text});
  }
  void excuse(Exception exception) {
    const char* const name = kExceptions.at(static_cast<size_t>(exception)).name;
    world_.trace("exception", name);
    ++report_.exceptions[name];
  }
  void saw(const std::string& situation, uint64_t times = 1) { report_.seen[situation] += times; }

  const Report& report() const { return report_; }
  Instant now() const { return world_.now(); }

 private:
  World& world_;
  Report report_;
};

// A property names everything that is wrong in each round, and then calls end_round(). The clock of
// anything that it did not name is dropped.
template <typename Key>
class Clocks {
 public:
  explicit Clocks(Verdicts& verdicts) : verdicts_(verdicts) {}

  // Returns true once, when `key` has been wrong for `limit` since `event` and since the end of its
  // last exception. An exception is counted once, and only if it prevents a violation.
  bool overdue(const Key& key, Instant event, Duration limit, std::optional<Exception> exception) {
    const Instant now = verdicts_.now();
    Entry& entry = entries_.try_emplace(key, Entry{now, now}).first->second;
    entry.named = true;
    entry.since = std::max(entry.since, event);
    if (exception || entry.excused) entry.unexcused_since = now;
    entry.excused = exception.has_value();
    if (now - entry.since < limit) return false;
    if (exception && !std::exchange(entry.counted, true)) verdicts_.excuse(*exception);
    return now - entry.unexcused_since >= limit && !std::exchange(entry.reported, true);
  }
  void end_round() {
    std::erase_if(entries_, [](const auto& each) { return !each.second.named; });
    for (auto& [key, entry] : entries_) entry.named = false;
  }

 private:
  struct Entry {
    Instant since;
    Instant unexcused_since;
    bool named = false;
    bool excused = false;
    bool counted = false;
    bool reported = false;
  };

  Verdicts& verdicts_;
  std::map<Key, Entry> entries_;
};

}  // namespace shoal::cluster_sim::judge
