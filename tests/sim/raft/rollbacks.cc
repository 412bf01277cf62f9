#include "tests/sim/raft/rollbacks.h"

#include <algorithm>
#include <chrono>

#include "tests/sim/raft/cluster.h"

namespace shoal::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Returns each configuration that a member may act on after it starts from these files.
std::vector<raft::Configuration> configurations_in(const Node::Files& files) {
  const raft::LogStore::Loaded& log = files.log;
  std::vector<raft::Configuration> out{raft::Configuration(log.snapshot.members)};
  for (const raft::Entry& entry : log.entries) {
    if (entry.type != raft::EntryType::kConfChange || entry.index <= log.snapshot.index) continue;
    raft::Configuration next = out.back();
    next.apply(*raft::decode_conf_changes(entry.data));
    if (entry.index <= log.hard_state.commit) out.clear();
    out.push_back(std::move(next));
  }
  return out;
}

bool holds_acknowledged_entry(const Node& member, const raft::Core& leader) {
  const raft::Index match = leader.progress().at(member.id()).match;
  const raft::Log& log = member.core()->log();
  if (match > log.last_index()) return false;
  const auto own = log.term(match);
  const auto expected = leader.log().term(match);
  return !own || !expected || own == expected;
}

}  // namespace

void Rollbacks::run() {
  SeededRng& rng = cluster_.rng_;
  if (cluster_.leader() == nullptr) return;
  Node& victim = rng.below(3) == 0 ? *cluster_.leader() : cluster_.any();
  const Node::Files copy = copy_files(victim);
  random_faults(3, true);
  settle();
  const Node* const leader = cluster_.leader();
  if (cluster_.violation_ || leader == nullptr) return;
  const raft::Configuration& members = leader->core()->configuration();
  if (members.joint() || !members.contains(victim.id())) return;
  // A sole voter elects itself as soon as it starts.
  const auto sole_voter = [](const raft::Configuration& configuration) {
    return configuration.voters().ids().size() < 2;
  };
  if (std::ranges::any_of(configurations_in(copy), sole_voter)) return;

  const bool outvoted = &victim == leader || rng.below(5) == 0;
  if (outvoted ? roll_back_outvoted(victim, copy) : roll_back_detected(victim, copy)) {
    ++(outvoted ? cluster_.totals_.rollbacks_outvoted : cluster_.totals_.rollbacks_detected);
    random_faults(4, false);
  }
  settle();
}

// The copy of a leader ends with entries that the next leader overwrites.
Node::Files Rollbacks::copy_files(Node& victim) {
  cluster_.note("the files of node " + std::to_string(victim.id()) + " are copied");
  if (&victim != cluster_.leader()) return victim.files();
  cluster_.cut_off(victim);
  for (int i = 0; i < 60 && victim.up(); ++i) {
    cluster_.clients_.propose(victim);
    cluster_.run_for(milliseconds(5));
  }
  Node::Files copy = victim.files();
  cluster_.run_for(seconds(2));
  cluster_.network_.cut.clear();
  return copy;
}

void Rollbacks::random_faults(int count, bool change_members) {
  SeededRng& rng = cluster_.rng_;
  cluster_.network_.loss_percent = rng.below(20);
  cluster_.network_.duplicate_percent = rng.below(20);
  cluster_.network_.max_delay = milliseconds(1 + rng.below(200));
  cluster_.network_.late_permille = rng.below(20);
  for (int i = 0; i < count && !cluster_.violation_; ++i) {
    cluster_.play(6, milliseconds(100));
    const uint64_t kind = rng.below(change_members ? 7 : 5);
    if (kind == 0) cluster_.crash_fault();
    if (kind == 1) cluster_.cut_fault();
    if (kind == 2) cluster_.disk_fault();
    if (kind == 3) cluster_.transfer_fault();
    if (kind == 4) cluster_.power_cut(Duration(0));
    if (kind >= 5) cluster_.membership_fault();
  }
}

void Rollbacks::settle() {
  if (cluster_.violation_) return;
  cluster_.heal();
  if (!cluster_.commands_work(cluster_.recovery_bound()) && !cluster_.violation_) {
    cluster_.violate("no progress after the faults around a rollback");
  }
  cluster_.settle("a rollback");
}

bool Rollbacks::roll_back_detected(Node& victim, const Node::Files& copy) {
  Node& leader = *cluster_.leader();
  const raft::Term term = leader.core()->term();
  // While this node is cut off, the victim's acknowledgements may decide what is committed.
  const Node& behind = cluster_.any();
  if (&behind != &leader && &behind != &victim) cluster_.cut_off(behind);
  cluster_.play(3, milliseconds(50));

  victim.crash();
  const Node::Files current = victim.files();
  victim.set_muted(true);
  victim.start_from(copy);
  const bool detected = cluster_.wait_for(milliseconds(500), [&victim] {
    return victim.disk().state.hard_state.vote == raft::kAbstain;
  });
  if (!detected) {
    const raft::Core* const core = leader.core();
    if (core != nullptr && core->term() == term && core->role() == raft::Role::kLeader &&
        victim.core() != nullptr && !holds_acknowledged_entry(victim, *core)) {
      cluster_.violate("the rollback of node " + std::to_string(victim.id()) + " is not detected");
    }
    // A delayed message ended the term. No member has heard from the copy, so it can be withdrawn.
    victim.start_from(current);
  }
  victim.set_muted(false);
  cluster_.network_.cut.clear();
  if (detected && cluster_.rng_.below(2) == 0) {
    // The victim's vote could now elect a member that lacks committed entries.
    leader.crash();
    cluster_.run_for(seconds(2));
    leader.start(false);
  }
  return detected;
}

bool Rollbacks::roll_back_outvoted(Node& victim, const Node::Files& copy) {
  const std::vector<raft::Member> members = cluster_.leader()->core()->configuration().list();
  // Removed members and the victim could form a quorum of an earlier configuration.
  const auto differs = [&members](const raft::Configuration& configuration) {
    return configuration.list() != members;
  };
  if (std::ranges::any_of(configurations_in(copy), differs)) return false;
  victim.crash();
  if (!cluster_.commands_work(seconds(3))) return false;
  victim.start_from(copy);
  return true;
}

}  // namespace shoal::sim
