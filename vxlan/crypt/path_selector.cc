#include "vxlan/crypt/path_selector.h"

#include <algorithm>
#include <utility>

namespace shoal::vxlan {
namespace {

// Numbers of probes since the last reply. The newest of them is still on its way.
constexpr int kSuspectAfter = 2;
constexpr int kAlternativesAfter = 3;
constexpr int kDownAfter = 5;

constexpr int kTriesOfCurrent = 25;  // 10 s
constexpr int kTriesOfCandidate = 4;
// A path can take over for this long after its last reply.
constexpr Duration kReplyIsFresh = std::chrono::seconds(2);
constexpr Duration kLongestRoundTrip = std::chrono::seconds(10);
// The peer has this long to receive our addresses and open its own router.
constexpr Duration kPunchDelay = std::chrono::milliseconds(500);

bool is_recent(const std::optional<Instant>& at, Instant now) {
  return at && now - *at < kReplyIsFresh;
}

}  // namespace

int PathSelector::Candidate::rank() const {
  if (path.relay) return 3;
  // A stream ranks before a relayed path, because only a direct path carries envelopes.
  if (path.is_stream()) return 2;
  return local ? 0 : 1;
}

void PathSelector::Candidate::schedule(Instant at, int count) {
  probe_at = std::min(probe_at, at);
  tries = std::max(tries, count);
}

PathSelector::PathSelector(Settings settings, const TunnelPath& origin, Instant now)
    : settings_(std::move(settings)), search_at_(now) {
  current_.path = origin;
  keys_changed(origin, now);
}

void PathSelector::configure(Settings settings, Instant now) {
  const bool moved = settings.listed && settings.listed != settings_.listed;
  const std::optional<Duration> kept = keep_alive();
  settings_ = std::move(settings);
  if (moved) heard({{}, *settings_.listed}, now);
  const auto lost_relay = [this](const Candidate& one) {
    return one.path.relay && std::ranges::count(settings_.relays, *one.path.relay) == 0;
  };
  std::erase_if(others_, lost_relay);
  if (lost_relay(current_) || keep_alive() != kept) probe_current(now);
}

void PathSelector::keys_changed(const TunnelPath& origin, Instant now) {
  const auto renumber = [this](Candidate& one) {
    one.id = ++last_id_;
    one.replied = false;
  };
  renumber(current_);
  std::ranges::for_each(others_, renumber);
  Candidate& proven = candidate(origin);
  // Our half of the handshake took the current path, so a better one may work only one way.
  if (proven.rank() >= current_.rank() || !is_up()) {
    proven.unanswered = 0;
    proven.answered_at = now;
  }
  proven.schedule(now, kTriesOfCandidate);
  needed_ = false;
  probe_current(now);
}

void PathSelector::note_traffic(Instant now) {
  needed_ = true;
  probe_current(current_.probed_at ? std::max(now, *current_.probed_at + kProbeInterval) : now);
}

void PathSelector::heard(const TunnelPath& path, Instant now) {
  Candidate& source = candidate(path);
  if (&source == &current_) {
    if (!is_up() && current_.tries == 0) probe_current(now);
    return;
  }
  if (is_recent(source.probed_at, now)) return;
  // The peer has moved, or it prefers another path because ours has failed.
  source.schedule(now, kTriesOfCandidate);
  if (current_.unanswered == 0) probe_current(now);
}

void PathSelector::take_reply(const PathReply& reply, Instant now) {
  const auto other = std::ranges::find(others_, reply.probe.path, &Candidate::id);
  if (other == others_.end() && reply.probe.path != current_.id) return;
  Candidate& one = other == others_.end() ? current_ : *other;
  const uint64_t age = static_cast<uint64_t>(now.nanoseconds) - reply.probe.time;
  if (age > static_cast<uint64_t>(kLongestRoundTrip.count())) return;
  one.rtt = Duration(static_cast<int64_t>(age));
  one.replied = true;
  one.answered_at = now;
  one.unanswered = one.tries = 0;
  one.probe_at = Instant::max();
  if (one.path.is_direct_udp() && reply.observed) observed_ = reply.observed;
}

void PathSelector::take_offer(const AddressOffer& offer, Instant now) {
  search_at_ = std::max(search_at_, now + search_interval_ / 2);
  for (const AddressOffer::Address& offered : offer.addresses) {
    // A node behind a NAT finds a public node by itself.
    if (offered.local && !settings_.behind_nat) continue;
    Candidate& one = candidate({{}, offered.address});
    one.local = offered.local;
    const bool punch = settings_.behind_nat && !offered.local;
    if (punch) {
      actions_.probes.push_back({one.path, {one.id, static_cast<uint64_t>(now.nanoseconds)}, true});
    }
    one.schedule(punch ? now + kPunchDelay : now, kTriesOfCandidate);
  }
}

PathSelector::Actions PathSelector::tick(Instant now) {
  if (current_.probe_at <= now) {
    if (current_.tries == 0) probe_current(now);  // The keep-alive is due.
    probe(current_, now);
    probe_alternatives(now);
  }
  choose(now);
  for (Candidate& other : others_) {
    if (other.probe_at <= now) probe(other, now);
  }
  if (!is_up() && current_.probed_at == now) {
    actions_.handshake = needed_ || holds_relay_open();
  }
  if (current_.path.relay && current_.answered_at == now && current_.replied && search_at_ <= now) {
    actions_.offer = true;
    search_at_ = now + search_interval_;
    search_interval_ = std::min(search_interval_ * 2, kLongestSearch);
  }
  if (const auto interval = keep_alive(); interval && current_.tries == 0) {
    current_.probe_at = std::max(now, current_.probed_at.value_or(now) + *interval);
  }
  return std::exchange(actions_, {});
}

Instant PathSelector::next_deadline() const {
  Instant next = current_.probe_at;
  for (const Candidate& other : others_) next = std::min(next, other.probe_at);
  return next;
}

bool PathSelector::is_up() const { return current_.unanswered < kDownAfter; }

PathSelector::Candidate& PathSelector::candidate(const TunnelPath& path) {
  if (current_.path == path) return current_;
  const auto found = std::ranges::find(others_, path, &Candidate::path);
  if (found != others_.end()) return *found;
  const auto is_direct = [](const Candidate& one) { return !one.path.relay; };
  if (!path.relay && std::cmp_greater_equal(std::ranges::count_if(others_, is_direct),
                                            kMaxDirectPaths + settings_.also_listed.size())) {
    others_.erase(std::ranges::find_if(others_, is_direct));
  }
  Candidate& added = others_.emplace_back();
  added.path = path;
  added.id = ++last_id_;
  return added;
}

void PathSelector::probe(Candidate& candidate, Instant now) {
  actions_.probes.push_back(
      {candidate.path, {candidate.id, static_cast<uint64_t>(now.nanoseconds)}, false});
  candidate.probed_at = now;
  candidate.unanswered = std::min(candidate.unanswered + 1, kDownAfter);
  candidate.tries = std::max(candidate.tries - 1, 0);
  const Duration round_trip = candidate.rtt.value_or(Duration::zero());
  const Duration wait = std::clamp(round_trip * 3 / 2, kProbeRetry, kProbeInterval);
  candidate.probe_at = candidate.tries == 0 ? Instant::max() : now + wait;
}

void PathSelector::probe_current(Instant at) {
  current_.schedule(at, is_up() ? kTriesOfCurrent : 1);
}

void PathSelector::probe_alternatives(Instant now) {
  const bool failing = current_.unanswered >= kAlternativesAfter;
  const auto probe_once = [&](const TunnelPath& path) {
    if (path != current_.path) candidate(path).schedule(now, 1);
  };
  if (failing || !current_.path.is_direct_udp()) {
    if (settings_.listed) probe_once({{}, *settings_.listed});
    for (const HostPort& address : settings_.also_listed) probe_once({{}, address});
  }
  if (settings_.stream && (failing || current_.path.relay)) probe_once({{}, *settings_.stream});
  if (!failing) return;
  for (const PublicKey& relay : settings_.relays) probe_once({relay, {}});
}

bool PathSelector::replaces_current(const Candidate& other, Instant now) const {
  // A reply that is older than the last one of the current path proves nothing about a failure.
  const bool newer = other.answered_at > current_.answered_at;
  if (!is_recent(other.answered_at, now) || other.unanswered >= kSuspectAfter) return false;
  if (other.rank() < current_.rank()) return newer || other.answered_at == now;
  const bool same_kind = other.path.is_direct_udp() || other.rank() == current_.rank();
  return newer && current_.unanswered >= (same_kind ? kSuspectAfter : kDownAfter);
}

void PathSelector::choose(Instant now) {
  const auto order = [](const Candidate& one) {
    return std::pair(one.rank(), one.rtt.value_or(kLongestRoundTrip));
  };
  Candidate* best = nullptr;
  for (Candidate& other : others_) {
    if (!replaces_current(other, now)) continue;
    if (best == nullptr || order(other) < order(*best)) best = &other;
  }
  if (best == nullptr) return;
  std::swap(current_, *best);
  best->tries = 0;
  best->probe_at = Instant::max();
  if (current_.path.relay && !best->path.relay) {
    search_at_ = now;
    search_interval_ = kFirstSearch;
  }
  if (current_.tries != 0 || !carries_records()) probe_current(now);
}

bool PathSelector::holds_relay_open() const {
  return settings_.peer_is_relay && (settings_.behind_nat || current_.path.is_stream());
}

std::optional<Duration> PathSelector::keep_alive() const {
  if (holds_relay_open()) return kRelayKeepAlive;
  if (settings_.behind_nat) return kKeepAlive;
  if (current_.path.relay || current_.path.address != settings_.listed) return kKeepAlive;
  return std::nullopt;
}

}  // namespace shoal::vxlan
