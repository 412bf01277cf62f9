#include "tests/sim/orchestrator/simulation.h"

#include <algorithm>
#include <chrono>
#include <iomanip>
#include <set>
#include <span>
#include <sstream>
#include <utility>

#include "manager/orchestrator/oracle_fixture.h"
#include "tests/sim/orchestrator/fake_nodes.h"
#include "tests/sim/orchestrator/rules.h"
#include "tests/sim/orchestrator/workload.h"

namespace shoal::manager::service_sim {
namespace {

using std::chrono::milliseconds;

constexpr int kBursts = 7;
constexpr size_t kMaxCommandsPerInstant = 200;
constexpr Duration kSlowCommit = milliseconds(150);
// No timer is longer. The longest is the delay of 30 s after repeated rejections.
constexpr Duration kQuietTime = std::chrono::seconds(32);
// Six slots take less for an update and its rollback, with the slowest images and longest delays.
constexpr Duration kUpdateTime = std::chrono::seconds(400);
// A move may wait for room for ten minutes.
constexpr Duration kMoveTime = kUpdateTime + std::chrono::minutes(10);

class Simulation {
 public:
  explicit Simulation(uint64_t seed) : rng_(seed) {}
  Report run() &&;

 private:
  struct InFlight {
    Orchestrator::Proposal proposal;
    Decision decision;
    WallTime commit_at;
  };

  WallTime now() const { return timeline_.now(); }
  bool fault(uint64_t percent) { return faults_ && rng_.below(100) < percent; }
  void publish(const Outcome& outcome);
  void apply(const std::optional<Command>& command);
  void apply(Operation operation) { apply(Command{now(), rng_.next(), std::move(operation)}); }
  bool commit(InFlight flight);
  void change_leader();
  void collect_proposals();
  void work();
  template <typename Done>
  bool run_until(Duration timeout, const Done& done);
  void burst();
  void finish_moves();
  void finish_updates();
  void come_to_rest();
  void restore_nodes();
  void remove_services();

