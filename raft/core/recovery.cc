#include "raft/core/recovery.h"

#include <algorithm>

#include "base/types/mark.h"

namespace shoal::raft {
namespace {

// Term 0 stands for an entry that the leader has compacted.
bool has_other_entry(const Log& log, Index index, Term term) {
  const std::optional<Term> own = log.term(index);
  return term != 0 && own && *own != term;
}

}  // namespace

RaftId Recovery::stored_vote(RaftId vote) const {
  if (forked_) return kForked;
  return active_ ? kAbstain : vote;
}

void Recovery::on_new_term() { min_barrier_ = finished_barrier_ = 0; }

bool Recovery::on_heartbeat(const Message& heartbeat, const Log& log) {
  if (forked_) return false;
  const bool too_short = heartbeat.index > log.last_index();
  const bool replaced = has_other_entry(log, heartbeat.index, heartbeat.log_term);
  if (too_short) SHOAL_MARK("rollback: an acknowledged entry is missing");
  if (replaced) SHOAL_MARK("rollback: an overwritten entry is back");
  const bool resumed = active_ && min_barrier_ == 0;
  // A second rollback can erase the record of the first one.
  const bool reminded = !active_ && heartbeat.recovering && heartbeat.barrier > finished_barrier_;
  if (too_short || replaced || resumed || reminded) {
    active_ = true;
    min_barrier_ = std::max(min_barrier_, heartbeat.barrier + 1);
  } else if (active_ && !heartbeat.recovering && heartbeat.barrier >= min_barrier_) {
    SHOAL_MARK("rollback: the member has recovered");
    active_ = false;
    finished_barrier_ = heartbeat.barrier;
  }
  return active_ && heartbeat.barrier < min_barrier_;
}

bool Recovery::admit(const Message& message, const Log& log) {
  if (forked_) return false;
  const auto contradicts = [&log](Index index, Term term) {
    return index <= log.committed() && has_other_entry(log, index, term);
  };
  const bool contradiction =
      message.snapshot ? contradicts(message.snapshot->meta.index, message.snapshot->meta.term)
                       : contradicts(message.index, message.log_term) ||
                             std::ranges::any_of(message.entries, [&](const Entry& entry) {
                               return contradicts(entry.index, entry.term);
                             });
  diverged_ = diverged_ || contradiction;
  return !contradiction;
}

}  // namespace shoal::raft
