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
// Former managers repeat their report every period, so a longer silence means that it is over.
constexpr Duration kSplitReportLifetime = std::chrono::seconds(5);
// A majority that answers but elects no leader for this long, as with a hung disk, is no quorum.
constexpr Duration kMaxElection = std::chrono::seconds(20);
// Former managers that missed more generations than this are compared with the newest baseline.
constexpr int kKeptBaselines = 4;
constexpr size_t kMaxReportedChanges = 1024;  // bytes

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
      successor_(load_message<ca::Successor>(successor_path(state_dir_))) {}

void Succession::start() {
  running_ = true;
  wake_in(Duration::zero());
}

void Succession::stop() {
  running_ = false;
  lifetime_.end();
  timer_->cancel();
  health_.clear();
  rival_health_.clear();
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
  return own && successor_.generation() > *own ? &successor_ : nullptr;
}

Status Succession::check_writable() const {
  if (successor() == nullptr) return ok_status();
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
  if (successor() != nullptr) {
    out.set_chosen(true);
    baselines_.set_rival(successor_.address());
  }
  return save_baselines();
}

// The side that lost the operator's choice has no reason to call, so it must be told.
void Succession::tell_rival() {
  const std::string rival = baselines_.rival();
  if (!asking_.insert(rival).second) return;
  ca::Successor self;
  self.set_generation(generation().value_or(0));
  self.set_address(address_.str());
  self.set_verdict(ca::Successor::YIELD);
  send(rival, &self, [this, rival](const grpc::Status& status) {
    asking_.erase(rival);
    if (status.error_code() == grpc::StatusCode::PERMISSION_DENIED) {
      return rival_health_.raise(refused_choice_warning(rival));
    }
    rival_health_.clear();
    if (!status.ok()) return;
    baselines_.clear_rival();
    if (const Status saved = save_baselines(); !saved) {
      log::warn("manager", "cannot update the baselines error={}", saved.error().message);
    }
  });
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
    if (baseline != nullptr) *self.mutable_baseline() = *baseline;
  } else if (verdict_of(news) == Verdict::kHold && successor() == nullptr && may_announce(caller)) {
    // All former managers report, and the warning must not change with each report.
    if (!split_reported_) {
      health_.raise(split_warning(replica_.store().node_name(caller.node), address_.str(),
                                  news.changes().substr(0, kMaxReportedChanges)));
      wake_in(kRivalPeriod);
    }
    split_reported_ = clock_.now();
  }
  return ok_status();
}

// The former managers' side.

void Succession::send(const std::string& address, const ca::Successor* news,
                      std::function<void(const grpc::Status&)> done) {
  ca::CompareGenerationsRequest request;
  request.set_generation(generation().value_or(0));
  if (news != nullptr) *request.mutable_successor() = *news;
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
  if (successor() == nullptr) successor_.Clear();
  const bool is_new = news.generation() > successor_.generation();
  const bool advances = verdict_of(news) > verdict_of(successor_);
  if (is_new) {
    successor_.set_generation(news.generation());
    successor_.set_address(news.address());
    successor_.clear_baseline();
    log::warn("manager", "met a cluster that was forced or restored without us address={}",
              news.address());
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
  if (successor() != nullptr) return deliberate();
  if (split_reported_ && clock_.now() - *split_reported_ > kSplitReportLifetime) {
    split_reported_.reset();
  }
  if (!split_reported_) health_.clear();
  if (generation()) {
    // This file is from before the manager forced a cluster itself.
    if (successor_.generation() != 0 && remove_file(successor_path(state_dir_)).ok()) {
      successor_.Clear();
    }
    if (!baselines_.rival().empty()) tell_rival();
  }
  if (split_reported_ || successor_.generation() != 0 || !baselines_.rival().empty()) {
    wake_in(kRivalPeriod);
  }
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
  const std::vector<std::string> changes = missing_from(successor_, replica_.store());
  Meeting meeting{verdict_of(successor_), speaks_for_quorum, !changes.empty()};
  if (no_quorum_since_) meeting.without_quorum = clock_.now() - *no_quorum_since_;
  const Verdict verdict = decide(meeting);
  if (verdict == meeting.known) return;
  // A manager that gives up alone does not speak for the others, so it records no verdict.
  if (!speaks_for_quorum) return announce_and_yield({});
  ca::Successor decided = successor_;
  decided.set_verdict(verdict == Verdict::kHold ? ca::Successor::HOLD : ca::Successor::YIELD);
  decided.set_changes(listed(changes));
  learn(std::move(decided));
}

Status Succession::yield() {
  if (!running_ || successor() == nullptr) {
    return conflict(
        "there is nothing to yield to, because this manager has not met a newer cluster: run this "
        "command on the manager that the cluster-split warning names");
  }
  ca::Successor decided = successor_;
  decided.set_verdict(ca::Successor::YIELD);
  learn(std::move(decided));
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
  count_down(grpc::Status::OK);
}

}  // namespace shoal::manager
