#include "raft/core/disk_watch.h"

#include <algorithm>

namespace shoal::raft {

void DiskWatch::on_save_started(Index last_index, Instant now) {
  saves_.push_back({last_index, now, std::nullopt});
}

Duration DiskWatch::on_save_finished(Instant now) {
  const Duration took = log_wait(now);
  saves_.pop_front();
  return took;
}

void DiskWatch::on_commit(Index commit, Instant now) {
  for (Save& save : saves_) {
    if (save.last_index > commit) return;
    if (!save.committed) save.committed = now;
  }
}

Duration DiskWatch::log_wait(Instant now) const {
  return saves_.empty() ? Duration{0} : now - saves_.front().started;
}

bool DiskWatch::log_is_outrun(Instant now) const {
  if (saves_.empty()) return false;
  const Save& oldest = saves_.front();
  if (!oldest.committed || log_wait(now) < stall_timeout_) return false;
  const Duration others_took = *oldest.committed - oldest.started;
  return log_wait(now) >= std::min(others_took * kDiskMargin, others_took + kMaxDiskMargin);
}

void DiskWatch::on_tables_wait(Duration wait, Instant now) {
  tables_wait_ = wait;
  if (wait * kDiskMargin >= stall_timeout_) tables_slow_until_ = now + kSlowTablesMemory;
}

}  // namespace shoal::raft
