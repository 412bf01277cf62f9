// PathChecker: the budget, and which paths are probed or examined in a round.
#include <algorithm>
#include <map>
#include <tuple>

#include "worker/overlay/paths/path_checker.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRound = std::chrono::seconds(1);
constexpr Duration kMinTcpInterval = std::chrono::seconds(3);
constexpr Duration kMinFullInterval = std::chrono::seconds(6);
// TCP-shaped probes then take at most two thirds of the budget.
constexpr Duration kTcpIntervalPerPath = std::chrono::milliseconds(300);
// The node that sent the last probe waits this much longer, so that the peer sends the next one.
constexpr Duration kYield = std::chrono::milliseconds(1500);
// A round that is this much overdue shows that this process runs late.
constexpr Duration kLateRound = std::chrono::seconds(1);
// A probe has this long, instead of one round, while either end runs late.
constexpr Duration kLatePatience = std::chrono::seconds(6);
constexpr size_t kMaxTcpPerRound = 4;
constexpr size_t kMaxFullPerRound = 1;
// Examinations that run at the same time. Old peers never answer, so they have their own limit.
constexpr size_t kMaxSuspicions = 16;
constexpr size_t kMaxIntroductions = 4;
// If most judged paths of a transport are broken, the others probably are too. A broken path takes
// seconds to examine, and requests would fail until the last one has had its turn.
constexpr size_t kMaxIntroductionsWhenBlocked = 64;
constexpr int kBrokenMajority = 2;
// With up to this many paths, a new one is checked immediately.
constexpr size_t kFewPaths = 32;
constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(300);
// One lost heartbeat is common on a saturated link.
constexpr int kMaxLostHeartbeats = 2;
// A node sends at most 54 heartbeats a second, and receives at most 200.
constexpr size_t kMaxHeartbeatsPerInterval = 16;
constexpr Duration kHeartbeatIntervalPerPeerPath = 5ms;
// A healthy path gets 20 rounds, and another up to 100.
constexpr LossMeter::Pace kPaceOnDemand{5ms, 100ms, 900ms, 300ms};
// This limits a check of many paths to 1,000 rounds a second.
constexpr Duration kRoundIntervalPerPath = 1ms;
constexpr LossMeter::Pace kContinuousPace{25ms, 500ms, 2500ms, 600ms};

}  // namespace

size_t PathChecker::wire_size(const ProbeTarget& target, ProbeKind kind) {
  // The outer Ethernet and IPv4 headers, and those of the transport.
  constexpr size_t kOverhead[] = {50, 70, 84};
  constexpr size_t kLargerIpv6Header = 20;
  return probe_frame_size(kind, target.mtu) + kOverhead[static_cast<size_t>(target.transport)] +
         (target.address.is_v6() ? kLargerIpv6Header : 0);
}

Duration PathChecker::interval(const Path& path, ProbeKind kind) const {
  const int64_t paths = std::max(own_paths(), path.peer_paths);
  const Duration tcp = std::max(kMinTcpInterval, kTcpIntervalPerPath * paths);
  if (kind != ProbeKind::kFull) return tcp;
  const auto bytes_of_all = [&](ProbeKind each) {
    return paths * static_cast<int64_t>(wire_size(path.target, each));
  };
  const Duration second = std::chrono::seconds(1);
  const int64_t left = int64_t{kBytesPerSecond} - second * bytes_of_all(ProbeKind::kTcp) / tcp;
  return std::max(kMinFullInterval, second * bytes_of_all(ProbeKind::kFull) / left);
}

// When many nodes enter a network, the checks must not compete with its setup, and a peer that is
// not ready costs several messages. A new path then waits at most as long as a healthy one.
Duration PathChecker::first_check_delay(const Path& path) {
  if (paths_.size() <= kFewPaths || awaited_.contains(key_of(path))) return {};
  const Duration longest = interval(path, ProbeKind::kTcp);
  return longest - Duration(rng_.below(static_cast<uint64_t>(longest.count() * 3 / 4)));
}

LossMeter::Pace PathChecker::pace(const Path& path, Purpose purpose) const {
  LossMeter::Pace out = kContinuousPace;
  if (purpose == Purpose::kOnDemand) {
    out = kPaceOnDemand;
    out.interval =
        std::max(out.interval, kRoundIntervalPerPath * static_cast<int64_t>(checked_paths_));
  }
  out.queues = path.target.transport == PathTransport::kTunnel;
  // Loss may come and go, so only a whole measurement shows that it has ended.
  if (path.verdict.state == PathState::kLossy) {
    out.shortest = out.longest;
    out.interval *= 2;
  }
  return out;
}

bool PathChecker::is_late(const Path& path, Instant now) const {
  return now < std::max(late_until_, path.late_until);
}

bool PathChecker::is_measuring() const {
  return std::ranges::any_of(examined_, [this](const Key& key) {
    const std::optional<Examination>& examination = paths_.at(key).continuous;
    return examination && examination->meter;
  });
}

