#include "base/runtime/stall_meter.h"

#include <algorithm>
#include <mutex>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"

namespace shoal {
namespace {

thread_local bool is_metered_strand = false;
std::mutex stall_mutex;  // guards process_stalls
StallMeter process_stalls;

}  // namespace

std::optional<Duration> StallMeter::on_finished(Instant due, Instant now) {
  if (now - due < kStallThreshold) return std::nullopt;
  if (due >= stall_end_) ++totals_.stalls;
  totals_.time += now - std::max(due, stall_end_);
  stall_end_ = now;
  if (now < next_report_) return std::nullopt;
  next_report_ = now + kStallReportInterval;
  return now - due;
}

void meter_this_strand() { is_metered_strand = true; }

void note_finished_job(Instant due) {
  if (!is_metered_strand) return;
  const Instant now = SystemClock().now();
  if (now - due < kStallThreshold) return;
  const std::lock_guard lock(stall_mutex);
  const std::optional<Duration> delay = process_stalls.on_finished(due, now);
  if (!delay) return;
  constexpr std::chrono::milliseconds kUnit{1};
  log::warn("strand", "the main strand stalled duration_ms={} stalls={} total_ms={}",
            *delay / kUnit, process_stalls.totals().stalls, process_stalls.totals().time / kUnit);
}

StallTotals strand_stalls() {
  const std::lock_guard lock(stall_mutex);
  return process_stalls.totals();
}

}  // namespace shoal