  SeededRng rng_;
  Report report_;
  Store store_;
  Timeline timeline_{store_, report_};
  FakeNodes nodes_{timeline_};
  Workload workload_{timeline_, rng_};
  Orchestrator orchestrator_{store_, rng_, summarize};
  std::vector<InFlight> in_flight_;
  WallTime last_command_;
  bool faults_ = false;
};

void Simulation::publish(const Outcome& outcome) {
  last_command_ = now();
  timeline_.applied(outcome.changes);
  orchestrator_.applied(outcome.changes, now());
}

void Simulation::apply(const std::optional<Command>& command) {
  if (!command) return;
  const Outcome outcome = store_.apply(store_.applied_index() + 1, *command);
  if (!outcome.answer) {
    report_.fail("a checked command is refused", {now(), "", outcome.answer.error().message});
  }
  publish(outcome);
}

bool Simulation::commit(InFlight flight) {
  const Command command{now(), rng_.next(), std::move(flight.proposal.operation)};
  const Outcome outcome = store_.apply(store_.applied_index() + 1, command);
  if (outcome.answer) timeline_.accepted(flight.proposal.service, flight.decision);
  if (!outcome.answer) report_.saw("the store refuses a stale proposal");
  publish(outcome);
  return outcome.answer.ok();
}

// The proposals of the old leader are committed or lost before the new leader plans.
void Simulation::change_leader() {
  report_.log({now(), "", "the leader changes", faults_});
  orchestrator_.step_down();
  for (InFlight& flight : std::exchange(in_flight_, {})) {
    if (rng_.below(2) == 0) commit(std::move(flight));
  }
  for (const auto& [id, service] : timeline_.services()) {
    if (service.updating()) report_.saw("the leader changes during an update");
  }
  timeline_.change_leader();
  orchestrator_.become_leader();
}

void Simulation::collect_proposals() {
  if (const std::string text = compare_plans(store_, orchestrator_, now()); !text.empty()) {
    report_.fail("an incremental plan differs from the complete one", {now(), "", text});
  }
  const size_t known = in_flight_.size();
  for (Orchestrator::Proposal& proposal : orchestrator_.take_proposals(now())) {
    const Duration latency = fault(10) ? kSlowCommit : Duration();
    if (latency != Duration()) report_.log({now(), "", "a proposal is slow"});
    in_flight_.push_back({std::move(proposal), {}, now() + latency});
  }
  const std::string missed =
      in_flight_.empty() ? find_missed_work(store_, orchestrator_, now()) : "";
  if (!missed.empty()) report_.fail("the orchestrator misses a wake-up", {now(), "", missed});
  std::set<NodeId> contested;
  for (const InFlight& flight : in_flight_) {
    const auto* change = std::get_if<ChangeTasks>(&flight.proposal.operation);
    if (change == nullptr) continue;
    for (const PlacedTask& placed : change->create) {
      if (placed.message.empty()) contested.insert(placed.node);
    }
  }
  timeline_.set_contested(std::move(contested));
  for (InFlight& flight : std::span(in_flight_).subspan(known)) {
    flight.decision = judge_proposal(timeline_, flight.proposal.service, flight.proposal.operation);
  }
}

// Does everything that is due now.
void Simulation::work() {
  for (ReportTasks& reports : nodes_.take_reports()) apply(std::move(reports));
  for (size_t count = 0; !report_.failed(); ++count) {
    collect_proposals();
    const auto due = std::ranges::find_if(
        in_flight_, [this](const InFlight& flight) { return flight.commit_at <= now(); });
    if (due == in_flight_.end()) return;
    InFlight flight = std::move(*due);
    in_flight_.erase(due);
    const ServiceId service = flight.proposal.service;
    const bool lost = fault(4);
    if (lost) report_.saw("a proposal is lost");
    if (lost) report_.log({now(), "", "a proposal is lost"});
    orchestrator_.answered(service, !lost && commit(std::move(flight)), now());
    if (count > kMaxCommandsPerInstant) {
      report_.fail("the orchestrator proposes without end", {now(), "", ""});
    }
  }
}

// Returns false if the timeout passed or a rule was broken first.
template <typename Done>
bool Simulation::run_until(Duration timeout, const Done& done) {
  const WallTime end = now() + timeout;
  for (work(); !report_.failed(); work()) {
    if (done()) return true;
    if (now() == end) break;
    WallTime next = std::min(
        {end, orchestrator_.next_deadline().value_or(end), nodes_.next_deadline().value_or(end)});
    for (const InFlight& flight : in_flight_) next = std::min(next, flight.commit_at);
    if (last_command_ + kQuietTime > now()) next = std::min(next, last_command_ + kQuietTime);
    timeline_.advance(std::max(next, now() + milliseconds(1)));
  }
  return false;
}

void Simulation::burst() {
  faults_ = true;
  nodes_.set_repaired(false);
  for (uint64_t left = 1 + rng_.below(4); left > 0 && !report_.failed(); --left) {
    apply(workload_.random_operation());
    const uint64_t longest_ms = rng_.below(3) == 0 ? 500 : 12'000;
    run_until(milliseconds(rng_.below(longest_ms)), [] { return false; });
    if (fault(15)) change_leader();
  }
  faults_ = false;
}

void Simulation::finish_moves() {
  const auto unmarked = [this] {
    return std::ranges::none_of(timeline_.alive(), &TaskRecord::marked);
  };
  if (run_until(kMoveTime, unmarked)) return;
  for (const auto& [id, service] : timeline_.services()) check_unmarked(timeline_, service);
}

// Broken images stay broken here, so the tasks need not come to rest.
void Simulation::finish_updates() {
  finish_moves();
  run_until(kUpdateTime, [this] {
    return now() >= last_command_ + kQuietTime ||
           std::ranges::none_of(timeline_.services(),
                                [](const auto& item) { return item.second.updating(); });
  });
  for (const auto& [id, service] : timeline_.services()) check_unfinished(timeline_, service);
}

void Simulation::come_to_rest() {
  report_.log({now(), "", "broken images work until the next operation", true});
  nodes_.set_repaired(true);
  finish_moves();
  const auto quiet = [this] { return now() >= last_command_ + kQuietTime; };
  if (!run_until(kUpdateTime, quiet)) {
    return report_.fail("the cluster does not come to rest", {now(), "", ""});
  }
  for (const auto& [id, service] : timeline_.services()) {
    check_at_rest(timeline_, service, orchestrator_.warnings());
  }
  if (rng_.below(2) == 0) return;
  // A new leader plans every service, so it finds work for which the old one missed a wake-up.
  change_leader();
  work();
  if (!quiet()) report_.fail("a new leader finds work in a cluster at rest", {now(), "", ""});
}

void Simulation::restore_nodes() {
  for (size_t i = 0; i < store_.nodes().size(); ++i) {
    apply(workload_.set_state(*store_.nodes()[i], NodeState::kReady));
    apply(workload_.set_availability(*store_.nodes()[i], Availability::kActive));
  }
}

void Simulation::remove_services() {
  while (!timeline_.services().empty() && !report_.failed()) {
    apply(workload_.remove(timeline_.services().begin()->second));
  }
  const auto empty = [this] { return store_.task_count() == 0 && !orchestrator_.next_deadline(); };
  // A node that was down leaves a timer for its orphans.
  if (!run_until(2 * kOrphanedAfter, empty)) {
    report_.fail("a removed service leaves a task or a timer", {now(), "", ""});
  }
}

Report Simulation::run() && {
  for (Operation& operation : workload_.form_cluster()) apply(std::move(operation));
  orchestrator_.become_leader();
  for (int i = 0; i < kBursts && !report_.failed(); ++i) {
    burst();
    if (rng_.below(4) != 0) finish_updates();
    if (rng_.below(2) != 0) come_to_rest();
    if (rng_.below(4) != 0) continue;
    restore_nodes();
    if (rng_.below(2) == 0) apply(workload_.rebalance());
  }
  restore_nodes();
  come_to_rest();
  remove_services();
  return std::move(report_);
}

}  // namespace

Report simulate(uint64_t seed) { return Simulation(seed).run(); }

std::string explain(const Report& report, size_t max_events) {
  const std::string& service = report.detail.service;
  std::vector<const Report::Line*> lines;
  size_t events = 0;
  for (auto line = report.history.rbegin(); line != report.history.rend(); ++line) {
    const bool related = service.empty() || line->service.empty() || line->service == service;
    if (line->operation || (related && ++events <= max_events)) lines.push_back(&*line);
  }
  std::ranges::reverse(lines);
  std::ostringstream out;
  const auto print = [&out](WallTime at, const std::string& text) {
    out << std::fixed << std::setprecision(2) << std::setw(8)
        << std::chrono::duration<double>(at - kStartOfRun).count() << " " << text << "\n";
  };
  for (const Report::Line* line : lines) {
    print(line->at, (line->operation ? "" : "  ") + line->text);
  }
  print(report.detail.at, "VIOLATION: " + report.violation + ": " + report.detail.text);
  return out.str();
}

}  // namespace shoal::manager::service_sim
