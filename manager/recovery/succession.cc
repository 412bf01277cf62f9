#include "manager/recovery/succession.h"

#include <algorithm>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "manager/state_layout.h"

namespace shoal::manager {
namespace {

constexpr Duration kSuccessionPeriod = std::chrono::milliseconds(500);
constexpr Duration kRivalPeriod = std::chrono::seconds(2);
// A majority that answers but elects no leader for this long, as with a hung disk, is no quorum.
constexpr Duration kMaxElection = std::chrono::seconds(20);
// Former managers that missed more generations than this are compared with the newest baseline.
constexpr int kKeptBaselines = 4;

template <typename Message>
Message load_message(const std::string& path) {
  Message out;
  const Result<std::string> bytes = read_file(path);
  if (!bytes && bytes.error().code == ErrorClass::kNotFound) return out;
  if (bytes && out.ParseFromString(*bytes)) return out;
  log::warn("manager", "ignoring an unreadable file path={}", path);
  return Message();
}

Verdict verdict_of(const ca::Successor& successor) {
  if (successor.verdict() == ca::Successor::YIELD) return Verdict::kYield;
  return successor.verdict() == ca::Successor::HOLD ? Verdict::kHold : Verdict::kUndecided;
}

std::vector<std::string> missing_from(const ca::Successor& successor, const Store& store) {
  if (!successor.has_baseline()) return {"unknown, because it has no record of its origin"};
  const ca::Baseline& baseline = successor.baseline();
  return changes_beyond({{baseline.contents().begin(), baseline.contents().end()},
                         {baseline.objects().begin(), baseline.objects().end()}},
                        store);
}

const ca::Baseline* baseline_for(const ca::Baselines& all, uint64_t generation) {
  const ca::Baseline* newest = nullptr;
  for (const ca::Baseline& baseline : all.baselines()) {
    if (baseline.generation() == generation) return &baseline;
    newest = &baseline;
  }
  return newest;
}

}  // namespace

Succession::Succession(Strand& strand, Clock& clock, Replica& replica, std::string state_dir,
                       HostPort address, Ports ports)
    : clock_(clock),
      replica_(replica),
      state_dir_(std::move(state_dir)),
      address_(address),
      ports_(std::move(ports)),
      timer_(strand.make_timer()),
      baselines_(load_message<ca::Baselines>(baselines_path(state_dir_))),
      successor_(load_message<ca::Successor>(successor_path(state_dir_))),
      split_(clock, replica, split_path(state_dir_),
             [this](const std::string& to, const ca::Split& split) { tell(to, split, [] {}); }) {}

void Succession::start() {
  running_ = true;
  started_at_ = replica_.wall();
  wake_in(Duration::zero());
}

void Succession::stop() {
  running_ = false;
  lifetime_.end();
  timer_->cancel();
  health_.clear();
  rival_health_.clear();
  split_.stop();
}

void Succession::wake_in(Duration delay) {
  timer_->wake_at(clock_.now() + delay, lifetime_.guard([this] { tick(); }));
}

std::optional<uint64_t> Succession::generation() const {
  const Cluster* cluster = replica_.store().cluster();
  return cluster == nullptr ? std::nullopt : std::optional(cluster->generation);
}

const ca::Successor* Succession::successor() const {
  const std::optional<uint64_t> own = generation();
  if (!own || successor_.generation() <= *own) return nullptr;
  const bool yields = verdict_of(successor_) == Verdict::kYield;
  return yields || !split_.outlives(successor_.generation()) ? &successor_ : nullptr;
}

std::optional<ca::Successor> Succession::rival() const {
  if (successor() != nullptr) return successor_;
  if (!split_.is(ca::Split::GOES_ON)) return std::nullopt;
  ca::Successor out;
  out.set_generation(split_.current()->generation());
  out.set_address(split_.current()->address());
  return out;
}

Status Succession::check_writable() const {
  if (successor() == nullptr) return split_.check_writable();
  // A trial must not cost a live cluster even the changes that arrive before its verdict.
  if (const std::optional<UseSinceRestore> use = use_since_restore()) {
    if (use->workers == UseSinceRestore::Workers::kSilent) return ok_status();
    if (decide({.use = use}) == Verdict::kGoOn) return ok_status();
  }
  if (verdict_of(successor_) != Verdict::kHold) {
    return unavailable("a new cluster was forced or restored at " + successor_.address() +
                       ", so this manager accepts no changes: run the command there");
  }
  const std::string self = replica_.store().node_name(replica_.self());
  return conflict(split_warning(self, successor_.address(), successor_.changes()).text());
}

// The new generation's side.

Status Succession::save_baselines() const {
  return write_file_atomic(baselines_path(state_dir_), baselines_.SerializeAsString());
}

Status Succession::record(const Store& store, const Baseline& baseline) {
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return data_loss("the stored state contains no cluster");
  auto& all = *baselines_.mutable_baselines();
  // An earlier attempt may have failed after it wrote its record.
  if (!all.empty() && all.rbegin()->generation() == cluster->generation) all.RemoveLast();
  if (all.size() >= kKeptBaselines) all.erase(all.begin());
  ca::Baseline& out = *all.Add();
  out.set_generation(cluster->generation);
  out.mutable_contents()->Add(baseline.contents.begin(), baseline.contents.end());
  out.mutable_objects()->Add(baseline.objects.begin(), baseline.objects.end());
  for (const Node* node : store.nodes()) {
    if (node->spec.role == Role::kManager) out.add_managers(node->id.str());
  }
  if (const std::optional<ca::Successor> other = rival()) {
    out.set_chosen(true);
    baselines_.set_rival(other->address());
  }
  return save_baselines();
}

// The side that lost the operator's choice has no reason to call, so it must be told.
void Succession::tell_rival() {
  const std::string address = baselines_.rival();
  // A manager that does not yield has to leave, and its host may then join this side.
  const Result<HostPort> parsed = HostPort::parse(address);
  for (const Node* node : replica_.store().nodes()) {
    const std::optional<HostPort>& gossip = node->addresses.gossip;
    if (parsed && gossip && gossip->ip == parsed->ip && replica_.last_message(node->id)) {
      return drop_rival();
    }
  }
  if (!asking_.insert(address).second) return;
  ca::Successor self;
  self.set_generation(generation().value_or(0));
  self.set_address(address_.str());
  self.set_verdict(ca::Successor::YIELD);
  send(address, &self, [this, address](const grpc::Status& status) {
    asking_.erase(address);
    if (baselines_.rival().empty()) return;
    if (status.ok()) return drop_rival();
    rival_health_.raise(status.error_code() == grpc::StatusCode::PERMISSION_DENIED
                            ? refused_choice_warning(address)
                            : or_forgotten(untold_choice_warning(address)));
  });
}

void Succession::drop_rival() {
  rival_health_.clear();
  baselines_.clear_rival();
  if (const Status saved = save_baselines(); !saved) {
    log::warn("manager", "cannot update the baselines error={}", saved.error().message);
  }
}

Status Succession::forget() {
  if (successor() != nullptr) {
    return conflict(
        "this manager has met a newer cluster, and cannot forget it: choose a side as `shoal "
        "status` describes");
  }
  if (baselines_.rival().empty() || split_.current() != nullptr) return split_.forget();
  drop_rival();
  return ok_status();
}

void Succession::take_leave(const std::function<void()>& done) {
  std::string other = successor() != nullptr ? successor_.address() : "";
  if (split_.current() != nullptr) other = split_.current()->address();
  if (!running_ || other.empty() || !replica_.peers().empty()) return done();
  // A later answer or report would begin the split again.
  running_ = false;
  timer_->cancel();
  yielding_ = true;
  tell(other, ca::Split(), done);
}

// Only a peer, or a manager that this cluster has superseded, may name a successor.
bool Succession::may_announce(const Caller& caller) const {
  if (admit_forwarder(replica_.store(), caller).ok()) return true;
  return std::ranges::any_of(baselines_.baselines(), [&caller](const ca::Baseline& baseline) {
    return std::count(baseline.managers().begin(), baseline.managers().end(), caller.node.str()) >
           0;
  });
}

Status Succession::answer(const Caller& caller, const ca::CompareGenerationsRequest& request,
                          ca::CompareGenerationsResponse& response) {
  const Cluster* cluster = replica_.store().cluster();
  if (!running_ || cluster == nullptr) return unavailable("raft is not running on this manager");
  if (caller.cluster != cluster->id) {
    return permission_denied("node " + caller.node.str() + " belongs to another cluster");
  }
  const bool was_split = split_.current() != nullptr;
  split_.receive(caller, request, may_announce(caller));
  if (!was_split && split_.current() != nullptr) wake_in(Duration::zero());
  const ca::Successor& news = request.successor();
  // This store may not know a manager of an earlier generation, which may therefore only ask.
  const bool only_asks =
      request.generation() < cluster->generation && news.generation() <= cluster->generation;
  if (!only_asks && !may_announce(caller)) {
    return permission_denied("node " + caller.node.str() + " is not a manager of this cluster");
  }
  if (news.generation() > cluster->generation) {
    SHOAL_TRY(HostPort::parse(news.address()));
    learn(news);
  }
  if (request.generation() >= cluster->generation) return ok_status();
  ca::Successor& self = *response.mutable_successor();
  self.set_generation(cluster->generation);
  const ca::Baseline* baseline = baseline_for(baselines_, request.generation());
  if (baseline != nullptr && baseline->chosen()) {
    self.set_verdict(ca::Successor::YIELD);
  } else if (verdict_of(news) == Verdict::kUndecided) {
    const bool needs_none = request.split().generation() >= cluster->generation;
    if (baseline != nullptr && !needs_none) *self.mutable_baseline() = *baseline;
    if (request.generation() < cluster->restored_generation) {
      // A restore takes its time in milliseconds as its generation.
      const std::chrono::milliseconds restored(static_cast<int64_t>(cluster->restored_generation));
      const Duration age = replica_.wall() - (WallTime() + restored);
      response.set_restore_age(std::max(age, Duration::zero()).count());
    }
  }
  return ok_status();
}

// The former managers' side.

ca::CompareGenerationsRequest Succession::new_request() const {
  ca::CompareGenerationsRequest request;
  request.set_generation(generation().value_or(0));
  request.set_address(address_.str());
  return request;
}

void Succession::tell(const std::string& address, const ca::Split& split,
                      const std::function<void()>& done) {
  ca::CompareGenerationsRequest request = new_request();
  *request.mutable_split() = split;
  ports_.compare(address, request,
                 [done](const grpc::Status&, const ca::CompareGenerationsResponse&) { done(); });
}

void Succession::send(const std::string& address, const ca::Successor* news,
                      std::function<void(const grpc::Status&)> done) {
  ca::CompareGenerationsRequest request = new_request();
  if (news != nullptr) {
    *request.mutable_successor() = *news;
  } else if (split_.is(ca::Split::GOES_ON) && replica_.leader_raft_id() != 0) {
    *request.mutable_split() = *split_.current();
  }
  const auto finish = [this, address, done = std::move(done)](
                          const grpc::Status& status,
                          const ca::CompareGenerationsResponse& response) {
    ca::Successor found = status.ok() ? response.successor() : ca::Successor();
    const auto is_there = [&](const Replica::Peer& peer) { return peer.address.str() == address; };
    if (found.generation() > generation().value_or(0) &&
        std::ranges::any_of(replica_.peers(), is_there)) {
      moved_on_.insert(address);
    }
    found.set_address(address);
    if (status.ok() && response.has_restore_age()) {
      found.set_restored_at((replica_.wall() + -Duration(response.restore_age())).nanoseconds);
    }
    learn(std::move(found));
    done(status);
  };
  ports_.compare(address, request, lifetime_.guard(finish));
}

void Succession::ask(const HostPort& address, bool refused) {
  if (!running_ || yielding_ || !generation() || address == address_) return;
  // While there is a leader, raft's own calls would show that a peer has begun a later generation.
  if (!refused && successor() == nullptr && replica_.leader_raft_id() != 0 &&
      std::ranges::count(replica_.peers(), address, &Replica::Peer::address) > 0) {
    return;
  }
  const std::string target = address.str();
  if (!asking_.insert(target).second) return;
  send(target, successor(), [this, target](const grpc::Status&) { asking_.erase(target); });
}

void Succession::learn(ca::Successor news) {
  const std::optional<uint64_t> own = generation();
  if (!own || news.generation() <= *own || news.generation() < successor_.generation()) return;
  if (verdict_of(news) != Verdict::kYield && split_.outlives(news.generation())) {
    return split_.heard();
  }
  if (successor() == nullptr) successor_.Clear();
  const bool is_new = news.generation() > successor_.generation();
  const bool advances = verdict_of(news) > verdict_of(successor_);
  if (is_new) {
    successor_.set_generation(news.generation());
    successor_.set_address(news.address());
    successor_.clear_baseline();
    successor_.clear_restored_at();
    leading_since_.reset();
    log::warn("manager", "met a cluster that was forced or restored without us address={}",
              news.address());
  }
  if (news.has_restored_at() && !successor_.has_restored_at()) {
    successor_.set_restored_at(news.restored_at());
  }
  if (advances) {
    successor_.set_verdict(news.verdict());
    successor_.set_changes(news.changes());
  }
  if (verdict_of(successor_) != Verdict::kUndecided) {
    successor_.clear_baseline();
  } else if (news.has_baseline()) {
    successor_.mutable_baseline()->Swap(news.mutable_baseline());
  }
  if (!is_new && !advances) return;
  const Status saved =
      write_file_atomic(successor_path(state_dir_), successor_.SerializeAsString());
  if (!saved) log::error("manager", "cannot record the successor error={}", saved.error().message);
  wake_in(Duration::zero());
}

void Succession::tick() {
  if (yielding_) return;
  const bool is_split = split_.tick();
  if (successor() != nullptr) return deliberate();
  health_.clear();
  moved_on_.clear();
  no_quorum_since_ = no_leader_since_ = std::nullopt;
  if (generation()) {
    // This file is from before the manager forced a cluster itself, or went on.
    if (successor_.generation() != 0 && remove_file(successor_path(state_dir_)).ok()) {
      successor_.Clear();
    }
    if (!baselines_.rival().empty()) tell_rival();
  }
  if (const std::optional<ca::Successor> restored = rival()) {
    if (const auto address = HostPort::parse(restored->address())) ask(*address, true);
  }
  if (is_split || successor_.generation() != 0 || !baselines_.rival().empty()) {
    wake_in(kRivalPeriod);
  }
}

std::optional<UseSinceRestore> Succession::use_since_restore() const {
  using enum UseSinceRestore::Workers;
  if (!successor_.has_restored_at() || verdict_of(successor_) != Verdict::kUndecided ||
      !replica_.is_leader() || is_paused()) {
    return std::nullopt;
  }
  const WallTime restored{successor_.restored_at()};
  const Instant since = leading_since_.value_or(clock_.now());
  const WallTime written =
      std::max(last_user_change(replica_.store()), replica_.last_undated_change());
  UseSinceRestore out{kNone, written > restored, started_at_ < restored};
  for (const Node* node : replica_.store().nodes()) {
    if (node->spec.role != Role::kWorker) continue;
    UseSinceRestore::Workers state = clock_.now() - since < kWorkerReturn ? kExpected : kGone;
    if (const auto last = replica_.last_message(node->id)) {
      state = *last > since ? kPresent : kSilent;
    }
    out.workers = std::max(out.workers, state);
  }
  return out;
}

void Succession::go_on() {
  log::warn("manager", "going on beside a restored cluster address={}", successor_.address());
  ca::Split split;
  split.set_state(ca::Split::GOES_ON);
  split.set_generation(successor_.generation());
  split.set_address(successor_.address());
  split_.begin(std::move(split));
  split_.heard();
  wake_in(Duration::zero());
}

void Succession::deliberate() {
  if (verdict_of(successor_) == Verdict::kYield) return announce_and_yield(replica_.peers());
  wake_in(kSuccessionPeriod);
  for (const Replica::Peer& peer : replica_.peers()) ask(peer.address);
  if (const auto address = HostPort::parse(successor_.address())) ask(*address);
  if (verdict_of(successor_) == Verdict::kHold) {
    return health_.raise(split_warning(replica_.store().node_name(replica_.self()),
                                       successor_.address(), successor_.changes()));
  }
  if (!replica_.is_leader()) {
    leading_since_.reset();
  } else if (!leading_since_) {
    leading_since_ = clock_.now();
  }
  if (const std::optional<UseSinceRestore> use = use_since_restore()) {
    if (decide({.use = use}) == Verdict::kGoOn) return go_on();
    for (const Node* node : replica_.store().nodes()) replica_.probe_session(node->id);
  }
  const std::optional<QuorumView> quorum = ports_.quorum_without_leader();
  if (!quorum || !quorum->follower.empty()) {
    no_leader_since_.reset();
  } else if (!no_leader_since_) {
    no_leader_since_ = clock_.now();
  }
  const bool cannot_elect = no_leader_since_ && clock_.now() - *no_leader_since_ >= kMaxElection;
  if (!cannot_elect && !(quorum && quorum->lost())) {
    no_quorum_since_.reset();
  } else if (!no_quorum_since_) {
    no_quorum_since_ = clock_.now();
  }
  if (no_quorum_since_) return conclude(false);
  if (!replica_.is_leader() || std::exchange(reading_, true)) return;
  // Changes that were proposed before the meeting may not have been committed yet.
  replica_.read(
      [this, alive = lifetime_.watch(), last = ports_.last_index()](const Status& confirmed) {
        if (alive.ended()) return;
        reading_ = false;
        if (confirmed && replica_.is_leader() && ports_.applied_index() >= last) conclude(true);
      });
}

void Succession::conclude(bool speaks_for_quorum) {
  if (successor() == nullptr) return;
  const std::vector<std::string> changes = missing_from(successor_, replica_.store());
  Meeting meeting{verdict_of(successor_), speaks_for_quorum, !changes.empty()};
  if (no_quorum_since_) meeting.without_quorum = clock_.now() - *no_quorum_since_;
  meeting.use = use_since_restore();
  const Verdict verdict = decide(meeting);
  if (verdict == meeting.known) return;
  if (verdict == Verdict::kGoOn) return go_on();
  // A manager that gives up alone does not speak for the others, so it records no verdict.
  if (!speaks_for_quorum) return announce_and_yield({});
  ca::Successor decided = successor_;
  decided.set_verdict(verdict == Verdict::kHold ? ca::Successor::HOLD : ca::Successor::YIELD);
  decided.set_changes(listed(changes));
  learn(std::move(decided));
}

Status Succession::yield() {
  std::optional<ca::Successor> decided = rival();
  if (!running_ || !decided) {
    return conflict(
        "there is nothing to yield to, because this manager has not met a newer cluster: run this "
        "command on the manager that the cluster-split warning names");
  }
  decided->set_verdict(ca::Successor::YIELD);
  learn(*std::move(decided));
  return ok_status();
}

void Succession::announce_and_yield(const std::vector<Replica::Peer>& peers) {
  yielding_ = true;
  const auto open = std::make_shared<size_t>(peers.size() + 1);
  const auto count_down = [this, open](const grpc::Status&) {
    if (--*open != 0) return;
    log::warn("manager", "demoting this manager to a worker of the new cluster address={}",
              successor_.address());
    health_.clear();
    ports_.yield();
  };
  for (const Replica::Peer& peer : peers) send(peer.address.str(), &successor_, count_down);
  if (verdict_of(successor_) != Verdict::kYield) return count_down(grpc::Status::OK);
  // The successor may have paused, or warn of the split.
  send(successor_.address(), &successor_, count_down);
}

}  // namespace shoal::manager
