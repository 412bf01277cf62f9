#include "worker/dns/policy/forwarder.h"

#include <algorithm>
#include <utility>

#include "worker/dns/codec/build.h"

namespace shoal::worker::dns {

namespace {

bool wants_dnssec(const Query& query) { return query.edns && query.edns->dnssec_ok; }

// Makes the client ask again over TCP.
Bytes empty_truncated_reply(const Query& query) {
  Bytes packet(ReplyWriter::kMinReplyBuffer);
  packet.resize(build_empty_reply(packet, query, Rcode::kNoError));
  packet[2] |= flag::kTc >> 8;
  return packet;
}

}  // namespace

void Forwarder::set_upstreams(std::vector<UpstreamAddress> upstreams) {
  if (upstreams.size() > kMaxUpstreams) upstreams.resize(kMaxUpstreams);
  if (std::ranges::equal(upstreams, upstreams_, {}, {}, &Upstream::address)) return;
  upstreams_.clear();
  for (UpstreamAddress& address : upstreams) upstreams_.push_back({.address = std::move(address)});
  cache_.clear();
}

std::vector<Forwarder::Target> Forwarder::preferred(Transport transport) const {
  std::vector<Target> order;
  const auto add_all = [&](Transport by) {
    for (size_t rank = 0; rank < upstreams_.size(); ++rank) {
      order.push_back({upstreams_[rank].address, by, rank});
    }
  };
  if (transport == Transport::kTcp) add_all(Transport::kTcp);
  add_all(Transport::kUdp);
  return order;
}

Forwarder::Upstream* Forwarder::upstream(const UpstreamAddress& address) {
  const auto found =
      std::find_if(upstreams_.begin(), upstreams_.end(),
                   [&](const Upstream& upstream) { return upstream.address == address; });
  return found == upstreams_.end() ? nullptr : &*found;
}

bool Forwarder::is_dead(const Target& target) const {
  const auto found = std::ranges::find(upstreams_, target.upstream, &Upstream::address);
  return found != upstreams_.end() && found->timeouts == kTimeoutsToDie;
}

bool Forwarder::awaits_upstream_before(const Pending& pending, size_t rank) const {
  for (size_t i = 0; i < pending.order.size(); ++i) {
    const bool open =
        i >= pending.attempts.size() || pending.attempts[i].state == AttemptState::kWaiting;
    if (open && pending.order[i].rank < rank && !is_dead(pending.order[i])) return true;
  }
  return false;
}

// A server that has replied to another query meanwhile is only slow for this name. TCP proves
// nothing, because some servers lack it.
void Forwarder::count_timeout(const Pending& pending, const Attempt& attempt) {
  Upstream* const silent = upstream(attempt.target.upstream);
  if (silent == nullptr || attempt.target.transport != Transport::kUdp) return;
  if (silent->last_reply + kQueryDeadline > pending.deadline) return;
  silent->timeouts = std::min(silent->timeouts + 1, kTimeoutsToDie);
}

void Forwarder::count_failure() {
  ++(runtime_upstream_ ? totals_.counters.runtime_failed : totals_.counters.failed);
}

int Forwarder::count_returns(const Client& client, const Query& query) const {
  const auto in_flight = per_sandbox_.find(client.sandbox);
  if (in_flight == per_sandbox_.end()) return 0;
  int returns = 0;
  for (const auto& [id, received] : in_flight->second) {
    const Pending& pending = queries_.at(id);
    for (const Attempt& attempt : pending.attempts) {
      if (attempt.message_id != query.id || pending.query.question != query.question) continue;
      returns = std::max(returns, pending.returns + 1);
    }
  }
  return returns;
}

bool Forwarder::admit(const Client& client, Instant now) {
  const auto known = per_sandbox_.find(client.sandbox);
  const size_t of_sandbox = known == per_sandbox_.end() ? 0 : known->second.size();
  const bool sandbox_full = of_sandbox >= kMaxInFlightPerSandbox;
  const bool host_full = totals_.in_flight >= kMaxInFlight && of_sandbox >= kAlwaysAdmitted;
  if ((!sandbox_full && !host_full) || displace_slow_query(client.sandbox, now)) return true;
  ++(sandbox_full ? totals_.counters.refused_sandbox_bound : totals_.counters.refused_total_bound);
  return false;
}

// Slow names must not keep a namespace from resolving fast ones. The newest slow query gives way,
// so that the older ones still get their answers. If no upstream has ever answered, a new query
// would fare no better, and admitting it could keep a forwarding loop alive.
bool Forwarder::displace_slow_query(uint64_t sandbox, Instant now) {
  if (std::ranges::none_of(upstreams_, &Upstream::has_answered)) return false;
  const auto& received = per_sandbox_.at(sandbox);
  const auto slow = std::find_if(received.rbegin(), received.rend(), [now](const auto& query) {
    return query.second + kHedgeDelay <= now;
  });
  if (slow == received.rend()) return false;
  const uint64_t id = slow->first;
  fail(id, queries_.at(id), Rcode::kServFail);
  return true;
}

void Forwarder::reply(const Client& client, const Query& query, Rcode rcode) {
  Bytes packet(ReplyWriter::kMinReplyBuffer);
  packet.resize(build_empty_reply(packet, query, rcode));
  effects_.push_back(ReplyToClient{client, std::move(packet)});
}

void Forwarder::reply_relayed(const Client& client, const Query& query, ByteView packet,
                              const Response& response, uint32_t age) {
  const size_t limit = reply_limit(query, client.transport);
  effects_.push_back(
      ReplyToClient{client, build_relayed_reply(packet, response, query, limit, age)});
}

void Forwarder::receive(const Client& client, const Query& query, Instant now) {
  ++totals_.counters.queries;
  if (const Cache::Hit hit = cache_.find(query, now); hit.response != nullptr) {
    ++totals_.counters.cache_hits;
    reply_relayed(client, query, hit.packet, *hit.response, hit.age);
    return;
  }
  const int returns = runtime_upstream_ ? count_returns(client, query) : 0;
  if (upstreams_.empty() || returns >= kMaxReturns) {
    count_failure();
    reply(client, query, Rcode::kServFail);
    return;
  }
  if (!admit(client, now)) {
    reply(client, query, Rcode::kRefused);
    return;
  }
  const uint64_t id = next_number_++;
  Pending& pending = queries_[id];
  pending.client = client;
  pending.query = query;
  pending.returns = returns;
  pending.order = preferred(client.transport);
  pending.deadline = now + kQueryDeadline;
  per_sandbox_[client.sandbox].emplace(id, now);
  ++totals_.in_flight;
  ask_next(id, pending, now);
}

void Forwarder::send(const Pending& pending, Attempt& attempt) {
  const bool plain_turn = attempt.sent++ % 2 == 1 && !wants_dnssec(pending.query);
  const bool with_edns = attempt.with_edns && !plain_turn;
  if (with_edns) ++attempt.edns_unanswered;
  Bytes packet(ReplyWriter::kMinReplyBuffer);
  packet.resize(build_upstream_query(packet, pending.query, attempt.message_id, with_edns));
  const Target& target = attempt.target;
  effects_.push_back(SendToUpstream{attempt.id, target.upstream.socket, target.transport,
                                    std::move(packet), target.upstream.zone});
}

void Forwarder::ask_next(uint64_t id, Pending& pending, Instant now) {
  if (!pending.attempts.empty()) ++totals_.counters.hedged;
  const Target& target = pending.order[pending.attempts.size()];
  const Upstream* const known = upstream(target.upstream);
  const bool without_edns =
      known != nullptr && now < known->without_edns_until && !wants_dnssec(pending.query);
  pending.attempts.push_back({.id = next_number_++,
                              .message_id = static_cast<uint16_t>(rng_.next()),
                              .target = target,
                              .with_edns = !without_edns});
  attempts_[pending.attempts.back().id] = id;
  send(pending, pending.attempts.back());
  const size_t next = pending.attempts.size();
  const bool hedge =
      next < pending.order.size() && pending.order[next].transport == target.transport;
  if (hedge && is_dead(target)) return ask_next(id, pending, now);
  schedule(id, pending, now + (hedge ? kHedgeDelay : kRetryInterval));
}

void Forwarder::schedule(uint64_t id, Pending& pending, Instant when) {
  timeline_.erase({pending.next_step, id});
  pending.next_step = std::min(when, pending.deadline);
  timeline_.emplace(pending.next_step, id);
}

void Forwarder::step(uint64_t id, Pending& pending, Instant now) {
  if (id == probe_) return finish(id);
  if (now >= pending.deadline) {
    for (const Attempt& attempt : pending.attempts) {
      if (attempt.state == AttemptState::kWaiting) count_timeout(pending, attempt);
    }
    if (pending.held_reply.empty()) return fail(id, pending, Rcode::kServFail);
    ++totals_.counters.answered;
    effects_.push_back(ReplyToClient{pending.client, std::move(pending.held_reply)});
    return finish(id);
  }
  if (release_held(id, pending)) return;
  if (pending.attempts.size() < pending.order.size()) {
    ask_next(id, pending, now);
    return;
  }
  for (Attempt& attempt : pending.attempts) {
    if (attempt.state == AttemptState::kWaiting && attempt.target.transport == Transport::kUdp) {
      send(pending, attempt);
    }
  }
  schedule(id, pending, now + kRetryInterval);
}

void Forwarder::receive_answer(uint64_t attempt_id, const HostPort& from, ByteView packet,
                               Instant now) {
  const auto owner = attempts_.find(attempt_id);
  if (owner == attempts_.end()) return;
  const uint64_t id = owner->second;
  Pending& pending = queries_.at(id);
  Attempt& attempt =
      *std::find_if(pending.attempts.begin(), pending.attempts.end(),
                    [&](const Attempt& candidate) { return candidate.id == attempt_id; });
  if (from != attempt.target.upstream.socket) {
    ++totals_.counters.answers_mismatched;
    return;
  }
  const ResponseVerdict verdict = parse_upstream_response(packet, scratch_);
  if (verdict == ResponseVerdict::kMalformed) {
    ++totals_.counters.answers_malformed;
    return;
  }
  const bool other_question =
      verdict != ResponseVerdict::kNoQuestion && scratch_.question != pending.query.question;
  if (scratch_.id != attempt.message_id || other_question) {
    ++totals_.counters.answers_mismatched;
    return;
  }
  settle(id, pending, attempt, packet, verdict, now);
}

// `scratch_` is the parse of `packet`, which answers the attempt.
void Forwarder::settle(uint64_t id, Pending& pending, Attempt& attempt, ByteView packet,
                       ResponseVerdict verdict, Instant now) {
  Upstream* const answering = upstream(attempt.target.upstream);
  if (answering != nullptr) {
    // The cache holds what later upstreams have answered in its place.
    if (answering->timeouts == kTimeoutsToDie && answering != &upstreams_.back()) cache_.clear();
    answering->timeouts = 0;
    answering->last_reply = now;
    answering->has_answered = true;
  }
  if (id == probe_) return finish(id);
  const auto rcode = static_cast<Rcode>(scratch_.rcode);
  if ((rcode == Rcode::kFormErr || rcode == Rcode::kNotImp) && attempt.edns_unanswered > 0) {
    --attempt.edns_unanswered;
    // A server that knows EDNS puts an OPT record into its errors (RFC 6891 section 7).
    if (answering != nullptr && !scratch_.edns) {
      answering->without_edns_until = now + kWithoutEdnsFor;
    }
    if (attempt.with_edns) ask_without_edns(id, pending, attempt);
    return;
  }
  if (rcode != Rcode::kNoError && rcode != Rcode::kNxDomain) {
    // Codes that need EDNS to be said are not told to a client that may not have it.
    pending.last_rcode = scratch_.rcode > flag::kRcodeMask ? Rcode::kServFail : rcode;
    // The upstream would give the same answer over UDP.
    const auto unasked = pending.order.begin() + std::ssize(pending.attempts);
    const auto same =
        std::ranges::find(unasked, pending.order.end(), attempt.target.upstream, &Target::upstream);
    if (same != pending.order.end()) pending.order.erase(same);
    end_attempt(id, pending, attempt, now);
    return;
  }
  const size_t limit = reply_limit(pending.query, pending.client.transport);
  Bytes reply = verdict == ResponseVerdict::kNoQuestion
                    ? empty_truncated_reply(pending.query)
                    : build_relayed_reply(packet, scratch_, pending.query, limit, 0);
  if ((scratch_.flags & flag::kTc) != 0 && attempt.target.transport != pending.client.transport) {
    // The client is on TCP already, so wait for a whole answer while one may come.
    if (!scratch_.records.empty() && scratch_.records.front().section == Section::kAnswer) {
      pending.partial_reply = std::move(reply);
    }
    end_attempt(id, pending, attempt, now);
    return;
  }
  const size_t rank = attempt.target.rank;
  if (!awaits_upstream_before(pending, rank)) {
    if (verdict == ResponseVerdict::kWhole) cache_.put(pending.query, packet, scratch_, now);
    close(attempt);
    return answer(id, pending, std::move(reply));
  }
  if (rank < pending.held_rank) {
    pending.held_reply = std::move(reply);
    pending.held_rank = rank;
  }
  const auto unasked = pending.order.begin() + std::ssize(pending.attempts);
  const auto is_no_better = [rank](const Target& target) { return target.rank >= rank; };
  pending.order.erase(std::remove_if(unasked, pending.order.end(), is_no_better),
                      pending.order.end());
  end_attempt(id, pending, attempt, now);
}

bool Forwarder::release_held(uint64_t id, Pending& pending) {
  if (pending.held_reply.empty() || awaits_upstream_before(pending, pending.held_rank))
    return false;
  answer(id, pending, std::move(pending.held_reply));
  return true;
}

// A dead upstream that is slower than the others would never be heard again if every query ended
// with its reply.
void Forwarder::answer(uint64_t id, Pending& pending, Bytes packet) {
  ++totals_.counters.answered;
  effects_.push_back(ReplyToClient{pending.client, std::move(packet)});
  bool listens = false;
  for (Attempt& attempt : pending.attempts) {
    if (!is_dead(attempt.target)) close(attempt);
    listens = listens || attempt.state == AttemptState::kWaiting;
  }
  if (!listens || probe_ != 0) return finish(id);
  probe_ = id;
  pending.client = {.sandbox = pending.client.sandbox};  // It outlives the client's connection.
  schedule(id, pending, pending.deadline);
}

void Forwarder::ask_without_edns(uint64_t id, const Pending& pending, Attempt& attempt) {
  attempt.with_edns = false;
  if (attempt.target.transport == Transport::kTcp) {
    // Old servers close the connection after one answer.
    attempts_.erase(attempt.id);
    effects_.push_back(CloseAttempt{attempt.id});
    attempt.id = next_number_++;
    attempts_[attempt.id] = id;
  }
  send(pending, attempt);
}

void Forwarder::receive_failure(uint64_t attempt_id, Instant now) {
  const auto owner = attempts_.find(attempt_id);
  if (owner == attempts_.end()) return;
  const uint64_t id = owner->second;
  Pending& pending = queries_.at(id);
  for (Attempt& attempt : pending.attempts) {
    if (attempt.id != attempt_id) continue;
    if (id == probe_) return finish(id);
    // A host that is switched off is reported as unreachable only after seconds.
    if (now + kQueryDeadline >= pending.deadline + kRetryInterval) count_timeout(pending, attempt);
    end_attempt(id, pending, attempt, now);
    return;
  }
}

void Forwarder::close(Attempt& attempt) {
  if (std::exchange(attempt.state, AttemptState::kClosed) != AttemptState::kWaiting) return;
  attempts_.erase(attempt.id);
  effects_.push_back(CloseAttempt{attempt.id});
}

void Forwarder::end_attempt(uint64_t id, Pending& pending, Attempt& attempt, Instant now) {
  close(attempt);
  if (release_held(id, pending)) return;
  if (pending.attempts.size() < pending.order.size()) {
    ask_next(id, pending, now);
    return;
  }
  const bool waiting =
      std::any_of(pending.attempts.begin(), pending.attempts.end(),
                  [](const Attempt& other) { return other.state == AttemptState::kWaiting; });
  if (!waiting) fail(id, pending, pending.last_rcode);
}

void Forwarder::fail(uint64_t id, const Pending& pending, Rcode rcode) {
  if (id == probe_) return finish(id);
  if (pending.partial_reply.empty()) {
    count_failure();
    reply(pending.client, pending.query, rcode);
  } else {
    ++totals_.counters.answered;
    effects_.push_back(ReplyToClient{pending.client, pending.partial_reply});
  }
  finish(id);
}

void Forwarder::finish(uint64_t id) {
  const auto query = queries_.find(id);
  for (Attempt& attempt : query->second.attempts) close(attempt);
  if (id == probe_) probe_ = 0;
  timeline_.erase({query->second.next_step, id});
  const auto of_sandbox = per_sandbox_.find(query->second.client.sandbox);
  of_sandbox->second.erase(id);
  if (of_sandbox->second.empty()) per_sandbox_.erase(of_sandbox);
  queries_.erase(query);
  --totals_.in_flight;
}

void Forwarder::cancel_if(const std::function<bool(const Client&)>& matches) {
  std::vector<uint64_t> cancelled;
  for (const auto& [id, pending] : queries_) {
    if (matches(pending.client)) cancelled.push_back(id);
  }
  for (const uint64_t id : cancelled) finish(id);
}

void Forwarder::cancel_sandbox(uint64_t sandbox) {
  cancel_if([sandbox](const Client& client) { return client.sandbox == sandbox; });
}

void Forwarder::cancel_connection(uint64_t sandbox, uint64_t connection) {
  cancel_if([=](const Client& client) {
    return client.sandbox == sandbox && client.transport == Transport::kTcp &&
           client.connection == connection;
  });
}

void Forwarder::tick(Instant now) {
  while (!timeline_.empty() && timeline_.begin()->first <= now) {
    const uint64_t id = timeline_.begin()->second;
    step(id, queries_.at(id), now);
  }
}

Instant Forwarder::next_deadline() const {
  return timeline_.empty() ? Instant::max() : timeline_.begin()->first;
}

std::vector<ForwarderEffect> Forwarder::take_effects() { return std::exchange(effects_, {}); }

}  // namespace shoal::worker::dns
