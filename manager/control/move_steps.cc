#include "manager/control/move_steps.h"

#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/service_warnings.h"
#include "model/copy_orders.h"
#include "model/project_data.h"

namespace shoal::manager::control {
namespace {

constexpr Duration kAskNodeAgain = std::chrono::milliseconds(100);
constexpr Duration kAskFailedNodeAgain = std::chrono::seconds(5);
constexpr Duration kProposeMoveAgain = std::chrono::milliseconds(500);
// The command waits this long for the nodes to clean up.
constexpr Duration kCleaningWait = std::chrono::seconds(5);

bool is_passing(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded ||
         error.code == ErrorClass::kResourceExhausted;
}

RelocateServices entering(DataMove move, DataMove::Stage stage) {
  move.stage = stage;
  return {.services = {}, .move = std::move(move)};
}

// Only a copy that has failed leaves something behind.
DataMove::Stage last_stage(const DataMove& move) {
  const bool has_copied = std::ranges::any_of(move.storage, &MovedStorage::copies);
  return has_copied && !move.failure.empty() ? DataMove::Stage::kClean : DataMove::Stage::kEnded;
}

RelocateServices ending(const DataMove& move) { return entering(move, last_stage(move)); }

void add_failure(DataMove& move, const std::string& cause) {
  move.failure += (move.failure.empty() ? "" : "; ") + cause;
}

// A path is missing if its disk is not mounted, and the services would start empty on the new node.
Status check_paths_remain(const Store& store, const DataMove& move, const MoveSide& from) {
  for (size_t i = 0; i < move.storage.size(); ++i) {
    const std::string& path = move.storage[i].source;
    if (!path.starts_with('/') || is_scratch_path(path) || from.reports[i].exists) continue;
    for (const MovedService& service : move.services) {
      const auto has_used_it = [&](const SlotRecord* record) {
        if (record->homes.empty()) return false;
        const RecordedHome& home = record->homes.front();
        return home.service == service.id && !home.declared && home.volumes.contains(path);
      };
      if (std::ranges::none_of(store.slot_records_of(service.name), has_used_it)) continue;
      return conflict(format(
          "path {} is missing on {}, and had the data of {}: mount or restore it there, or create "
          "it to move without that data",
          path, from.name, service.name));
    }
  }
  return ok_status();
}

struct StartOutcome {
  bool has_run = false;
  bool may_run = false;  // A task is on its way.
  std::string obstacle = "no task was created";
};

StartOutcome outcome_of_start(const Store& store, const DataMove& move, const Service& service) {
  StartOutcome out;
  bool has_failed = false;
  bool is_placed = false;
  for (const Task* task : store.tasks_of(service.id)) {
    const bool is_there = task->node_id == move.to;
    if (task->version <= move.version || (!is_there && !task->node_id.empty())) continue;
    const TaskStatus& status = task->status;
    out.has_run = out.has_run || status.running_at != WallTime();
    out.may_run = out.may_run || status.state == TaskState::kStarting;
    is_placed = is_placed || (is_there && task->desired == TaskState::kRunning &&
                              !task->is_over() && status.state != TaskState::kPending);
    has_failed = has_failed || task->is_over();
    if (task->is_over() || !has_failed) out.obstacle = status.message;
  }
  out.may_run = out.may_run || (is_placed && !has_failed);
  return out;
}

}  // namespace

MoveSteps::Effects MoveSteps::tick(Instant now, Draw draw) {
  now_ = now;
  std::erase_if(watches_, [this](const auto& entry) {
    const auto move = store_.moves().find(entry.first);
    return move == store_.moves().end() || move->second.version != entry.second.version;
  });
  Effects out;
  for (const auto& [id, move] : store_.moves()) {
    if (move.stage == Stage::kEnded) continue;
    Watch& watch = watches_.try_emplace(id, Watch{move.version, now, now}).first->second;
    if (now < watch.propose_after) continue;
    Step step;
    if (move.stage > Stage::kMark) {
      step = conclude(move);
    } else if (const Result<Step> prepared = prepare(move, draw); prepared) {
      step = *prepared;
    } else {
      step = give_up(move, prepared.error());
    }
    if (!step) continue;
    watch.propose_after = now + kProposeMoveAgain;
    out.commands.push_back(*std::move(step));
  }
  out.calls = std::exchange(calls_, {});
  return out;
}

void MoveSteps::answered(const StorageCall& call, Result<StorageAnswer> answer, Instant now) {
  const auto watch = watches_.find(call.move);
  if (watch == watches_.end() || watch->second.version != call.version) return;
  const auto found = watch->second.questions.find({call.kind, call.node});
  if (found == watch->second.questions.end()) return;
  Question& question = found->second;
  question.in_flight = false;
  question.ask_after = now + kAskNodeAgain;
  if (!answer) {
    if (is_passing(answer.error())) return;
    question.error = answer.error();
    question.ask_after = now + kAskFailedNodeAgain;
    return;
  }
  question.heard = now;
  if (std::exchange(question.bytes, answer->bytes) != answer->bytes) question.advanced = now;
  if (!answer->pending) question.answer = *std::move(answer);
}

void MoveSteps::refused(const std::string& move, uint64_t version, const Error& error) {
  const auto watch = watches_.find(move);
  if (watch == watches_.end() || watch->second.version != version) return;
  // After any other error, the command is planned again.
  if (error.code == ErrorClass::kInvalidArgument || error.code == ErrorClass::kDataLoss) {
    watch->second.refusal = error;
  }
}

Status MoveSteps::check_up(const NodeId& node) const {
  const Node* found = store_.node(node);
  if (found != nullptr && found->status.state != NodeState::kDown) return ok_status();
  return unavailable(format("node {} {}", store_.node_name(node),
                            found == nullptr ? "has left the cluster" : "is down"));
}

Result<const StorageAnswer*> MoveSteps::ask(const DataMove& move, Kind kind, const NodeId& node) {
  static const StorageAnswer kNothingToDo;
  if (kind != Kind::kExamine && std::ranges::none_of(move.storage, changes_hands)) {
    return &kNothingToDo;
  }
  auto& questions = watches_.at(move.id).questions;
  Question& question =
      questions.try_emplace({kind, node}, Question{now_, now_, now_}).first->second;
  if (question.answer) return &*question.answer;
  const std::string name = store_.node_name(node);
  if (question.error) return question.error->wrap(name);
  SHOAL_TRY(check_up(node));
  if (now_ - question.heard > kMoveSilenceLimit) {
    return unavailable(format("node {} does not answer", name));
  }
  if (now_ - question.advanced > kMoveStallLimit) {
    return deadline_exceeded(format("node {} has made no progress for 30 minutes", name));
  }
  if (!question.in_flight && now_ >= question.ask_after) {
    question.in_flight = true;
    calls_.push_back({kind, node, move.id, move.version});
  }
  return nullptr;
}

bool MoveSteps::insist(const DataMove& move, Kind kind, const NodeId& node) {
  if (store_.node(node) == nullptr) return true;
  const Result<const StorageAnswer*> answer = ask(move, kind, node);
  if (answer) return *answer != nullptr;
  auto& questions = watches_.at(move.id).questions;
  const Question& question = questions.at({kind, node});
  // The next copy to that place removes what this call could not.
  if (kind == Kind::kDiscard && question.error) return true;
  if (!question.in_flight && now_ >= question.ask_after) questions.erase({kind, node});
  return false;
}

Result<std::optional<std::pair<MoveSide, MoveSide>>> MoveSteps::examine(const DataMove& move) {
  using Sides = std::optional<std::pair<MoveSide, MoveSide>>;
  const StorageAnswer* source = SHOAL_TRY(ask(move, Kind::kExamine, move.from));
  const StorageAnswer* target = SHOAL_TRY(ask(move, Kind::kExamine, move.to));
  if (source == nullptr || target == nullptr) return Sides();
  if (source->reports.size() != move.storage.size() ||
      target->reports.size() != move.storage.size()) {
    return internal_error("a node has not described all of the storage");
  }
  const std::string name = store_.node_name(move.to);
  if (!target->obstacles.empty()) {
    return conflict(format("the services could not start on {}: {}", name,
                           abbreviated_list(target->obstacles)));
  }
  return Sides(std::in_place, MoveSide{store_.node_name(move.from), source->reports},
               MoveSide{name, target->reports});
}

Result<MoveSteps::Step> MoveSteps::prepare(const DataMove& move, Draw draw) {
  if (const std::optional<Error>& refusal = watches_.at(move.id).refusal) return *refusal;
  for (const MovedService& service : move.services) {
    if (store_.service(service.id) != nullptr) continue;
    return not_found(format("service {} was removed", service.name));
  }
  SHOAL_TRY(check_up(move.to));
  if (move.stage == Stage::kCheck) return end_check(move);
  if (move.stage == Stage::kStop) return end_stop(move);
  if (move.stage == Stage::kCopy) return end_copy(move);
  if (move.stage == Stage::kInstall) return end_install(move);
  if (SHOAL_TRY(ask(move, Kind::kMark, move.from)) == nullptr) return Step();
  return Step(SHOAL_TRY(switch_services(store_, move, summarize_, draw)));
}

Result<MoveSteps::Step> MoveSteps::end_check(DataMove move) {
  const auto sides = SHOAL_TRY(examine(move));
  if (!sides) return Step();
  const MovePlan plan =
      SHOAL_TRY(plan_move(store_, move.services.front().name, move.to.view(), summarize_));
  SHOAL_TRY(check_same_plan(move, plan));
  move.log.push_back(
      format("Moving {} from {} to {}", moved_names(move), sides->first.name, sides->second.name));
  for (const std::string& note : plan.notes) move.log.push_back("Warning: " + note);
  DataMove chosen = move;
  SHOAL_TRY(choose_storage(chosen, sides->first, sides->second));
  SHOAL_TRY(check_paths_remain(store_, move, sides->first));
  move.log = std::move(chosen.log);
  return Step(move.dry_run ? ending(move) : stop_services(store_, std::move(move)));
}

Result<MoveSteps::Step> MoveSteps::end_stop(DataMove move) {
  SHOAL_TRY(check_up(move.from));
  for (const MovedService& moved : move.services) {
    if (std::ranges::all_of(store_.tasks_of(moved.id), &Task::is_over)) continue;
    const Duration grace = summarize_(store_.service(moved.id)->spec.task).stop_grace_period;
    if (now_ - watches_.at(move.id).since <= kMoveStopMargin + grace) return Step();
    return deadline_exceeded(format("service {} has not stopped", moved.name));
  }
  const auto sides = SHOAL_TRY(examine(move));
  if (!sides) return Step();
  SHOAL_TRY(choose_storage(move, sides->first, sides->second));
  const bool copies = std::ranges::any_of(move.storage, &MovedStorage::copies);
  return Step(entering(std::move(move), copies ? Stage::kCopy : Stage::kMark));
}

Result<MoveSteps::Step> MoveSteps::end_copy(DataMove move) {
  const Result<const StorageAnswer*> received = ask(move, Kind::kReceive, move.to);
  const Result<const StorageAnswer*> sent = ask(move, Kind::kSend, move.from);
  if (received && sent) {
    if (*received == nullptr || *sent == nullptr) return Step();
    return Step(entering(std::move(move), Stage::kInstall));
  }
  // A node that has only seen the stream end reports kDataLoss, and the other one knows why.
  for (const auto* answer : {&received, &sent}) {
    if (!*answer && answer->error().code != ErrorClass::kDataLoss) return answer->error();
  }
  // A daemon that has restarted knows no cause, and would wait a minute for a new stream.
  const bool is_awaited = (received && *received == nullptr) || (sent && *sent == nullptr);
  const auto has_just_failed = [this](const auto& entry) {
    return entry.second.error.has_value() && now_ < entry.second.ask_after;
  };
  if (is_awaited && std::ranges::any_of(watches_.at(move.id).questions, has_just_failed)) {
    return Step();
  }
  return (received ? sent : received).error();
}

Result<MoveSteps::Step> MoveSteps::end_install(DataMove move) {
  const StorageAnswer* installed = SHOAL_TRY(ask(move, Kind::kInstall, move.to));
  if (installed == nullptr) return Step();
  const auto sides = SHOAL_TRY(examine(move));
  if (!sides) return Step();
  const auto& [from, to] = *sides;
  for (size_t i = 0; i < move.storage.size(); ++i) {
    MovedStorage& storage = move.storage[i];
    if (!storage.copies || storage.read_only) continue;
    storage.target_fingerprint = to.reports[i].fingerprint;
    const StorageReport& original = from.reports[i];
    if (original.fingerprint == storage.source_fingerprint && original.writers.empty()) continue;
    return conflict(format("another process on {} has used {} during the copy", from.name,
                           storage_title(storage.source)));
  }
  for (const std::string& note : installed->notes) move.log.push_back(to.name + ": " + note);
  return Step(entering(std::move(move), Stage::kMark));
}

RelocateServices MoveSteps::give_up(DataMove move, const Error& cause) const {
  add_failure(move, cause.message);
  if (move.stage == Stage::kCheck) return ending(move);
  if (move.stage == Stage::kMark) return entering(std::move(move), Stage::kOpen);
  move.stage = last_stage(move);
  return start_services(store_, std::move(move));
}

MoveSteps::Step MoveSteps::conclude(const DataMove& move) {
  if (move.stage == Stage::kOpen) return end_open(move);
  if (move.stage == Stage::kStart) return end_start(move);
  if (move.stage == Stage::kAwait) {
    // If the operator has chosen another copy meanwhile, this one must stay outdated.
    if (has_left_holder(store_, move, summarize_)) return ending(move);
    if (!insist(move, Kind::kUnmark, move.holder())) return std::nullopt;
    // The mark may have rejected a task, which only a new start replaces under every policy.
    DataMove ended = move;
    ended.stage = last_stage(move);
    RelocateServices op = start_services(store_, std::move(ended));
    std::erase_if(op.services, [this](const ServiceRelocation& each) {
      return store_.service(each.id)->stopped;
    });
    return op;
  }
  const bool sender = insist(move, Kind::kDiscard, move.from);
  const bool receiver = insist(move, Kind::kDiscard, move.to);
  return sender && receiver ? Step(entering(move, Stage::kEnded)) : Step();
}

MoveSteps::Step MoveSteps::end_open(DataMove move) {
  const Result<const StorageAnswer*> opened = ask(move, Kind::kUnmark, move.holder());
  if (opened && *opened == nullptr) return std::nullopt;
  if (opened) {
    move.stage = move.failure.empty() ? Stage::kStart : last_stage(move);
  } else {
    // Unlike a stopped service, one that waits for its node has a warning with the remedies.
    if (!move.failure.contains(opened.error().message)) add_failure(move, opened.error().message);
    move.stage = Stage::kAwait;
  }
  return start_services(store_, std::move(move));
}

MoveSteps::Step MoveSteps::end_start(DataMove move) const {
  const Duration waited = now_ - watches_.at(move.id).since;
  if (!check_up(move.to) || waited > kMoveStartLimit) return ending(move);
  bool is_starting = false;
  std::string cause;
  for (const MovedService& moved : move.services) {
    const Service* service = store_.service(moved.id);
    // After a change, the operator is in charge.
    if (service == nullptr) return ending(move);
    if (!moved.starts) continue;
    if (service->stopped || service->spec_version != move.version) return ending(move);
    if (service->is_job() || service->spec.replicas == 0) continue;
    const StartOutcome outcome = outcome_of_start(store_, move, *service);
    if (outcome.has_run) continue;
    // Another service may fail only because it needs this one.
    is_starting = is_starting || outcome.may_run;
    cause = format("no task of {} could start on {} ({})", moved.name, store_.node_name(move.to),
                   outcome.obstacle);
  }
  if (cause.empty()) return ending(move);
  if (is_starting || waited < kMoveStartPatience) return std::nullopt;
  return go_back(std::move(move), cause);
}

RelocateServices MoveSteps::go_back(DataMove move, const std::string& cause) const {
  add_failure(move, cause);
  const Result<MovePlan> plan =
      plan_move(store_, move.services.front().name, move.from.view(), summarize_);
  DataMove back = move;
  std::swap(back.from, back.to);
  back.switched = false;
  back.returning = true;
  for (MovedStorage& storage : back.storage) {
    std::swap(storage.source, storage.target);
    std::swap(storage.source_fingerprint, storage.target_fingerprint);
    if (!storage.copies) storage.target_fingerprint.clear();
    storage.copies = false;
  }
  const Status possible = plan ? check_same_plan(back, *plan) : Status(plan.error());
  if (!possible) {
    add_failure(move, "the services cannot go back: " + possible.error().message);
    return ending(move);
  }
  back.log.push_back(format("Going back to {}, because {}", store_.node_name(back.to), cause));
  return stop_services(store_, std::move(back));
}

MoveProgress MoveSteps::progress(const DataMove& move, Instant now) const {
  MoveProgress out{.done = move.stage == Stage::kEnded || move.stage == Stage::kAwait};
  const auto watch = watches_.find(move.id);
  if (watch != watches_.end() && watch->second.version == move.version) {
    const auto copy = watch->second.questions.find({Kind::kReceive, move.to});
    if (copy != watch->second.questions.end()) out.copied_bytes = copy->second.bytes;
    if (move.stage == Stage::kClean) out.done = now - watch->second.since > kCleaningWait;
  }
  if (!out.done || move.failure.empty()) return out;
  out.failure = move.failure;
  // The log is empty if the checks have failed.
  if (move.log.empty()) return out;
  out.failure +=
      format("; the data of {} is on {}", moved_names(move), store_.node_name(move.holder()));
  return out;
}

std::vector<HealthWarning> MoveSteps::warnings() const {
  std::vector<HealthWarning> out;
  for (const auto& [id, move] : store_.moves()) {
    const Node* requested = store_.node(move.requested_node());
    if (!move.holds_services() || requested == nullptr) continue;
    const std::string& name = move.services.front().name;
    out.push_back({Code::kMoveRunning,
                   format("service {} is stopped while its data moves from node {} to node {}",
                          name, store_.node_name(move.from), store_.node_name(move.to)),
                   format("no action is needed; `shoal service move {} {}` shows the progress",
                          name, node_argument(store_, *requested))});
  }
  return out;
}

}  // namespace shoal::manager::control