// Random loss could be taken for another fault, so a path that seems to have one need not wait.
void PathChecker::start_meter(Path& path, Examination& examination, Instant now) {
  if (examination.meter || !examination.needs_meter() || path.peer_token == 0) return;
  const bool optional =
      examination.purpose() != Purpose::kOnDemand && !examination.is_inconclusive();
  if (optional && (is_late(path, now) || is_measuring())) return;
  examination.meter.emplace(pace(path, examination.purpose()), now);
  measure(path, examination, now);
}

void PathChecker::measure(Path& path, Examination& examination, Instant now) {
  if (!examination.meter) return;
  LossMeter& meter = *examination.meter;
  if (meter.round_due(now)) {
    path.newest_sent = now;
    send_probes(path, examination, meter.begin_round(examination.wanted(), ++path.newest, now));
  }
  next_step_ = std::min(next_step_, meter.next_deadline(now));
}

void PathChecker::continue_examinations(Path& path, Instant now) {
  for (std::optional<Examination>* slot : {&path.continuous, &path.on_demand}) {
    if (!slot->has_value()) continue;
    Examination& examination = **slot;
    measure(path, examination, now);
    if (now < examination.next_step) {
      next_step_ = std::min(next_step_, examination.next_step);
      continue;
    }
    const bool settling = now - path.configured < kMinTcpInterval;
    const auto verdict = examination.end_step(handshake(path), settling, path.newest);
    if (!verdict) {
      begin_step(path, examination, now);
    } else if (slot == &path.continuous) {
      finish_continuous(path, *verdict, now);
    } else {
      finish_on_demand(path, *verdict, now);
    }
  }
  finish_if_healthy(path, now);
}

void PathChecker::tick(Instant now) {
  next_step_ = Instant::max();
  const bool round = now >= next_round_;
  if (round) {
    if (now - next_round_ >= kLateRound) late_until_ = now + kLateMemory;
    for (auto& [key, path] : paths_) notice_losses(path, now);
  }
  for (auto key = examined_.begin(); key != examined_.end();) {
    Path& path = paths_.at(*key);
    continue_examinations(path, now);
    key = path.continuous || path.on_demand ? std::next(key) : examined_.erase(key);
  }
  if (now >= next_heartbeat_) send_heartbeats(now);
  if (!round) return;
  next_round_ = now + kRound;
  start_examinations(now);
  send_routine(ProbeKind::kTcp, kMaxTcpPerRound, now);
  send_routine(ProbeKind::kFull, kMaxFullPerRound, now);
}

Instant PathChecker::next_deadline() const {
  return paths_.empty() ? Instant::max() : std::min({next_round_, next_step_, next_heartbeat_});
}

void PathChecker::notice_losses(Path& path, Instant now) {
  if (facts_.is_down(path.target.peer)) {
    abandon(path, "the peer is down", now);
    set_evidence(path, PathEvidence::kSilent);
    path.retry_at = now + kRound;
    path.backoff = {};
    return;
  }
  for (Routine& routine : path.routine) {
    if (!routine.awaited || (is_late(path, now) && now - routine.sent < kLatePatience)) continue;
    routine.missed = std::exchange(routine.awaited, std::nullopt);
    ++totals_.probes_lost;
    path.suspected = true;
  }
}

void PathChecker::start_examinations(Instant now) {
  size_t suspicions = 0;
  size_t introductions = 0;
  std::map<PathTransport, int> majority;  // broken paths minus healthy ones
  const auto looks_blocked = [&majority](const Path& path) {
    return majority[path.target.transport] >= kBrokenMajority;
  };
  for (const auto& [key, path] : paths_) {
    if (path.verdict.state == PathState::kBroken) ++majority[key.second];
    if (path.verdict.state == PathState::kHealthy) --majority[key.second];
    if (!path.continuous) continue;
    if (path.continuous->purpose() == Purpose::kSuspicion) ++suspicions;
    if (path.continuous->purpose() == Purpose::kIntroduction) ++introductions;
  }
  std::vector<Path*> unknown;
  const bool measuring = is_measuring();
  Path* to_measure = nullptr;  // the lossy path that has waited longest
  for (auto& [key, path] : paths_) {
    if (path.continuous) continue;
    const bool lossy = path.verdict.state == PathState::kLossy;
    if (lossy) {
      if (now < path.measure_at || is_late(path, now)) continue;
      if (measuring && now >= path.retry_at && suspicions < kMaxSuspicions) {
        // Until its turn, a few probes notice if the path breaks.
        ++suspicions;
        path.retry_at = now + interval(path, ProbeKind::kTcp);
        start(path, Purpose::kSuspicion, now);
      } else if (to_measure == nullptr || path.measure_at < to_measure->measure_at) {
        to_measure = &path;
      }
    } else if (is_faulty(path.verdict.state) && !path.disputed) {
      start(path, Purpose::kRecheck, now);
    } else if (path.suspected || path.disputed) {
      if (suspicions++ < kMaxSuspicions) start(path, Purpose::kSuspicion, now);
    } else if (path.verdict.state == PathState::kUnknown) {
      const bool untried = path.backoff == Duration::zero() && path.evidence == PathEvidence::kNone;
      if (now >= path.retry_at || (untried && looks_blocked(path))) unknown.push_back(&path);
    }
  }
  if (to_measure != nullptr && suspicions < kMaxSuspicions && !measuring) {
    start(*to_measure, Purpose::kSuspicion, now);
  }
  // Awaited paths go first. Peers that have introduced themselves go before those that may never
  // answer.
  std::ranges::sort(unknown, {}, [this](const Path* path) {
    const bool awaited = awaited_.contains(key_of(*path));
    return std::tuple(!awaited, path->peer_token == 0, path->retry_at);
  });
  for (Path* path : unknown) {
    const size_t limit = looks_blocked(*path) ? kMaxIntroductionsWhenBlocked : kMaxIntroductions;
    if (introductions >= limit) continue;
    ++introductions;
    start(*path, Purpose::kIntroduction, now);
  }
}

