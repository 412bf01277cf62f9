#include "worker/session/session.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/types/error_reason.h"
#include "base/types/format.h"

namespace shoal::worker {
namespace {

template <typename T>
void append(std::vector<T>& to, std::vector<T>& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
}

// `more` is the next message after `to`.
void append(Assignments& to, Assignments& more) {
  append(to.networks, more.networks);
  append(to.removed_networks, more.removed_networks);
  append(to.endpoints, more.endpoints);
  append(to.removed_endpoints, more.removed_endpoints);
  append(to.nodes, more.nodes);
  append(to.removed_nodes, more.removed_nodes);
  append(to.tasks, more.tasks);
  append(to.removed_tasks, more.removed_tasks);
  append(to.services, more.services);
  append(to.removed_services, more.removed_services);
  append(to.backend_edits, more.backend_edits);
  append(to.files, more.files);
  append(to.removed_files, more.removed_files);
  to.services_round = std::max(to.services_round, more.services_round);
  append(to.reset_identities, more.reset_identities);
  append(to.removed_identities, more.removed_identities);
  append(to.identities, more.identities);
  to.identities_round = std::max(to.identities_round, more.identities_round);
}

// Complete assignments that consist of parts list the backends as edits.
void fold_backend_edits(Assignments& complete) {
  std::map<ServiceId, ServiceView::Backends*> views;
  for (ServiceView& view : complete.services) views[view.id] = &view.backends;
  for (BackendEdit& edit : std::exchange(complete.backend_edits, {})) {
    const auto view = views.find(edit.service);
    if (view == views.end() || !edit.backend) continue;
    view->second->insert(view->second->end(), std::move(*edit.backend));
  }
}

size_t listed(const Assignments& lists) {
  return lists.networks.size() + lists.removed_networks.size() + lists.endpoints.size() +
         lists.removed_endpoints.size() + lists.nodes.size() + lists.removed_nodes.size() +
         lists.tasks.size() + lists.removed_tasks.size() + lists.services.size() +
         lists.removed_services.size() + lists.files.size() + lists.removed_files.size() +
         lists.reset_identities.size() + lists.removed_identities.size() + lists.identities.size() +
         lists.backend_edits.size();
}

// A try that is given up still costs the leader its work. With a fixed timeout, the tries of a
// large cluster could keep a slow leader's queue longer than that timeout for ever.
Duration max_open_timeout(size_t nodes) {
  constexpr Duration kPerNode = std::chrono::milliseconds(50);
  constexpr Duration kLongest = std::chrono::minutes(1);
  return std::clamp(kPerNode * static_cast<int64_t>(nodes), Session::kSlowOpenTimeout, kLongest);
}

}  // namespace

Session::Session(std::vector<HostPort> managers, Rng& rng)
    : rng_(rng), managers_(std::move(managers)) {
  if (managers_.size() > kMaxManagers) managers_.resize(kMaxManagers);
}

void Session::start(Instant now) {
  if (state_ != State::kStopped) return;
  state_ = State::kWaiting;
  backoff_ = kBackoffMin;
  quick_tries_ = redirects_ = 0;
  deadline_ = now;
}

void Session::stop() {
  if (state_ == State::kOpening || state_ == State::kActive) {
    effects_.push_back(CloseStream{stream_});
  }
  state_ = State::kStopped;
  forwarded_to_.reset();
  deadline_ = next_heartbeat_ = Instant::max();
  ++stream_;
}

std::optional<HostPort> Session::leader() const {
  if (state_ == State::kActive) return current_;
  if (hint_) return hint_;
  if (managers_.empty()) return std::nullopt;
  return managers_[next_manager_ % managers_.size()];
}

void Session::hint_leader(const HostPort& manager, Instant now) {
  if (state_ == State::kStopped || state_ == State::kActive) return;
  hint_ = manager;
  if (state_ == State::kWaiting) deadline_ = std::min(deadline_, now);
}

void Session::add_managers(const std::vector<HostPort>& managers, Instant now) {
  std::vector<HostPort> all;
  for (const HostPort& manager : managers) {
    if (std::ranges::count(managers_, manager) + std::ranges::count(all, manager) == 0) {
      all.push_back(manager);
    }
  }
  if (all.empty()) return;
  append(all, managers_);
  if (all.size() > kMaxManagers) all.resize(kMaxManagers);
  managers_ = std::move(all);
  next_manager_ = 0;
  if (state_ == State::kActive) return;
  hint_.reset();
  reconnect(unavailable("trying the new manager address " + managers_.front().str()), now);
}

void Session::reconnect(Error reason, Instant now) {
  if (state_ == State::kStopped) return;
  if (state_ == State::kActive) hint_ = current_;
  if (state_ != State::kWaiting) close_and_lose(std::move(reason), now);
  backoff_ = kBackoffMin;
  deadline_ = now;
}

void Session::hurry(Instant now) {
  if (state_ != State::kWaiting && state_ != State::kOpening) return;
  backoff_ = kBackoffMin;
  if (state_ == State::kWaiting) deadline_ = std::min(deadline_, now + jittered(kQuickRetry));
}

void Session::doubt(const HostPort& manager, Instant now) {
  if (state_ != State::kActive || manager != current_ || doubted_ != Instant::max()) return;
  doubted_ = now + kDoubtPatience;
  next_heartbeat_ = now;
}

void Session::invite(const std::vector<HostPort>& managers, bool from_own_leader, Instant now) {
  const bool was_invited = !invited_.empty();
  invited_ = managers;
  std::erase_if(invited_,
                [this](const auto& each) { return std::ranges::count(managers_, each) > 0; });
  if (!was_invited && !invited_.empty()) hurry(now);
  if (state_ == State::kWaiting && brief_sessions_ < kMaxBriefSessions) {
    deadline_ = std::min(deadline_, now + kQuickRetry + spread());
  }
  // The leader may have sent the invitation just before the registration.
  if (!from_own_leader || now - active_since_ >= kSlowOpenTimeout) doubt(current_, now);
}

void Session::leader_is_busy(const HostPort& leader, Instant now) {
  busy_leader_ = leader;
  busy_until_ = now + kBusyNoteLife;
}

// Returns the time before which the current stream is not given up.
Instant Session::patient_until() const {
  const bool active = state_ == State::kActive;
  const bool forwarded =
      active ? forwarded_to_ == busy_leader_
             : redirect_ && redirect_->unreachable && redirect_->leader == busy_leader_;
  if (current_ != busy_leader_ && !forwarded) return kNever;
  return std::min(busy_until_, (active ? heard_ : opened_at_) + kMaxPatience);
}

void Session::leader_answered(const HostPort& leader, Instant now) {
  if (forwarded_to_ != leader) return;
  probe_interval_ = std::min(probe_interval_ * 2, kProbeMax);
  reconnect(unavailable("moving the session to the leader at " + leader.str()), now);
  hint_ = leader;
}

Duration Session::jittered(Duration delay) {
  const auto half = static_cast<uint64_t>(delay.count()) / 2;
  return Duration(static_cast<int64_t>(half + rng_.below(half + 1)));
}

Duration Session::spread() {
  if (nodes_ <= kNodesWithoutSpread) return Duration::zero();
  const Duration limit =
      std::min(kMaxSpread, kSpreadPerNode * static_cast<int64_t>(nodes_ - kNodesWithoutSpread));
  return Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(limit.count()))));
}

