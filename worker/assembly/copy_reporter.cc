#include "worker/assembly/copy_reporter.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "model/wire/copy_wire.h"
#include "proto/dispatch.pb.h"

namespace shoal::worker {

CopyReporter::CopyReporter(ListCopies list_copies, Send send, Strand& strand, Clock& clock)
    : list_(std::move(list_copies)),
      send_(std::move(send)),
      strand_(strand),
      clock_(clock),
      timer_(strand.make_timer()) {}

void CopyReporter::on_session(bool active) {
  active_ = active;
  ++session_;
  question_ = 0;
  answered_ = 0;
  sent_.reset();
  list();
}

void CopyReporter::on_question(uint64_t question) {
  question_ = question;
  list();
}

void CopyReporter::list() {
  if (!active_ || std::exchange(listing_, true)) return;
  listing_since_ = clock_.now();
  list_([this, &strand = strand_, alive = lifetime_.watch(), session = session_,
         question = question_](Result<Copies> found) {
    strand.post([this, alive, session, question, found = std::move(found)]() mutable {
      if (!alive.ended()) listed(session, question, std::move(found));
    });
  });
}

void CopyReporter::listed(uint64_t session, uint64_t question, Result<Copies> found) {
  listing_ = false;
  if (session != session_) return list();
  const Duration pause = (clock_.now() - listing_since_) * kPauseFactor;
  timer_->wake_at(clock_.now() + std::clamp(pause, kInterval, kMaxInterval),
                  lifetime_.guard([this] { list(); }));
  if (!found) {
    if (std::exchange(complained_, true)) return;
    log::warn("volumes", "cannot list the volumes for the managers error={}",
              found.error().message);
    return;
  }
  const size_t count = found->size();
  Copies current = manager::reportable_copies(*std::move(found));
  const bool omits = current.size() < count;
  if (!std::exchange(complained_, omits) && omits) {
    log::warn("volumes", "too many volumes to report to the managers volumes={} reported={}", count,
              current.size());
  }
  const bool unchanged = sent_ == current;
  if (!unchanged || question != answered_) {
    dispatch::CopyReport report;
    report.set_question(question);
    report.set_unchanged(unchanged);
    if (!unchanged) *report.mutable_list() = manager::wire::to_wire(current);
    send_(std::move(report));
    sent_ = std::move(current);
    answered_ = question;
  }
  if (question != question_) list();
}

}  // namespace shoal::worker
