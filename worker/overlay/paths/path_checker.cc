#include "worker/overlay/paths/path_checker.h"

#include <algorithm>

#include "base/types/list_changes.h"
#include "worker/overlay/paths/probe_number.h"

namespace shoal::worker {
namespace {

constexpr Duration kStep = std::chrono::milliseconds(800);
constexpr Duration kLongestStepWithoutKeys = std::chrono::seconds(2);
constexpr Duration kStepOnDemand = std::chrono::milliseconds(200);
static_assert(kStepOnDemand * Examination::kMaxStepsOnDemand < std::chrono::milliseconds(1500));
constexpr Duration kLateReply = std::chrono::milliseconds(1500);
constexpr Duration kFirstRetry = std::chrono::seconds(1);
// In probe intervals. A peer that starts or becomes ready sends a query, which ends the wait.
constexpr int kLongestRetry = 8;
// A saturated link loses a little, so a health warning needs more loss than a check on demand.
constexpr uint32_t kLossPercentOfWarning = 5;
constexpr uint32_t kLossPercentOnDemand = 1;
constexpr int kIntervalsBetweenMeasurements = 3;
constexpr PathVerdict kHealthyVerdict{PathState::kHealthy};

}  // namespace

PathChecker::PathChecker(const NodeId& self, uint64_t token, Facts facts, Rng& rng)
    : mac_(probe_mac(self)), token_(token), facts_(std::move(facts)), rng_(rng) {}

uint16_t PathChecker::own_paths() const {
  return static_cast<uint16_t>(std::min<size_t>(paths_.size(), UINT16_MAX));
}

Handshake PathChecker::handshake(const Path& path) const {
  return path.target.transport == PathTransport::kVxlan ? Handshake()
                                                        : facts_.handshake(path.target);
}

uint32_t PathChecker::dropped(const Path& path) const {
  return path.target.transport == PathTransport::kVxlan ? facts_.dropped(path.target) : 0;
}

void PathChecker::set_targets(const ProbeTargets& targets, Instant now) {
  if (paths_.empty()) next_round_ = std::max(next_round_, now);  // No round was due meanwhile.
  const auto changes = list_changes(targets_, targets, &ProbeTarget::path);
  std::set<Key> gone;
  for (const ProbeTarget* const target : changes.removed) gone.insert(target->path());
  std::vector<Path*> added;
  for (const ProbeTarget* const changed : changes.added) {
    const ProbeTarget& target = *changed;
    gone.erase(target.path());
    const auto [it, is_new] = paths_.try_emplace(target.path());
    Path& path = it->second;
    const ProbeTarget before = std::exchange(path.target, target);
    if (is_new) {
      path.verdict.detail = "the path has not been checked yet";
      path.since = now;
      path.newest = first_probe_number(target.transport, rng_.next());
      added.push_back(&path);
    }
    if (before.network != target.network || before.address != target.address ||
        before.key != target.key || before.mtu != target.mtu) {
      reconfigure(path, now);
    }
    if (!is_new) forget_sender(before);
    senders_[{target.network, probe_mac(target.peer)}] = it->first;
  }
  for (const Key& key : gone) {
    Path& path = paths_.at(key);
    abandon(path, "the nodes no longer share a network", now);
    set_evidence(path, PathEvidence::kNone);
    forget_sender(path.target);
    examined_.erase(key);
    paths_.erase(key);
  }
  targets_ = targets;
  for (Path* path : added) path->retry_at = now + first_check_delay(*path);
  hurry_introductions(now);
}

// Another path may have taken the entry over, or may still need it.
void PathChecker::forget_sender(const ProbeTarget& target) {
  const auto sender = senders_.find({target.network, probe_mac(target.peer)});
  if (sender == senders_.end() || sender->second != target.path()) return;
  for (auto other = paths_.lower_bound({target.peer, PathTransport::kVxlan});
       other != paths_.end() && other->first.first == target.peer; ++other) {
    if (other->first == target.path() || other->second.target.network != target.network) continue;
    sender->second = other->first;
    return;
  }
  senders_.erase(sender);
}

void PathChecker::reconfigure(Path& path, Instant now) {
  path.configured = path.retry_at = now;
  path.backoff = {};
  path.lost_heartbeats = 0;
  for (Routine& routine : path.routine) routine.awaited.reset();
  if (path.continuous) path.continuous->restart(path.newest);
  if (path.on_demand) path.on_demand->restart(path.newest);
}

void PathChecker::end_suspicion(Path& path) {
  path.continuous.reset();
  path.suspected = false;
}

void PathChecker::learn(Path& path, uint64_t token, uint16_t paths, Instant now) {
  path.peer_paths = paths;
  const uint64_t before = std::exchange(path.peer_token, token);
  if (before == token) return;
  path.received = {};
  reconfigure(path, now);
  // The peer's restart explains the lost probes.
  if (before != 0 && path.verdict.state == PathState::kHealthy) end_suspicion(path);
  // Until now, an examination could send only queries.
  for (std::optional<Examination>* slot : {&path.continuous, &path.on_demand}) {
    if (!slot->has_value() || before != 0) continue;
    (*slot)->on_introduced();
    (*slot)->next_step = next_step_ = now;
  }
}

void PathChecker::send(Path& path, ProbeFrame::Role role, ProbeKind kind, uint32_t number) {
  if (path.peer_token == 0) return;
  const ProbeTarget& target = path.target;
  const ProbeFrame frame{
      probe_mac(target.peer), mac_, path.peer_token, role, kind, own_paths(), number};
  effects_.frames.push_back(
      {target.network, encode_probe(frame, target.mtu), kind == ProbeKind::kTcp});
  totals_.bytes_sent += wire_size(target, kind);
  if (role == ProbeFrame::Role::kProbe) ++totals_.probes_sent;
}

void PathChecker::send_probes(Path& path, Examination& examination, KindSet kinds) {
  // The kinds take turns at going first, because a rate limit drops those that follow.
  for (size_t i = 0; i < kProbeKinds.size(); ++i) {
    const ProbeKind kind = kProbeKinds[(path.newest + i) % kProbeKinds.size()];
    if ((kinds & kind_bit(kind)) == 0) continue;
    ++examination.counts.of(kind).sent;
    send(path, ProbeFrame::Role::kProbe, kind, path.newest);
  }
}

void PathChecker::note_reply(Path& path, const ProbeFrame& frame, Instant now) {
  Routine& routine = path.routine.of(frame.kind);
  if (frame.kind == ProbeKind::kTcp) path.lost_heartbeats = 0;
  if (frame.number == path.newest) {
    path.round_trip = now - path.newest_sent;
    path.fastest = std::min(path.fastest, path.round_trip);
  }
  const bool missed = routine.missed == frame.number;
  if (!missed && routine.awaited != frame.number) return;
  (missed ? routine.missed : routine.awaited).reset();
  if (missed || now - routine.sent >= kLateReply) path.late_until = now + kLateMemory;
  if (missed && path.verdict.state == PathState::kHealthy) end_suspicion(path);
}

void PathChecker::receive_frame(const NetworkId& network, const ProbeFrame& frame, Instant now) {
  const auto sender = senders_.find({network, frame.from});
  if (frame.token != token_ || sender == senders_.end()) return;
  const auto named = paths_.find({sender->second.first, transport_of_probe(frame.number)});
  const bool fits = named != paths_.end() && named->second.target.network == network;
  Path& path = fits ? named->second : paths_.at(sender->second);
  path.peer_paths = frame.paths;
  Routine& routine = path.routine.of(frame.kind);
  if (frame.role == ProbeFrame::Role::kProbe) {
    path.received.of(frame.kind) = frame.number;
    routine.last = now;
    routine.own_turn = true;
    send(path, ProbeFrame::Role::kReply, frame.kind, frame.number);
  } else if (frame.role == ProbeFrame::Role::kReply) {
    note_reply(path, frame, now);
  }
  for (std::optional<Examination>* slot : {&path.continuous, &path.on_demand}) {
    if (!slot->has_value()) continue;
    Examination& examination = **slot;
    if (examination.meter && frame.role == ProbeFrame::Role::kReply) {
      examination.meter->on_reply(frame.kind, frame.number, now);
    }
    send_probes(path, examination, examination.on_frame(frame, path.newest));
    start_meter(path, examination, now);
  }
  finish_if_healthy(path, now);
}

void PathChecker::receive_note(const NodeId& from, const PathNote& note, Instant now) {
  if (const auto* query = std::get_if<PathQuery>(&note)) return answer(from, *query, now);
  const auto& report = std::get<PathReport>(note);
  const auto found = paths_.find({from, report.transport});
  if (found == paths_.end()) return;
  Path& path = found->second;
  learn(path, report.token, report.paths, now);
  for (std::optional<Examination>* slot : {&path.continuous, &path.on_demand}) {
    if (slot->has_value()) (*slot)->on_report(report, dropped(path), path.newest);
  }
  if (path.continuous && path.continuous->looks_broken()) set_evidence(path, PathEvidence::kFails);
  finish_if_healthy(path, now);
}

void PathChecker::answer(const NodeId& from, const PathQuery& query, Instant now) {
  PathReport report{query.transport, token_, own_paths(), query.number};
  const auto found = paths_.find({from, query.transport});
  if (found != paths_.end()) {
    Path& path = found->second;
    if (std::exchange(path.last_query, query.number) == query.number) return;
    learn(path, query.token, query.paths, now);
    report.ready = path.target.network == query.network;
    if (report.ready) {
      report.handshake = handshake(path);
      report.received = path.received;
      if (query.echoes != 0) report.dropped = dropped(path);
      for (const ProbeKind kind : kProbeKinds) {
        if ((query.echoes & kind_bit(kind)) == 0) continue;
        send(path, ProbeFrame::Role::kEcho, kind, query.number);
      }
      path.retry_at = std::min(path.retry_at, now);
      if (path.continuous) path.continuous->on_ready();
      // A path without a verdict gets its introduction anyway.
      const bool judged = path.verdict.state != PathState::kUnknown;
      if (query.suspects && !path.continuous && judged && !is_late(path, now))
        path.suspected = true;
    }
  }
  effects_.notes.push_back({from, encode_path_note(report), query.every_route});
  // The two ends then reach their verdicts at about the same time.
  if (report.ready && query.suspects && found->second.verdict.state == PathState::kHealthy) {
    start_examinations(now);
  }
  if (report.ready) hurry_introductions(now);
}

void PathChecker::check(uint64_t id, const std::function<bool(const ProbeTarget&)>& selected,
                        Instant now) {
  Check check;
  checked_paths_ = static_cast<size_t>(std::ranges::count_if(
      paths_, [&](const auto& entry) { return selected(entry.second.target); }));
  for (auto& [key, path] : paths_) {
    if (!selected(path.target)) continue;
    if (facts_.is_down(key.first)) {
      abandon(path, "the peer is down", now);
      check.results.push_back({status_of(path, path.verdict, path.since)});
      continue;
    }
    check.waiting.insert(key);
    // Checks that overlap share an examination, which bounds their cost.
    if (!path.on_demand) start(path, Purpose::kOnDemand, now);
  }
  if (check.waiting.empty()) {
    effects_.checks.emplace_back(id, std::move(check.results));
  } else {
    checks_.emplace(id, std::move(check));
  }
}

void PathChecker::start(Path& path, Purpose purpose, Instant now) {
  auto& slot = purpose == Purpose::kOnDemand ? path.on_demand : path.continuous;
  Examination& examination = slot.emplace(purpose, path.newest);
  examined_.insert(key_of(path));
  if (purpose == Purpose::kSuspicion && busy_.contains(key_of(path))) examination.hurry();
  if (purpose == Purpose::kIntroduction && path.indirect) examination.begin_on_every_route();
  begin_step(path, examination, now);
}

void PathChecker::begin_step(Path& path, Examination& examination, Instant now) {
  const Purpose purpose = examination.purpose();
  const Examination::Step step = examination.begin_step(path.peer_token != 0);
  ++path.newest;
  path.newest_sent = now;
  send_probes(path, examination, step.probes);
  send_probes(path, examination, step.repeated);
  if (step.query) {
    const PathQuery query{
        .transport = path.target.transport,
        .token = token_,
        .paths = own_paths(),
        .number = path.newest,
        .network = path.target.network,
        .echoes = step.echoes,
        .suspects = purpose == Purpose::kSuspicion || purpose == Purpose::kRecheck,
        .every_route = step.every_route};
    effects_.notes.push_back({path.target.peer, encode_path_note(query), step.every_route});
  }
  examination.next_step = now + step_length(path, purpose);
  next_step_ = std::min(next_step_, examination.next_step);
  start_meter(path, examination, now);
}

Duration PathChecker::step_length(const Path& path, Purpose purpose) const {
  if (purpose == Purpose::kOnDemand) return kStepOnDemand;
  const Duration tcp = interval(path, ProbeKind::kTcp);
  // Rechecks have no limit on their number, so they slow down as the cluster grows.
  if (purpose == Purpose::kRecheck) return tcp * 2 / 3;
  if (path.peer_token == 0 || handshake(path).has_keys) return kStep;
  // A node with many peers may have many handshakes to answer before this one.
  return std::clamp(tcp / 20, kStep, kLongestStepWithoutKeys);
}

void PathChecker::finish_if_healthy(Path& path, Instant now) {
  const auto is_done = [now](const std::optional<Examination>& each) {
    return each && each->proven_healthy() && (!each->meter || each->meter->is_done(now));
  };
  if (is_done(path.on_demand)) finish_on_demand(path, kHealthyVerdict, now);
  if (is_done(path.continuous)) finish_continuous(path, kHealthyVerdict, now);
}

void PathChecker::count_losses(const Examination& examination) {
  for (const ProbeCount& count : examination.counts) {
    totals_.probes_lost += count.sent - count.answered;
  }
}

void PathChecker::finish_continuous(Path& path, PathVerdict verdict, Instant now) {
  const std::optional<Examination> ended = std::exchange(path.continuous, std::nullopt);
  path.suspected = path.disputed = false;
  path.lost_heartbeats = 0;
  path.indirect = ended && ended->was_put_off_indirectly();
  if (ended) count_losses(*ended);
  if (ended && ended->meter) {
    const bool lossy = path.verdict.state == PathState::kLossy;
    path.loss = ended->meter->sample();
    verdict = weigh_loss(verdict, path.loss, lossy ? kLossPercentOnDemand : kLossPercentOfWarning);
    path.measure_at = now + interval(path, ProbeKind::kTcp) * kIntervalsBetweenMeasurements;
  } else if (ended && ended->purpose() == Purpose::kRecheck && is_faulty(verdict.state) &&
             verdict != path.verdict) {
    // Without a measurement, random loss may be behind the difference.
    path.disputed = true;
    return;
  } else if (ended && verdict.state == PathState::kHealthy &&
             path.verdict.state == PathState::kLossy) {
    return;  // Only a measurement shows that the loss has ended.
  }
  if (verdict.state == PathState::kUnknown) {
    const Duration longest = interval(path, ProbeKind::kTcp) * kLongestRetry;
    // The first try may fail because this node has just returned, and the peer drops its queries.
    const bool may_be_old = path.peer_token == 0 && path.backoff != Duration::zero();
    path.backoff = may_be_old ? longest : std::clamp(path.backoff * 2, kFirstRetry, longest);
    path.retry_at = now + std::max(path.backoff, first_check_delay(path));
    if (path.peer_token == 0) set_evidence(path, PathEvidence::kSilent);
  } else if (verdict.state == PathState::kHealthy && path.verdict.state != verdict.state) {
    path.backoff = {};
    // Paths that appear together must not all be due together. One end picks the first moment.
    const bool picks = mac_ < probe_mac(path.target.peer);
    for (const ProbeKind kind : {ProbeKind::kTcp, ProbeKind::kFull}) {
      const uint64_t age = rng_.below(static_cast<uint64_t>(interval(path, kind).count()));
      path.routine.of(kind) = {now - Duration(picks ? static_cast<int64_t>(age) : 0), picks};
    }
  }
  set_verdict(path, verdict, now);
}

void PathChecker::finish_on_demand(Path& path, PathVerdict verdict, Instant now) {
  if (!path.on_demand) return;
  count_losses(*path.on_demand);
  const PerKind<ProbeCount> counts = path.on_demand->counts;
  const LossSample sample = path.on_demand->meter ? path.on_demand->meter->sample() : LossSample();
  path.on_demand.reset();
  verdict = weigh_loss(verdict, sample, kLossPercentOnDemand);
  if (sample.sent != 0) {
    path.loss = sample;
    path.round_trip = sample.round_trip;
  }
  const PathState known = path.verdict.state;
  const bool still_lossy =
      verdict.state == PathState::kHealthy && known == PathState::kLossy && sample.lost != 0;
  if (still_lossy || (verdict.state == PathState::kUnknown && is_faulty(known))) {
    verdict = path.verdict;
  } else if (verdict.state == PathState::kHealthy && known != PathState::kHealthy) {
    path.continuous.reset();
    finish_continuous(path, verdict, now);
  } else if (is_faulty(verdict.state)) {
    // A health warning needs the longer examination.
    path.suspected = true;
  }
  const Instant since = verdict.state == path.verdict.state ? path.since : now;
  for (auto it = checks_.begin(); it != checks_.end();) {
    Check& check = it->second;
    if (check.waiting.erase(key_of(path)) != 0) {
      check.results.push_back({status_of(path, verdict, since), counts});
    }
    if (!check.waiting.empty()) {
      ++it;
      continue;
    }
    effects_.checks.emplace_back(it->first, std::move(check.results));
    it = checks_.erase(it);
  }
}

void PathChecker::abandon(Path& path, std::string_view why, Instant now) {
  const PathVerdict unknown{.detail = why};
  path.continuous.reset();
  path.suspected = path.disputed = false;
  path.loss = {};
  path.backoff = {};
  for (Routine& routine : path.routine) routine.awaited.reset();
  set_verdict(path, unknown, now);
  finish_on_demand(path, unknown, now);
}

void PathChecker::set_verdict(Path& path, const PathVerdict& verdict, Instant now) {
  if (verdict.state != PathState::kUnknown) {
    const bool fails =
        verdict.state == PathState::kBroken || verdict.state == PathState::kTcpCorrupted;
    set_evidence(path, fails ? PathEvidence::kFails : PathEvidence::kPasses);
  }
  const PathVerdict before = std::exchange(path.verdict, verdict);
  if (before.state != verdict.state) path.since = now;
  if (before == verdict || (!is_faulty(before.state) && !is_faulty(verdict.state))) return;
  if (!is_faulty(before.state)) ++totals_.breaks;
  effects_.changes.push_back({before.state, status_of(path, verdict, path.since)});
}

void PathChecker::set_evidence(Path& path, PathEvidence evidence) {
  if (evidence == PathEvidence::kSilent && path.evidence != PathEvidence::kNone) return;
  if (std::exchange(path.evidence, evidence) == evidence) return;
  effects_.evidence.emplace_back(key_of(path), evidence);
}

PathStatus PathChecker::status_of(const Path& path, const PathVerdict& verdict, Instant since) {
  const ProbeTarget& target = path.target;
  const bool esp = target.transport == PathTransport::kEsp && !verdict.in_handshake;
  return {.peer = target.peer,
          .address = target.address,
          .transport = target.transport,
          .port = esp ? "ESP (IP protocol 50)" : std::to_string(target.port) + "/udp",
          .state = verdict.state,
          .direction = verdict.direction,
          .round_trip = path.round_trip,
          .since = since,
          .detail = std::string(verdict.detail),
          .network = target.network_name,
          .mtu = target.mtu,
          .lowered_underlay_mtu = target.lowered_underlay_mtu,
          .interface_mtu = target.interface_mtu,
          .lowered_by_black_hole = target.lowered_by_black_hole,
          .measured_probes = path.loss.sent,
          .lost_probes = path.loss.lost,
          .dropped_here = verdict.dropped_here,
          .dropped_by_peer = verdict.dropped_by_peer,
          .behind_nat = target.behind_nat};
}

std::vector<PathStatus> PathChecker::paths() const {
  std::vector<PathStatus> out;
  out.reserve(paths_.size());
  for (const auto& [key, path] : paths_) out.push_back(status_of(path, path.verdict, path.since));
  return out;
}

Duration PathChecker::distance() const {
  Duration farthest{};
  for (const auto& [key, path] : paths_) {
    if (path.fastest != Duration::max()) farthest = std::max(farthest, path.fastest);
  }
  return farthest;
}

}  // namespace shoal::worker
