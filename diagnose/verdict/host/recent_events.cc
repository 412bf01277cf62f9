#include "diagnose/verdict/host/recent_events.h"

#include <algorithm>
#include <chrono>

#include "base/codec/unicode.h"
#include "base/types/number.h"
#include "diagnose/verdict/host/verdicts.h"

namespace shoal::diagnose::host_check {
namespace {

constexpr Duration kRecentEventAge = std::chrono::minutes(5);
constexpr size_t kMaxNamedCulprits = 5;

std::string seconds_ago(Duration age) {
  return std::to_string(age / std::chrono::seconds(1)) + " s ago";
}

std::optional<Finding> judge_conntrack(const std::string& host, const RecentEvents& events,
                                       bool host_is_full) {
  const uint64_t limit = events.conntrack_limit;
  std::vector<std::string> names;
  FindingText text{.remedy =
                       "Raise the sysctl net.netfilter.nf_conntrack_max on the host, or make the "
                       "client reuse its connections."};
  for (const RecentEvents::Table& table : events.tables) {
    if (limit == 0 || table.entries < limit - limit / 10) continue;
    if (names.size() == kMaxNamedCulprits) break;
    names.push_back(escape_line(table.workload));
    text.evidence.push_back(names.back() + " has " + std::to_string(table.entries) + " of " +
                            std::to_string(limit) + " tracked connections.");
  }
  if (names.empty() && (!events.conntrack_dropped || host_is_full)) return std::nullopt;
  if (events.conntrack_dropped) {
    text.evidence.push_back("The kernel dropped a packet because of a full table " +
                            seconds_ago(*events.conntrack_dropped) + ".");
  }
  text.evidence.emplace_back("Each network namespace has its own count under the host's limit.");
  text.summary =
      names.empty()
          ? "A connection tracking table on " + host + " was full, so new connections were dropped."
          : "On " + host + ", the connection tracking table of " + and_list(names) +
                " is nearly full, so new connections may be dropped.";
  return make_finding(Code::kConntrackTableFull, std::move(text));
}

}  // namespace

// A record is "PRIORITY,NUMBER,MICROSECONDS,FLAGS;TEXT" (Documentation/ABI/testing/dev-kmsg).
void note_kernel_record(std::string_view record, Duration uptime, RecentEvents& events) {
  constexpr unsigned kFirstUserPriority = 8;  // Programs cannot log with the kernel's facility, 0.
  const size_t number = record.find(',');
  const size_t time = record.find(',', number + 1);
  const size_t text_at = record.find(';');
  if (text_at == record.npos || time > text_at) return;
  const unsigned priority =
      parse_number<unsigned>(record.substr(0, number)).value_or(kFirstUserPriority);
  const int64_t microseconds = leading_number<int64_t>(record.substr(time + 1)).value_or(0);
  const Duration age = std::max(uptime - std::chrono::microseconds(microseconds), Duration());
  if (priority >= kFirstUserPriority || age >= kRecentEventAge) return;

  const std::string_view text = record.substr(text_at + 1);
  if (text.starts_with("nf_conntrack: ") && text.find("table full") != text.npos) {
    events.conntrack_dropped = age;
  }
  // A kill at a container's own limit begins with "Memory cgroup out of memory".
  if (!text.starts_with("Out of memory") || text.find("Killed process") == text.npos) return;
  events.out_of_memory = age;
  const size_t open = text.find('(', text.find("Killed process"));
  const size_t close = text.find(')', open);
  if (close == text.npos || events.killed.size() == kMaxNamedCulprits) return;
  std::string name = escape_line(text.substr(open + 1, close - open - 1));
  if (std::ranges::count(events.killed, name) == 0) events.killed.push_back(std::move(name));
}

std::vector<Finding> judge_recent_events(const std::string& host, const RecentEvents& events,
                                         bool host_is_full) {
  std::vector<Finding> out;
  if (events.out_of_memory) {
    out.push_back(make_finding(
        Code::kOutOfMemory,
        {"The host " + host + " has recently run out of memory.",
         "Find the process that grew with `journalctl -k`. Limit a container with --memory, or a "
         "service with --limit-memory and --reserve-memory.",
         {"The kernel killed " + (events.killed.empty() ? "a process" : and_list(events.killed)) +
          ", most recently " + seconds_ago(*events.out_of_memory) + "."}}));
  }
  if (auto full = judge_conntrack(host, events, host_is_full)) out.push_back(std::move(*full));
  return out;
}

}  // namespace shoal::diagnose::host_check