void Session::open(Instant now) {
  if (hint_) {
    current_ = *std::exchange(hint_, std::nullopt);
  } else if (!invited_.empty() && invited_tries_++ % 2 == 0) {
    current_ = invited_[invited_tries_ / 2 % invited_.size()];
  } else if (managers_.empty()) {
    deadline_ = now + kBackoffMax;  // until hint_leader() names one
    return;
  } else {
    current_ = managers_[next_manager_++ % managers_.size()];
  }
  ++stream_;
  state_ = State::kOpening;
  opened_at_ = now;
  deadline_ = now + open_timeout_;
  OpenStream effect{stream_, current_};
  if (redirect_ && redirect_->unreachable) effect.unreachable = redirect_->leader;
  effects_.push_back(effect);
}

// Call it after lost().
void Session::got_no_answer(Instant now) {
  if (!managers_.empty() && managers_[next_manager_ % managers_.size()] == current_)
    ++next_manager_;
  if (!redirect_ || redirect_->leader != current_ || now - redirect_->since < kOpenTimeout) return;
  // If this follower does not forward, the other managers get their turns afterwards.
  if (std::exchange(redirect_->unreachable, true)) return;
  hint_ = redirect_->follower;
  deadline_ = now;
}

Duration Session::retry_delay(Why why, Instant now) {
  if (why == Why::kBereft) {
    quick_tries_ = kQuickTries;
    if (now - active_since_ >= kBriefSession) brief_sessions_ = 0;
    if (brief_sessions_ == kMaxBriefSessions) {
      return jittered(std::exchange(brief_backoff_, std::min(brief_backoff_ * 2, kBackoffMax)));
    }
    ++brief_sessions_;
    brief_backoff_ = kBackoffMin;
    return Duration::zero();
  }
  if (why == Why::kRedirected && redirects_ < kQuickTries) {
    return ++redirects_ == 1 ? Duration::zero() : jittered(kQuickRetry);
  }
  if (quick_tries_ > 0) {
    --quick_tries_;
    return jittered(kQuickRetry);
  }
  return jittered(std::exchange(backoff_, std::min(backoff_ * 2, kBackoffMax)));
}

