#include "tests/sim/cluster/judge/operators_do_no_harm.h"

#include <algorithm>
#include <string>

namespace shoal::cluster_sim::judge {
namespace {

std::string change_behind(const Outage& outage) {
  if (outage.cause == Outage::Cause::kDrain) return "drain";
  if (outage.cause == Outage::Cause::kScaleDown) return "scale-down";
  return outage.cause == Outage::Cause::kStartFirstUpdate ? "update" : "";
}

}  // namespace

// The managers gave up a sound task, and had had the time to doubt one that they kept.
bool OperatorsDoNoHarm::kept_doubtful_task(const Outage& outage) const {
  if (outage.cause != Outage::Cause::kScaleDown || !outage.last_was_sound) return false;
  return std::ranges::any_of(outage.service->open, [&](const auto& each) {
    const HostTruth& host = truth_.host(truth_.host_of(*each.second));
    const bool evident = host.node->down.holds()
                             ? host.node->down.began < outage.service->shrunk
                             : !host.containerd_works && host.changed + kOutageLimit < outage.began;
    return each.second->wanted() && evident;
  });
}

std::optional<Exception> OperatorsDoNoHarm::exception_for(const Outage& outage) const {
  const std::optional<Exception> exception = outages_.exception_for(outage);
  if (exception == Exception::kUnobservedExit && kept_doubtful_task(outage)) return std::nullopt;
  const bool stopped_for_nothing = outage.cause == Outage::Cause::kStartFirstUpdate &&
                                   outage.last_was_sound && truth_.lacks_image(*outage.service) &&
                                   outage.service->revised <= outage.last->task->told_to_stop;
  return exception == Exception::kBrokenImage && stopped_for_nothing ? std::nullopt : exception;
}

void OperatorsDoNoHarm::check(const std::vector<Outage>& found) {
  for (const Outage& outage : found) {
    const std::string change = change_behind(outage);
    if (change.empty()) continue;
    const manager::Service& service = outage.service->stored;
    const bool updates = outage.cause == Outage::Cause::kStartFirstUpdate;
    const Duration limit = kOutageLimit + outages_.configured_delay(outage) +
                           (updates ? service.spec.update.delay : 0s);
    if (!clocks_.overdue(service.id, outages_.last_event(outage), limit, exception_for(outage)))
      continue;
    verdicts_.violation(
        change + "/" +
            (kept_doubtful_task(outage) ? "doubtful-task-kept" : outages_.circumstance(outage)),
        outages_.describe(outage));
  }
  clocks_.end_round();
}

}  // namespace shoal::cluster_sim::judge
