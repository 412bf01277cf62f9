#include "manager/api/log_calls.h"

#include <deque>
#include <map>
#include <optional>

#include "base/types/backoff.h"

namespace shoal::manager {
namespace {

Instant now() { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }

}  // namespace

struct LogCalls::Call {
  struct Piece {
    shoal::control::ServiceLogsResponse response;
    std::function<void()> taken;
  };
  std::shared_ptr<LogStream> stream;
  std::map<std::string, services::LogPosition> read;  // of what was taken, by task
  std::deque<Piece> pieces;                           // the first is being written
  bool writing = false;
  std::optional<Status> end;                  // when all pieces are written
  uint64_t attempt = 0;                       // what comes of an earlier one is void
  std::optional<LogSource::ReaderId> reader;  // here
  std::shared_ptr<LogFetch> fetch;            // there
  std::string leader;                         // whom it asks
  Instant give_up;
  Backoff backoff{kTryAgain, 5 * kTryAgain};
  std::unique_ptr<Timer> timer;

  shoal::control::ServiceLogsRequest request() const {
    auto out = request_of<shoal::control::ServiceLogsRequest>(*stream);
    out.clear_read();
    for (const auto& [task, position] : read) *out.add_read() = position;
    return out;
  }
};

void LogCalls::start(std::shared_ptr<LogStream> stream) {
  if (stopped_) return stream->finish(unavailable("this manager is stopping"));
  auto call = std::make_shared<Call>();
  const auto& asked = request_of<shoal::control::ServiceLogsRequest>(*stream);
  for (const auto& position : asked.read()) call->read[position.task_id()] = position;
  call->stream = std::move(stream);
  call->timer = strand_.make_timer();
  call->give_up = now() + kLeaderPatience;
  calls_.insert(call);
  call->stream->on_gone(
      [this, &strand = strand_, alive = lifetime_.watch(), weak = std::weak_ptr(call)] {
        strand.post([this, alive, weak] {
          const CallPtr gone = weak.lock();
          if (!alive.ended() && gone) drop(gone);
        });
      });
  step(call);
}

void LogCalls::step(const CallPtr& call) {
  ++call->attempt;
  if (replica_.is_leader()) return read_here(call);
  const auto leader = replica_.leader_address();
  if (!leader || !call->stream->caller.empty()) return ended(call, not_leader(replica_));
  read_there(call, leader->str());
}

// What was acknowledged before the call is seen by it.
void LogCalls::read_here(const CallPtr& call) {
  const uint64_t attempt = call->attempt;
  const auto is_void = [alive = lifetime_.watch(), call, attempt] {
    return alive.ended() || call->attempt != attempt;
  };
  replica_.read([this, call, is_void](const Status& status) {
    if (is_void()) return;
    if (!status) return ended(call, status);
    if (const Status allowed = admit_forwarder(replica_.store(), call->stream->caller); !allowed) {
      return ended(call, allowed);
    }
    LogSource::Reader reader;
    reader.take = [this, call, is_void](shoal::control::ServiceLogsResponse piece,
                                        std::function<void()> taken) {
      if (is_void()) return taken();
      take(call, std::move(piece), std::move(taken));
    };
    reader.end = [this, call, is_void](const Status& end) {
      if (is_void()) return;
      call->reader.reset();
      ended(call, end);
    };
    const auto opened = source_.read_logs(call->request(), std::move(reader));
    if (!opened) return ended(call, opened.error());
    call->reader = *opened;
  });
}

void LogCalls::read_there(const CallPtr& call, const std::string& leader) {
  const auto is_void = [alive = lifetime_.watch(), call, attempt = call->attempt] {
    return alive.ended() || call->attempt != attempt;
  };
  call->leader = leader;
  call->fetch = LogFetch::open(strand_, channels_.channel_to(leader), call->request(),
                               {[this, call, is_void](shoal::control::ServiceLogsResponse piece) {
                                  if (is_void()) return;
                                  take(call, std::move(piece), [weak = std::weak_ptr(call->fetch)] {
                                    if (const auto fetch = weak.lock()) fetch->next();
                                  });
                                },
                                [this, call, is_void](const Status& end) {
                                  if (is_void()) return;
                                  call->fetch.reset();
                                  ended(call, end);
                                }});
}

void LogCalls::take(const CallPtr& call, shoal::control::ServiceLogsResponse piece,
                    std::function<void()> taken) {
  for (const auto& position : piece.piece().tasks()) call->read[position.task_id()] = position;
  call->give_up = now() + kLeaderPatience;
  call->backoff.reset();
  call->pieces.push_back({std::move(piece), std::move(taken)});
  write(call);
}

void LogCalls::ended(const CallPtr& call, const Status& status) {
  let_go(call);
  const bool another_leader_may_help =
      !status && (status.error().code == ErrorClass::kUnavailable ||
                  status.error().code == ErrorClass::kDeadlineExceeded);
  const bool again = another_leader_may_help && call->stream->caller.empty() &&
                     !replica_.quorum_lost() && now() < call->give_up;
  if (!again) {
    call->end = status;
    return write(call);
  }
  call->timer->wake_at(now() + call->backoff.next(),
                       [this, call, alive = lifetime_.watch(), attempt = call->attempt] {
                         if (!alive.ended() && call->attempt == attempt) step(call);
                       });
}

void LogCalls::write(const CallPtr& call) {
  if (call->writing) return;
  if (call->pieces.empty()) {
    if (!call->end) return;
    call->stream->finish(*call->end);
    return drop(call);
  }
  // The caller may have been demoted since it opened the stream.
  if (const Status allowed = admit_forwarder(replica_.store(), call->stream->caller); !allowed) {
    call->stream->finish(allowed);
    // This may be a callback of the log source, which must not lose its reader meanwhile.
    call->writing = true;
    return strand_.post([this, alive = lifetime_.watch(), call] {
      if (!alive.ended()) drop(call);
    });
  }
  call->writing = true;
  call->stream->write(call->pieces.front().response,
                      [this, &strand = strand_, alive = lifetime_.watch(), call] {
                        strand.post([this, alive, call] {
                          if (alive.ended() || !call->writing) return;
                          call->writing = false;
                          const auto taken = std::move(call->pieces.front().taken);
                          call->pieces.pop_front();
                          taken();
                          write(call);
                        });
                      });
}

// Nothing more comes from where it was read.
void LogCalls::let_go(const CallPtr& call) {
  ++call->attempt;
  if (call->reader) source_.stop_reading(*call->reader);
  call->reader.reset();
  if (call->fetch) call->fetch->cancel();
  call->fetch.reset();
  call->timer->cancel();
}

void LogCalls::drop(const CallPtr& call) {
  if (calls_.erase(call) == 0) return;
  let_go(call);
  call->writing = false;
  for (const Call::Piece& piece : std::exchange(call->pieces, {})) piece.taken();
}

void LogCalls::leader_changed() {
  const auto leader = replica_.leader_address();
  for (const CallPtr& call : std::set(calls_)) {
    if (call->end || (call->fetch && leader && leader->str() == call->leader)) continue;
    // One that reads here is told by its source.
    if (call->reader || (!leader && !replica_.is_leader())) continue;
    let_go(call);
    step(call);
  }
}

void LogCalls::stop() {
  stopped_ = true;
  for (const CallPtr& call : std::set(calls_)) {
    drop(call);
    call->stream->finish(unavailable("this manager is stopping"));
  }
}

}  // namespace shoal::manager