// The stream is gone: tell, and plan the next try.
void Session::lost(Error error, Instant now, bool redirected) {
  Why why = redirected ? Why::kRedirected : Why::kFailed;
  if (state_ == State::kActive) why = Why::kBereft;
  effects_.push_back(StateChanged{false, current_, std::move(error)});
  forwarded_to_.reset();
  state_ = State::kWaiting;
  next_heartbeat_ = Instant::max();
  const bool first_redirect = why == Why::kRedirected && redirects_ == 0;
  deadline_ = now + retry_delay(why, now);
  if (!first_redirect) deadline_ = deadline_ + spread();
}

Instant Session::silent_at() const {
  const Instant host = std::max(heard_, overheard_) + heartbeat_period_ * kSilentPeriods;
  const Instant stream = heard_ + heartbeat_period_ * (kStreamPeriods + kSilentPeriods);
  return std::max(std::min({host, stream, doubted_}), patient_until());
}

bool Session::needs_heartbeat(Instant now) const {
  if (asked_ && now < patient_until()) return false;
  return doubted_ != Instant::max() || now - overheard_ >= heartbeat_period_ * 3 / 2 ||
         now - heard_ >= heartbeat_period_ * kStreamPeriods;
}

void Session::close_and_lose(Error error, Instant now) {
  effects_.push_back(CloseStream{stream_});
  lost(std::move(error), now);
}

void Session::receive(uint64_t stream, Input input, Instant now) {
  if (!is_current(stream)) return;
  heard_ = now;
  doubted_ = Instant::max();
  std::visit([&](auto& message) { on(std::move(message), now); }, input);
}

void Session::on(Registered registered, Instant now) {
  if (state_ != State::kOpening) return;
  state_ = State::kActive;
  active_since_ = now;
  leader_ = registered.forwarded ? NodeId() : registered.manager;
  if (registered.forwarded && redirect_) {
    forwarded_to_ = redirect_->leader;
    next_probe_ = now + jittered(probe_interval_);
  }
  redirect_.reset();
  open_timeout_ = kOpenTimeout;
  deadline_ = Instant::max();
  backoff_ = kBackoffMin;
  quick_tries_ = redirects_ = 0;
  sequence_ = 0;
  partial_ = {};
  asked_ = false;
  overheard_ = kNever;
  heartbeat_period_ = std::clamp(registered.heartbeat_period, kHeartbeatMin, kHeartbeatMax);
  next_heartbeat_ = now + heartbeat_period_;
  effects_.push_back(StateChanged{true, current_, {}});
}

void Session::on(ClusterInfo cluster, Instant) {
  learn_managers(cluster);
  cluster_version_ = cluster.cluster_version;
  for (const manager::Node& node : cluster.managers) {
    if (forwarded_to_ && node.addresses.control == forwarded_to_) leader_ = node.id;
  }
  effects_.push_back(DeliverCluster{std::move(cluster)});
}

void Session::on(Assignments assignments, Instant now) {
  const bool first = sequence_ == 0;
  if (assignments.sequence != sequence_ + 1 || (first && !assignments.complete)) {
    close_and_lose(
        data_loss("assignment update " + std::to_string(assignments.sequence) +
                  " arrived out of order, after " + std::to_string(sequence_) + ": reconnecting"),
        now);
    return;
  }
  sequence_ = assignments.sequence;
  if (listed(partial_) + listed(assignments) > kMaxListed) {
    close_and_lose(data_loss("an assignment update has more than " + std::to_string(kMaxListed) +
                             " objects: reconnecting"),
                   now);
    return;
  }
  const bool more = assignments.more;
  // What is complete replaces what came before it.
  if (assignments.complete || partial_.sequence == 0) {
    partial_ = std::move(assignments);
  } else {
    append(partial_, assignments);
  }
  if (more) return;
  if (const Status supported = check_leader_version(); !supported) {
    close_and_lose(supported.error(), now);
    deadline_ = now + jittered(kBackoffMax);
    return;
  }
  if (partial_.lists_all_shared()) fold_backend_edits(partial_);
  partial_.more = false;
  partial_.sequence = sequence_;
  effects_.push_back(DeliverAssignments{std::exchange(partial_, {})});
}

