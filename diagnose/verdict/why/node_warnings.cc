#include "diagnose/verdict/why/node_warnings.h"

#include <algorithm>

namespace shoal::diagnose::why {

void weigh_node_warnings(const std::vector<Finding>& warnings, Report& report) {
  constexpr size_t kMaxQuotedWarnings = 4;
  const std::string code = report.cause().code();
  const bool is_guess = code == Code::kConnectionFailed;
  // The other nodes ignore a removed one, which looks like any of these from there.
  const bool is_silence = is_guess || code == Code::kNodeDown || code == Code::kPathBroken ||
                          code == Code::kPortBlocked;
  const auto explains = [&](const Finding& warning) {
    return warning.code() == Code::kNodeRejected
               ? is_silence
               : is_guess && info_of(warning.code()).has(kDropsTraffic);
  };
  if (const auto found = std::ranges::find_if(warnings, explains); found != warnings.end()) {
    Finding cause = *found;
    cause.set_severity(Finding::ERROR);
    if (is_guess) cause.add_evidence(report.cause().summary());
    report.clear_cause();
    return add_hop(report, at_node(failed_hop("host", cause), cause.nodes(0)));
  }
  if (!is_guess || warnings.empty()) return;
  Finding& cause = *report.mutable_cause();
  for (size_t i = 0; i < std::min(warnings.size(), kMaxQuotedWarnings); ++i) {
    cause.add_evidence("This may be related [" + warnings[i].code() +
                       "]: " + warnings[i].summary());
  }
}

}  // namespace shoal::diagnose::why
