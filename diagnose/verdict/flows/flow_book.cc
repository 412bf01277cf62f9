#include "diagnose/verdict/flows/flow_book.h"

#include <algorithm>

#include "model/policy/match.h"
#include "model/rules/rules.h"

namespace shoal::diagnose::flows {
namespace {

using agent::Flow;
using agent::FlowPeer;

// More runs of `shoal why` than this cannot be under way.
constexpr size_t kMaxProbeSenders = 256;
constexpr uint32_t kMaxProbeMs = 10'000;

int64_t unix_milliseconds(WallTime time) {
  return (time - WallTime()) / std::chrono::milliseconds(1);
}

}  // namespace

End End::of(const FlowPeer& peer) {
  return {peer.kind(), peer.name(), peer.stack(), peer.internet()};
}

FlowPeer End::message() const {
  FlowPeer out;
  out.set_kind(kind);
  out.set_name(name);
  out.set_stack(stack);
  out.set_internet(internet);
  return out;
}

bool End::is_named(const std::string& reference) const {
  if (reference.empty() || reference == stack) return true;
  if (kind == FlowPeer::CONTAINER && reference == "container:" + name) return true;
  return manager::folded(reference) == manager::folded(name);
}

uint64_t RecordCounters::increase(const std::string& record, uint64_t count) {
  current_[record] = count;
  const auto before = previous_.find(record);
  return before == previous_.end() || before->second > count ? count : count - before->second;
}

void FlowBook::restore(const agent::ListFlowsResponse& saved, WallTime now, bool interrupted) {
  for (const agent::FlowSubject& subject : saved.subjects()) {
    Page& page = subjects_[End::of(subject.peer())];
    page = {.policy = policy_of(subject),
            .totals = {End::of(subject.peer()),
                       WallTime() + std::chrono::milliseconds(subject.since())},
            .gone_since = now,
            .incomplete = subject.incomplete(),
            .interrupted = interrupted || subject.interrupted()};
    for (const int direction : subject.recorded()) {
      if (Flow::Direction_IsValid(direction))
        page.totals.recorded.insert(static_cast<Direction>(direction));
    }
  }
  for (const Flow& flow : saved.flows()) {
    const auto page = subjects_.find(End::of(subject_of(flow)));
    if (page == subjects_.end() || size_ == limits_.flows) continue;
    const Key key{flow.direction(), static_cast<uint8_t>(flow.protocol()),
                  static_cast<uint16_t>(flow.port()), flow.verdict(), End::of(peer_of(flow))};
    const Tally tally{flow.count(), WallTime() + std::chrono::milliseconds(flow.last())};
    if (page->second.lists[flow.verdict() == Flow::DENIED ? 1 : 0].emplace(key, tally).second)
      ++size_;
  }
}

void FlowBook::set_subjects(const std::map<End, Subject>& subjects, WallTime now) {
  for (const auto& [end, subject] : subjects) {
    if (subject.recorded.empty() && !subjects_.contains(end)) continue;
    const auto [found, is_new] = subjects_.try_emplace(end);
    Page& page = found->second;
    if (is_new) page.totals = {.subject = end, .since = now};
    page.policy = subject.policy;
    page.totals.recorded.insert(subject.recorded.begin(), subject.recorded.end());
    page.gone_since.reset();
  }
  for (auto& [end, page] : subjects_) {
    if (!page.gone_since && !subjects.contains(end)) page.gone_since = now;
  }
  forget_gone(now);
}

void FlowBook::forget_gone(WallTime now) {
  std::multimap<WallTime, End> gone;
  for (const auto& [end, page] : subjects_) {
    if (page.gone_since) gone.emplace(*page.gone_since, end);
  }
  for (const auto& [since, end] : gone) {
    if (subjects_.size() <= limits_.subjects && now - since < limits_.retention) break;
    for (const List& list : subjects_.at(end).lists) size_ -= list.size();
    subjects_.erase(end);
  }
}

void FlowBook::ignore_probes(const agent::IgnoreProbesRequest& request, Instant now) {
  std::erase_if(probes_, [&](const auto& each) { return each.second.until <= now; });
  if (request.duration_ms() == 0) {
    const auto found = probes_.find(request.id());
    if (found != probes_.end()) found->second.ended = true;
    return;
  }
  if (probes_.size() == kMaxProbeSenders) return;
  const std::chrono::milliseconds duration(std::min(request.duration_ms(), kMaxProbeMs));
  probes_[request.id()] = {request, now + duration};
}

bool FlowBook::is_probe(const Sighting& sighting, Instant now) const {
  const bool icmp = sighting.protocol == kIcmp || sighting.protocol == kIcmpV6;
  return std::ranges::any_of(probes_, [&](const auto& each) {
    const agent::IgnoreProbesRequest& probes = each.second.request;
    const bool sender =
        sighting.direction == Flow::PUBLISHED
            ? std::ranges::count(probes.addresses(), sighting.peer.name) != 0
            : std::ranges::count(probes.endpoint_ids(), sighting.client_endpoint) != 0;
    return now < each.second.until && (!each.second.ended || sighting.from_socket) && sender &&
           (icmp || (sighting.protocol == kTcp &&
                     std::ranges::count(probes.tcp_ports(), sighting.port) != 0));
  });
}

End FlowBook::folded(const List& list, Key key) const {
  End peer = key.peer;
  const std::optional<Prefix> address = prefix_of(peer.name);
  if (peer.kind != FlowPeer::ADDRESS || !address || list.contains(key)) return peer;
  key.peer = {};
  size_t peers = 0;
  for (auto it = list.lower_bound(key); it != list.end(); ++it, ++peers) {
    const Key& other = it->first;
    if (other.direction != key.direction || other.protocol != key.protocol ||
        other.port != key.port || other.verdict != key.verdict) {
      break;
    }
  }
  if (peers < limits_.addresses) return peer;
  if (peer.internet) return {.kind = FlowPeer::INTERNET, .internet = true};
  key.peer = {FlowPeer::ADDRESS, enclosing_range(*address, false).str()};
  if (peers < 2 * limits_.addresses || list.contains(key)) return key.peer;
  return {FlowPeer::ADDRESS, enclosing_range(*address, true).str()};
}

void FlowBook::drop_oldest(Page& page, List& list) {
  list.erase(std::ranges::min_element(list, {}, [](const auto& each) { return each.second.last; }));
  page.incomplete = true;
  --size_;
  ++dropped_;
}

void FlowBook::make_room(Page& page, List& list) {
  if (list.size() >= limits_.list) return drop_oldest(page, list);
  if (size_ < limits_.flows) return;
  std::pair<Page*, List*> largest = {&page, &list};
  for (auto& [end, other] : subjects_) {
    for (List& each : other.lists) {
      if (each.size() > largest.second->size()) largest = {&other, &each};
    }
  }
  drop_oldest(*largest.first, *largest.second);
}

void FlowBook::add(Sighting sighting, Instant now) {
  if (sighting.count == 0 || is_probe(sighting, now)) return;
  const auto found = subjects_.find(sighting.subject);
  if (found == subjects_.end()) {
    ++dropped_;
    return;
  }
  Page& page = found->second;
  List& list = page.lists[sighting.verdict == Flow::DENIED ? 1 : 0];
  Key key{sighting.direction, sighting.protocol, sighting.port, sighting.verdict,
          std::move(sighting.peer)};
  key.peer = folded(list, key);
  if (!list.contains(key)) {
    make_room(page, list);
    ++size_;
  }
  Tally& tally = list[key];
  if (sighting.may_be_known) sighting.count -= std::min(sighting.count, tally.count);
  page.totals.connections[{key.direction, key.verdict}] += sighting.count;
  tally.count += sighting.count;
  tally.last = std::max(tally.last, sighting.last);
}

void FlowBook::mark_incomplete(const End& subject) {
  const auto found = subjects_.find(subject);
  if (found != subjects_.end()) found->second.incomplete = true;
}

std::vector<SubjectTotals> FlowBook::totals() const {
  std::vector<SubjectTotals> out;
  out.reserve(subjects_.size());
  for (const auto& [end, page] : subjects_) out.push_back(page.totals);
  return out;
}

agent::ListFlowsResponse FlowBook::list(const agent::ListFlowsRequest& request) const {
  agent::ListFlowsResponse out;
  for (const auto& [end, page] : subjects_) {
    agent::FlowSubject& subject = *out.add_subjects();
    *subject.mutable_peer() = end.message();
    // A container that has exited still gets a suggestion.
    if (!page.gone_since || end.kind == FlowPeer::CONTAINER)
      set_policy_labels(page.policy, subject);
    for (const Direction direction : page.totals.recorded) subject.add_recorded(direction);
    subject.set_since(unix_milliseconds(page.totals.since));
    subject.set_incomplete(page.incomplete);
    subject.set_interrupted(page.interrupted);
    const bool named = end.is_named(request.name());
    for (const List& list : page.lists) {
      for (const auto& [key, tally] : list) {
        if (request.denied() && key.verdict == Flow::ALLOWED) continue;
        if (!named && !key.peer.is_named(request.name())) continue;
        Flow& flow = *out.add_flows();
        flow.set_direction(key.direction);
        *flow.mutable_client() = (key.direction == Flow::OUT ? end : key.peer).message();
        *flow.mutable_server() = (key.direction == Flow::OUT ? key.peer : end).message();
        flow.set_protocol(key.protocol);
        flow.set_port(key.port);
        flow.set_verdict(key.verdict);
        flow.set_count(tally.count);
        flow.set_last(unix_milliseconds(tally.last));
      }
    }
  }
  if (request.limit() != 0) {
    out.set_truncated(keep_most_relevant(*out.mutable_flows(), request.limit()));
  }
  return out;
}

Prefix enclosing_range(const Prefix& prefix, bool wide) {
  const auto ranges = policy::non_internet_ranges();
  const auto range =
      std::ranges::find_if(ranges, [&](const Prefix& each) { return each.contains(prefix); });
  if (wide && range != ranges.end()) return *range;
  return Prefix{prefix.ip, std::min<uint8_t>(prefix.length, prefix.ip.is_v4() ? 24 : 64)}.network();
}

std::optional<Prefix> prefix_of(const std::string& name) {
  if (const Result<Ip> ip = Ip::parse(name)) return Prefix{*ip, static_cast<uint8_t>(ip->bits())};
  const Result<Prefix> prefix = Prefix::parse(name);
  return prefix ? std::optional(*prefix) : std::nullopt;
}

const FlowPeer& subject_of(const Flow& flow) {
  return flow.direction() == Flow::OUT ? flow.client() : flow.server();
}

const FlowPeer& peer_of(const Flow& flow) {
  return flow.direction() == Flow::OUT ? flow.server() : flow.client();
}

manager::PolicyText policy_of(const agent::FlowSubject& subject) {
  const auto label = [&](const char* key) {
    const auto found = subject.labels().find(key);
    return found == subject.labels().end() ? std::nullopt : std::optional(found->second);
  };
  return {.in = label(policy::kInLabel),
          .out = label(policy::kOutLabel),
          .published = label(policy::kPublishedLabel),
          .audit = label(policy::kModeLabel).has_value()};
}

void set_policy_labels(const manager::PolicyText& policy, agent::FlowSubject& out) {
  auto& labels = *out.mutable_labels();
  if (policy.in) labels[policy::kInLabel] = *policy.in;
  if (policy.out) labels[policy::kOutLabel] = *policy.out;
  if (policy.published) labels[policy::kPublishedLabel] = *policy.published;
  if (policy.audit) labels[policy::kModeLabel] = "audit";
}

bool keep_most_relevant(google::protobuf::RepeatedPtrField<Flow>& flows, size_t limit) {
  std::stable_sort(flows.pointer_begin(), flows.pointer_end(), [](const Flow* a, const Flow* b) {
    return std::pair(a->verdict() != Flow::ALLOWED, a->last()) >
           std::pair(b->verdict() != Flow::ALLOWED, b->last());
  });
  const int excess = flows.size() - static_cast<int>(limit);
  if (excess > 0) flows.DeleteSubrange(static_cast<int>(limit), excess);
  return excess > 0;
}

}  // namespace shoal::diagnose::flows