void PathChecker::set_attention(const AttentionChanges& changes, Instant now) {
  for (const auto& [key, attention] : changes) {
    busy_.erase(key);
    if (attention.busy) busy_.insert(key);
    const bool was_awaited = awaited_.erase(key) != 0;
    if (!attention.awaited) continue;
    awaited_.insert(key);
    const auto found = paths_.find(key);
    if (found == paths_.end() || was_awaited) continue;
    found->second.retry_at = std::min(found->second.retry_at, now);
  }
  next_heartbeat_ =
      busy_.empty() ? Instant::max() : std::min(next_heartbeat_, now + kHeartbeatInterval);
  hurry_introductions(now);
}

// With many paths, only the rounds start introductions, which bounds their rate.
void PathChecker::hurry_introductions(Instant now) {
  const auto is_due = [&](const auto& item) {
    const Path& path = item.second;
    return awaited_.contains(item.first) && !path.continuous && now >= path.retry_at;
  };
  if (paths_.size() <= kFewPaths && std::ranges::any_of(paths_, is_due)) start_examinations(now);
}

void PathChecker::send_heartbeats(Instant now) {
  next_heartbeat_ = now + kHeartbeatInterval;
  std::vector<Path*> due;
  bool suspected = false;
  for (const Key& key : busy_) {
    const auto found = paths_.find(key);
    if (found == paths_.end()) continue;
    Path& path = found->second;
    const bool examined = path.suspected || path.continuous || path.on_demand;
    if (path.verdict.state != PathState::kHealthy || examined) continue;
    const int64_t in_flight = path.round_trip / kHeartbeatInterval;
    if (path.lost_heartbeats >= kMaxLostHeartbeats + in_flight) {
      totals_.probes_lost += static_cast<uint64_t>(std::exchange(path.lost_heartbeats, 0));
      suspected = path.suspected = true;
    } else if (path.lost_heartbeats > 0 ||
               now >= path.heartbeat_sent + kHeartbeatIntervalPerPeerPath * path.peer_paths) {
      due.push_back(&path);
    }
  }
  std::ranges::stable_sort(due, {}, [](const Path* path) {
    return std::pair(path->lost_heartbeats == 0, path->heartbeat_sent);
  });
  due.resize(std::min(due.size(), kMaxHeartbeatsPerInterval));
  for (Path* path : due) {
    ++path->lost_heartbeats;
    path->heartbeat_sent = path->newest_sent = path->routine.of(ProbeKind::kTcp).last = now;
    send(*path, ProbeFrame::Role::kProbe, ProbeKind::kTcp, ++path->newest);
  }
  if (suspected) start_examinations(now);
}

void PathChecker::send_routine(ProbeKind kind, size_t max_probes, Instant now) {
  std::vector<std::pair<Instant, Path*>> due;
  for (auto& [key, path] : paths_) {
    if (path.verdict.state != PathState::kHealthy || path.continuous || path.suspected) continue;
    const Routine& routine = path.routine.of(kind);
    if (routine.awaited) continue;
    const Instant at =
        routine.last + interval(path, kind) + (routine.own_turn ? Duration::zero() : kYield);
    if (at <= now) due.emplace_back(at, &path);
  }
  std::ranges::stable_sort(due, {}, [](const auto& item) { return item.first; });
  due.resize(std::min(due.size(), max_probes));
  for (const auto& [at, path] : due) {
    path->newest_sent = now;
    path->routine.of(kind) = {now, false, ++path->newest, now};
    send(*path, ProbeFrame::Role::kProbe, kind, path->newest);
  }
}

}  // namespace shoal::worker
