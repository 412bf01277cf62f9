#include "manager/recovery/split_tracker.h"

#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "manager/recovery/verdict.h"

namespace shoal::manager {
namespace {

// It outlasts the interval of the other side's reports, and the timeout of one.
constexpr Duration kSplitReportLifetime = std::chrono::seconds(5);
constexpr size_t kMaxReportedChanges = 1024;  // bytes

}  // namespace

SplitTracker::SplitTracker(Clock& clock, Replica& replica, std::string path, Tell tell)
    : clock_(clock), replica_(replica), path_(std::move(path)), tell_(std::move(tell)) {
  const Result<std::string> bytes = read_file(path_);
  if (!bytes || !record_.ParseFromString(*bytes)) record_.Clear();
}

const ca::Split* SplitTracker::current() const {
  const Cluster* cluster = replica_.store().cluster();
  const bool open = record_.state() != ca::Split::ENDED && cluster != nullptr &&
                    cluster->generation == record_.own_generation();
  return open ? &record_ : nullptr;
}

bool SplitTracker::is_recent(const std::optional<Instant>& time) const {
  return time && clock_.now() - *time < kSplitReportLifetime;
}

bool SplitTracker::outlives(uint64_t generation) const {
  if (is(ca::Split::GOES_ON)) return generation <= record_.generation();
  return is_recent(ended_at_) && generation <= outlived_;
}

Status SplitTracker::check_writable() const {
  return is(ca::Split::PAUSED) ? Status(conflict(or_forgotten(warning()).text())) : ok_status();
}

HealthWarning SplitTracker::warning() const {
  const Store& store = replica_.store();
  if (record_.state() == ca::Split::GOES_ON) {
    return trial_warning(store.node_name(replica_.self()), record_.address());
  }
  const Result<NodeId> node = NodeId::parse(record_.node());
  const std::string holder = node && store.node(*node) != nullptr
                                 ? store.node_name(*node)
                                 : format("the manager at {}", record_.address());
  return record_.state() == ca::Split::PAUSED
             ? trial_warning(holder, record_.own_address())
             : split_warning(holder, record_.own_address(), record_.changes());
}

void SplitTracker::begin(ca::Split split) {
  const Cluster* cluster = replica_.store().cluster();
  if (cluster == nullptr) return;
  const auto rank = [](const ca::Split& each) {
    return std::pair(static_cast<int>(each.state()), each.generation());
  };
  if (current() != nullptr && rank(split) <= rank(record_)) return;
  record_ = std::move(split);
  record_.set_own_generation(cluster->generation);
  if (const Status saved = write_file_atomic(path_, record_.SerializeAsString()); !saved) {
    log::error("manager", "cannot record the split error={}", saved.error().message);
  }
}

void SplitTracker::end(bool tells_peers) {
  if (current() == nullptr) return;
  outlived_ = record_.state() == ca::Split::GOES_ON ? record_.generation() : 0;
  ended_at_ = clock_.now();
  heard_at_.reset();
  record_.Clear();
  health_.clear();
  if (const Status removed = remove_file(path_); !removed) {
    log::error("manager", "cannot record the end of the split error={}", removed.error().message);
  }
  if (tells_peers) tell_peers(record_);
}

void SplitTracker::tell_peers(const ca::Split& split) {
  for (const Replica::Peer& peer : replica_.peers()) tell_(peer.address.str(), split);
}

void SplitTracker::receive(const Caller& caller, const ca::CompareGenerationsRequest& request,
                           bool superseded) {
  const Cluster& cluster = *replica_.store().cluster();
  const ca::Split& told = request.split();
  const bool ends = request.has_split() && told.state() == ca::Split::ENDED;
  if (request.generation() == cluster.generation) {
    if (!request.has_split() || !admit_forwarder(replica_.store(), caller)) return;
    if (ends) return end(false);
    if (!is_recent(ended_at_)) begin(told);
    return;
  }
  const ca::Successor::Verdict verdict = request.successor().verdict();
  if (ends || verdict == ca::Successor::YIELD) {
    if (request.generation() == record_.generation()) end(true);
    return;
  }
  if (request.generation() > cluster.generation || is_recent(ended_at_)) return;
  // The backup may lack the caller, or the operator may have removed it as a lost node.
  const bool pauses = told.state() == ca::Split::GOES_ON &&
                      request.generation() < cluster.restored_generation &&
                      told.generation() >= cluster.generation;
  if (!pauses && !(superseded && verdict == ca::Successor::HOLD)) return;
  ca::Split split;
  split.set_state(pauses ? ca::Split::PAUSED : ca::Split::LEADS);
  split.set_generation(request.generation());
  if (HostPort::parse(request.address())) split.set_address(request.address());
  split.set_node(caller.node.str());
  const Node* self = replica_.store().node(replica_.self());
  if (self != nullptr && self->addresses.control) {
    split.set_own_address(self->addresses.control->str());
  }
  split.set_changes(request.successor().changes().substr(0, kMaxReportedChanges));
  begin(std::move(split));
  heard();
}

Status SplitTracker::forget() {
  if (current() == nullptr) {
    return conflict(
        "there is no split to forget on this manager: run this command where `shoal status` shows "
        "the warning cluster-split");
  }
  if (is_recent(heard_at_)) {
    return conflict(
        "the other side of the split has answered within the last 5 seconds: stop its managers "
        "first, or choose a side as `shoal status` describes");
  }
  end(true);
  return ok_status();
}

bool SplitTracker::tick() {
  const Result<NodeId> other = NodeId::parse(record_.node());
  if (other && replica_.last_message(*other)) end(true);
  if (current() == nullptr) {
    health_.clear();
    // After a start, the store may not be loaded yet.
    const Cluster* cluster = replica_.store().cluster();
    return record_.state() != ca::Split::ENDED &&
           (cluster == nullptr || cluster->generation < record_.own_generation());
  }
  health_.raise(or_forgotten(warning()));
  if (is_recent(heard_at_)) tell_peers(record_);
  return true;
}

}  // namespace shoal::manager
