#include "manager/data_mover.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "manager/storage_calls.h"
#include "manager/store/cluster_version.h"
#include "model/spec/task_spec.h"
#include "proto/control_projects.pb.h"

namespace shoal::manager {
namespace {

using shoal::control::MoveServiceRequest;
using shoal::control::MoveServiceResponse;

// The services are down during a move, so it reacts at once. The delay joins a burst of changes.
constexpr Duration kMoveReaction = std::chrono::milliseconds(10);
constexpr Duration kMoveTick = std::chrono::milliseconds(250);

}  // namespace

DataMover::DataMover(Strand& strand, Clock& clock, Replica& replica, DispatcherServer& dispatcher)
    : clock_(clock),
      replica_(replica),
      dispatcher_(dispatcher),
      steps_(replica.store(), summarize_container),
      timer_(strand.make_timer()) {}

void DataMover::store_changed() { wake_in(kMoveReaction); }

void DataMover::leader_changed() {
  steps_.clear();
  store_changed();
}

void DataMover::stop() {
  stopped_ = true;
  timer_->cancel();
  show({});
}

void DataMover::wake_in(Duration delay) {
  const auto is_open = [](const auto& entry) {
    return entry.second.stage != DataMove::Stage::kEnded;
  };
  if (stopped_ || !replica_.is_leader() ||
      std::ranges::none_of(replica_.store().moves(), is_open)) {
    return show({});
  }
  if (due_ <= clock_.now() + delay) return;
  due_ = clock_.now() + delay;
  timer_->wake_at(due_, lifetime_.guard([this] { tick(); }));
}

void DataMover::show(std::vector<HealthWarning> warnings) {
  if (warnings == shown_) return;
  shown_ = std::move(warnings);
  health_.set(shown_);
}

void DataMover::tick() {
  due_ = Instant::max();
  wake_in(kMoveTick);
  // The dispatcher leads once the store holds everything that earlier leaders committed.
  if (stopped_ || !replica_.is_leader() || !dispatcher_.core().leading()) return;
  control::MoveSteps::Effects effects =
      steps_.tick(clock_.now(), {replica_.wall(), replica_.rng()});
  show(steps_.warnings());
  for (const control::StorageCall& call : effects.calls) send(call);
  for (RelocateServices& step : effects.commands) {
    const auto answered = [this,
                           move = step.move.value_or(DataMove())](const Result<Answer>& answer) {
      if (!answer) return steps_.refused(move.id, move.version, answer.error());
      log::info("manager", "a move has advanced service={} stage={} from={} to={} failure={}",
                move.services.front().name, static_cast<int>(move.stage),
                replica_.store().node_name(move.from), replica_.store().node_name(move.to),
                move.failure);
    };
    replica_.propose({replica_.wall(), replica_.rng().next(), std::move(step)},
                     lifetime_.guard(answered));
  }
}

void DataMover::send(const control::StorageCall& call) {
  const auto answered = [this, call](const Result<std::string>& response) {
    steps_.answered(call, storage_answer(call, response), clock_.now());
    wake_in(kMoveReaction);
  };
  dispatcher_.call_node(storage_request(replica_.store(), call), kMaxRelayedCallTime,
                        lifetime_.guard(answered));
}

void DataMover::serve(const std::shared_ptr<ClusterCall>& call, const StatusDone& done) {
  replica_.read([this, call, done](const Status& status) {
    if (!status) return done(status);
    Result<std::optional<RelocateServices>> begun = begin(*call);
    if (!begun) return done(begun.error());
    std::optional<RelocateServices>& op = *begun;
    if (!op) return done(ok_status());
    replica_.propose({replica_.wall(), replica_.rng().next(), *std::move(op)},
                     [call, done](const Result<Answer>& answer) {
                       done(answer ? ok_status() : Status(answer.error()));
                     });
  });
}

Result<std::optional<RelocateServices>> DataMover::begin(const ClusterCall& call) {
  using Step = std::optional<RelocateServices>;
  const Store& store = replica_.store();
  const auto& request = request_of<MoveServiceRequest>(call);
  auto& response = response_of<MoveServiceResponse>(call);
  response.Clear();  // This may be a second try.
  if (request.phase() != MoveServiceRequest::LEADER) {
    return conflict("this command is older than the leader: run it on an upgraded node");
  }
  if (!request.follow().empty()) {
    const auto found = store.moves().find(request.follow());
    if (found == store.moves().end()) return not_found("the managers no longer know the move");
    report(found->second, call);
    return Step();
  }
  const Service& service = *SHOAL_TRY(store.find_service(request.service()));
  if (const DataMove* running = store.move_of(service.id)) {
    const NodeId node = SHOAL_TRY(store.find_node(request.node()))->id;
    if (request.dry_run() || node != running->requested_node()) {
      return conflict(format("service {} is moving to node {}: try again when the move has ended",
                             service.spec.name, store.node_name(running->to)));
    }
    report(*running, call);
    return Step();
  }
  const control::MovePlan plan =
      SHOAL_TRY(control::plan_move(store, request.service(), request.node(), summarize_container));
  DataMove move = control::new_move(plan);
  if (plan.from == plan.to) {
    response.set_done(true);
    response.add_log(
        format("The data of {} is on {}.", control::moved_names(move), store.node_name(move.to)));
    RelocateServices op = request.dry_run() ? RelocateServices() : control::resume_services(plan);
    for (const ServiceRelocation& each : op.services) {
      response.add_started(store.service(each.id)->spec.name);
    }
    return op.services.empty() ? Step() : Step(std::move(op));
  }
  SHOAL_TRY(require_version(store, ClusterVersion::k0_7, "moving a service"));
  std::array<uint8_t, 16> random{};
  replica_.rng().fill(random);
  move.id = id_from_random(random);
  move.dry_run = request.dry_run();
  move.replace = request.replace();
  response.set_id(move.id);
  return Step(RelocateServices{.services = {}, .move = std::move(move)});
}

void DataMover::report(const DataMove& move, const ClusterCall& call) const {
  auto& response = response_of<MoveServiceResponse>(call);
  const control::MoveProgress progress = steps_.progress(move, clock_.now());
  response.set_id(move.id);
  response.mutable_log()->Assign(move.log.begin(), move.log.end());
  response.set_copied_bytes(progress.copied_bytes);
  response.set_done(progress.done);
  response.set_failure(progress.failure);
  if (!progress.done || move.stage == DataMove::Stage::kAwait) return;
  for (const MovedService& service : move.services) {
    if (service.starts) response.add_started(service.name);
  }
  if (move.dry_run || !move.failure.empty()) return;
  const Store& store = replica_.store();
  const bool copied = std::ranges::any_of(move.storage, &MovedStorage::copies);
  response.set_summary(
      format("Moved {} to {}.{}", control::moved_names(move), store.node_name(move.to),
             copied ? " The old data stays on " + store.node_name(move.from) + "." : ""));
}

}  // namespace shoal::manager
