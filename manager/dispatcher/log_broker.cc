#include "manager/dispatcher/log_broker.h"

#include "manager/api/listed_task.h"
#include "model/wire/service_messages.h"

namespace shoal::manager {
namespace {

Result<std::vector<LogPosition>> positions_of(
    const google::protobuf::RepeatedPtrField<services::LogPosition>& positions) {
  std::vector<LogPosition> out;
  for (const auto& position : positions) out.push_back(SHOAL_TRY(wire::from_wire(position)));
  return out;
}

Status check(const services::LogPiece& piece) {
  for (const services::LogPiece::Line& line : piece.lines()) {
    if (line.task() < static_cast<uint32_t>(piece.tasks_size())) continue;
    return invalid_argument("a log line does not belong to any task");
  }
  return ok_status();
}

}  // namespace

LogBroker::LogBroker(Strand& strand, Clock& clock, Replica& replica,
                     std::function<bool(const NodeId&, ReadLogs)> send)
    : strand_(strand),
      clock_(clock),
      replica_(replica),
      send_(std::move(send)),
      book_(replica.store(), replica.rng()),
      timer_(strand.make_timer()) {}

Result<LogSource::ReaderId> LogBroker::read_logs(const shoal::control::ServiceLogsRequest& request,
                                                 Reader reader) {
  LogBook::Wanted wanted{request.target(), request.follow(), {}, {request.since()}, {}};
  if (request.has_tail()) wanted.tail = request.tail();
  wanted.read = SHOAL_TRY(positions_of(request.read()));
  const ReaderId id = SHOAL_TRY(book_.open(std::move(wanted), clock_.now()));
  readers_.emplace(id, std::move(reader));
  turn_soon();
  return id;
}

void LogBroker::stop_reading(ReaderId reader) {
  readers_.erase(reader);
  book_.close(reader);
}

void LogBroker::receive(const NodeId& node, const dispatch::SendLogsRequest& request,
                        std::function<void(const Status&)> done) {
  const uint64_t subscription = request.errand();
  const auto read = positions_of(request.piece().tasks());
  if (!read) return done(read.error());
  if (const Status good = check(request.piece()); !good) return done(good);
  const auto reader = book_.take(subscription, node, *read, request.last());
  if (!reader) return done(reader.error());
  if (!request.error().empty()) {
    book_.failed(subscription, request.error(), clock_.now());
    turn_soon();
    return done(ok_status());
  }
  auto taken = [this, owner = lifetime_.watch(), subscription, done = std::move(done)] {
    if (!owner.ended()) {
      book_.taken(subscription, clock_.now());
      turn_soon();
    }
    done(ok_status());
  };
  const auto to = readers_.find(*reader);
  if (to == readers_.end() || request.piece().lines().empty()) return taken();
  shoal::control::ServiceLogsResponse response;
  *response.mutable_piece() = request.piece();
  to->second.take(std::move(response), std::move(taken));
}

void LogBroker::applied(const std::vector<Change>& changes) {
  if (readers_.empty()) return;
  book_.applied(changes, clock_.now());
  turn_soon();
}

void LogBroker::store_replaced() {
  book_.store_replaced(clock_.now());
  turn_soon();
}

void LogBroker::clear(const Error& reason) {
  book_.clear(reason);
  turn();
}

void LogBroker::turn_soon() {
  if (std::exchange(turn_pending_, true)) return;
  strand_.post(lifetime_.guard([this] {
    turn_pending_ = false;
    turn();
  }));
}

void LogBroker::turn() {
  book_.tick(clock_.now());
  for (auto effects = book_.take_effects(); !effects.empty(); effects = book_.take_effects()) {
    for (const LogBook::News& news : effects.news) tell(news);
    for (LogBook::Subscription& subscription : effects.subscriptions) {
      const uint64_t number = subscription.read.subscription;
      if (!send_(subscription.node, std::move(subscription.read)))
        book_.unsent(number, clock_.now());
    }
    for (const LogBook::End& end : effects.ended) {
      const auto reader = readers_.extract(end.reader);
      if (!reader.empty()) reader.mapped().end(end.status);
    }
  }
  const Instant next = book_.next_deadline();
  if (next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, [this] { turn(); });
}

void LogBroker::tell(const LogBook::News& news) {
  const auto reader = readers_.find(news.reader);
  if (reader == readers_.end()) return;
  shoal::control::ServiceLogsResponse response;
  for (const TaskId& id : news.tasks) {
    const Task* task = replica_.store().task(id);
    if (task == nullptr) continue;
    *response.add_tasks() = listed_task(control::view_task(replica_.store(), *task));
  }
  if (!news.notice.empty()) response.add_notices(news.notice);
  reader->second.take(std::move(response), [] {});
}

}  // namespace shoal::manager