// A leader up to 0.6.0 names no cluster version, so its own record decides. A later leader's record
// may still be old, after all daemons were upgraded together.
Status Session::check_leader_version() const {
  const uint32_t oldest = manager::oldest_version();
  if (!partial_.complete || cluster_version_ >= oldest) return ok_status();
  const auto leader = std::ranges::find(partial_.nodes, leader_, &manager::Node::id);
  if (leader == partial_.nodes.end() || leader->description.state_version >= oldest) {
    return ok_status();
  }
  const std::string address = forwarded_to_.value_or(current_).str();
  return unimplemented(format("the leader at {} runs a release before Shoal {}", address,
                              manager::release_name(oldest)))
      .because(ErrorReason::kVersionMismatch, address);
}

void Session::on(HeartbeatAck, Instant now) {
  if (state_ == State::kOpening) {  // The leader is still checking for another host.
    deadline_ = now + open_timeout_;
    return;
  }
  if (!std::exchange(asked_, false)) effects_.push_back(SendHeartbeat{stream_, true});
}

void Session::on(ReadLogs read, Instant) { effects_.push_back(DeliverReadLogs{std::move(read)}); }

void Session::on(Closed closed, Instant now) {
  const bool redirected = closed.leader.has_value() && *closed.leader != current_;
  const bool answered = closed.leader || !closed.manager.empty();
  if (answered && redirect_ && redirect_->leader == current_) redirect_.reset();
  if (redirected) {
    hint_ = closed.leader;
    if (!redirect_ || redirect_->leader != *closed.leader)
      redirect_ = Redirect{*closed.leader, now};
    redirect_->follower = current_;
  }
  const bool refused = closed.refuses_clone() && state_ == State::kOpening;
  lost(std::move(closed.error), now, redirected);
  if (!answered) got_no_answer(now);
  if (!refused) return;
  hint_ = current_;
  backoff_ = kBackoffMin;
  redirects_ = 0;
  deadline_ = now + jittered(kCloneRetry);
}

void Session::learn_managers(const ClusterInfo& cluster) {
  std::vector<HostPort> known;
  for (const manager::Node& node : cluster.managers) {
    if (node.addresses.control && known.size() < kMaxManagers) {
      known.push_back(*node.addresses.control);
    }
  }
  if (known.empty()) return;  // a leader without an address cannot be what it means
  managers_ = std::move(known);
  invited_.clear();
  invited_tries_ = 0;
  next_manager_ = rng_.below(managers_.size());
}

void Session::tick(Instant now) {
  if (state_ == State::kWaiting && now >= deadline_) {
    open(now);
  } else if (state_ == State::kOpening && now >= deadline_) {
    deadline_ = patient_until();
    if (now < deadline_) return;
    open_timeout_ = std::clamp(open_timeout_ * 2, kSlowOpenTimeout, max_open_timeout(nodes_));
    close_and_lose(deadline_exceeded("the manager at " + current_.str() + " did not respond"), now);
    got_no_answer(now);
  } else if (state_ == State::kActive) {
    if (now >= silent_at()) {
      close_and_lose(unavailable("the manager at " + current_.str() + " stopped responding"), now);
      got_no_answer(now);
    } else if (now >= next_heartbeat_) {
      next_heartbeat_ = now + heartbeat_period_;
      if (forwarded_to_ && now >= next_probe_ && now >= patient_until()) {
        next_probe_ = now + jittered(probe_interval_);
        effects_.push_back(ProbeLeader{*forwarded_to_});
      }
      if (!needs_heartbeat(now)) return;
      const bool quiet = doubted_ == Instant::max() && now - heard_ < heartbeat_period_ * 3 / 2;
      asked_ = asked_ || !quiet;
      effects_.push_back(SendHeartbeat{stream_, quiet});
    }
  }
}

std::vector<Session::Effect> Session::take_effects() { return std::exchange(effects_, {}); }

Instant Session::next_deadline() const {
  if (state_ != State::kActive) return deadline_;
  return std::min(next_heartbeat_, silent_at());
}

}  // namespace shoal::worker
