#include "worker/overlay/groups/listeners.h"

#include <algorithm>
#include <utility>

#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

bool add_bounded(std::set<Mac>& groups, const Mac& mac) {
  return groups.size() <= GroupSet::kMaxGroups && groups.insert(mac).second;
}

}  // namespace

Listeners::Listeners(const std::set<Mac>& endpoints, Instant now) {
  hosts_[Mac()].deadline = now;
  for (const Mac& mac : endpoints) hosts_[mac].deadline = now;
}

void Listeners::check(Host& host, Instant at) {
  if (host.queries > 0) {
    host.check_again = true;
  } else if (!host.lost_reports) {
    host.deadline = std::min(host.deadline, at);
  }
}

void Listeners::add_endpoint(const Mac& mac, Instant now) {
  Host& others = hosts_.at(Mac());
  const auto [host, added] = hosts_.try_emplace(mac);
  // The endpoint's first reports may have arrived before its MAC was known.
  if (!added || others.groups.empty()) return;
  check(host->second, now);
  check(others, now);
}

void Listeners::remove_endpoint(const Mac& mac, Instant now) {
  const auto host = hosts_.find(mac);
  if (mac.is_zero() || host == hosts_.end()) return;
  Host& others = hosts_.at(Mac());
  // The endpoint may have used other MACs too, or have suppressed the reports of others.
  if (!others.groups.empty() || host->second.signal != LeaveSignal::kAlways) check(others, now);
  changed_ |= !host->second.groups.empty() || host->second.lost_reports;
  hosts_.erase(host);
}

void Listeners::receive(const GroupReport& report, Instant now) {
  const auto known = hosts_.find(report.sender);
  Host& host = known != hosts_.end() ? known->second : hosts_.at(Mac());
  bool joined = false;
  for (const Ip& group : report.joined) {
    const std::optional<Mac> mac = reported_mac(group);
    if (!mac) continue;
    joined = true;
    changed_ |= add_bounded(host.groups, *mac);
    if (host.queries > 0) add_bounded(host.confirmed, *mac);
  }
  if (joined && report.signal != LeaveSignal::kAlways) {
    host.signal = std::max(host.signal, report.signal);
    if (host.queries == 0) check(host, now + kRecheckInterval);
  }
  const auto is_reported = [](const Ip& group) { return reported_mac(group).has_value(); };
  if (!host.groups.empty() && std::ranges::any_of(report.left, is_reported)) {
    check(host, now + kCheckDelay);
  }
}

void Listeners::check_all(Instant now) {
  for (auto& [mac, host] : hosts_) check(host, now + kCheckDelay);
}

void Listeners::lose_reports(Instant now) {
  for (auto& [mac, host] : hosts_) {
    host.lost_reports = true;
    host.queries = 0;
    host.deadline = now + kLossDelay;
  }
  started_ = changed_ = true;
}

std::vector<Listeners::Query> Listeners::tick(Instant now) {
  std::vector<Query> queries;
  for (auto& [mac, host] : hosts_) {
    if (host.deadline > now) continue;
    if (host.queries == 2) {
      finish_check(host, now);
      continue;
    }
    const bool first = host.queries++ == 0;
    if (first) {
      host.confirmed.clear();
      host.check_again = false;
    }
    started_ |= !first;
    const bool slow = !first && host.signal == LeaveSignal::kNever;
    host.deadline = now + (slow ? kIgmpV1AnswerTime : kAnswerTime);
    // With an old protocol version, this endpoint's reports may have silenced other listeners.
    queries.push_back({mac, first, mac.is_zero() || host.signal != LeaveSignal::kAlways});
  }
  return queries;
}

void Listeners::finish_check(Host& host, Instant now) {
  changed_ |= host.lost_reports || host.groups != host.confirmed;
  host.groups = std::exchange(host.confirmed, {});
  host.lost_reports = false;
  host.queries = 0;
  if (host.groups.empty()) host.signal = LeaveSignal::kAlways;
  host.deadline = host.check_again                      ? now
                  : host.signal != LeaveSignal::kAlways ? now + kRecheckInterval
                                                        : Instant::max();
}

Instant Listeners::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [mac, host] : hosts_) next = std::min(next, host.deadline);
  return next;
}

std::optional<GroupSet> Listeners::take_change() {
  if (!started_ || !std::exchange(changed_, false)) return std::nullopt;
  GroupSet set;
  for (const auto& [mac, host] : hosts_) {
    set.macs.insert(host.groups.begin(), host.groups.end());
    if (host.lost_reports || set.macs.size() > GroupSet::kMaxGroups) {
      set = {.all = true};
      break;
    }
  }
  if (set == taken_) return std::nullopt;
  taken_ = set;
  return set;
}

}  // namespace shoal::worker
