#include "diagnose/verdict/host/path_verdict.h"

#include <algorithm>

#include "base/types/strings.h"
#include "worker/overlay/paths/path_warnings.h"

namespace shoal::diagnose {
namespace {

using worker::PathStatus;
using worker::ProbeKind;

std::vector<std::string> probe_evidence(const std::string& self, const worker::PathCheck& check) {
  const PathStatus& path = check.status;
  std::vector<std::string> out{self + " probed " + path.hostname + " (" + path.address.str() +
                               ") through network " + path.network + ": " + path.detail + "."};
  const auto add = [&](ProbeKind kind, const std::string& what) {
    const worker::ProbeCount& count = check.counts.of(kind);
    if (count.sent == 0) return;
    out.push_back(std::to_string(count.answered) + " of " + std::to_string(count.sent) + " " +
                  what + " were answered.");
  };
  add(ProbeKind::kSmall, "small probes");
  add(ProbeKind::kFull, "probes of " + std::to_string(path.mtu) + " bytes");
  add(ProbeKind::kTcp, "TCP probes");
  if (path.behind_nat) out.emplace_back("One of the two nodes is behind NAT.");
  if (!path.relay.empty()) out.push_back(path.relay + " relays the path.");
  return out;
}

// A health warning is made of clauses, and a finding of sentences. No clause begins with a name.
std::string sentence_of(std::string clause) {
  clause[0] = to_uppercase(clause[0]);
  return clause + ".";
}

diagnose::Finding fault_finding(const std::string& self, const worker::PathCheck& check) {
  const PathStatus& path = check.status;
  HealthWarning warning = worker::path_warning(self, path);
  if (path.state == worker::PathState::kLossy) {
    const uint32_t percent = path.lost_probes * 100 / std::max(path.measured_probes, 1U);
    return diagnose::warning_finding(
        warning.code,
        {sentence_of(warning.cause),
         sentence_of(warning.remedy),
         {std::to_string(path.lost_probes) + " of " + std::to_string(path.measured_probes) +
          " probes (" + std::to_string(percent) + "%) from " + self + " to " + path.hostname +
          " through network " + path.network + " got no answer. Each crosses the path twice."},
         path_ends(self, path)});
  }
  return diagnose::error_finding(warning.code,
                                 {sentence_of(warning.cause), sentence_of(warning.remedy),
                                  probe_evidence(self, check), path_ends(self, check.status)});
}

diagnose::Finding lowered_mtu_finding(const std::string& self, const PathStatus& path) {
  const std::vector<std::string> ends = path_ends(self, path);
  const std::string size = std::to_string(path.lowered_underlay_mtu);
  return diagnose::warning_finding(
      Code::kMtuBlackHole,
      {"Large packets between " + ends[0] + " and " + ends[1] +
           " are dropped without an ICMP error, so Shoal has lowered the MTU of their overlays.",
       "Give the hosts' interfaces the MTU that the network between them carries (`ip link set dev "
       "INTERFACE mtu " +
           size + "`), or raise that network's MTU.",
       {"The interface of " + self + " has the MTU " + std::to_string(path.interface_mtu) +
            ", but the largest echo request that " + path.hostname + " answered had " + size +
            " bytes.",
        "Network " + path.network + " now has the MTU " + std::to_string(path.mtu) + " on " + self +
            "."},
       ends});
}

}  // namespace

std::optional<diagnose::Finding> judge_path(const std::string& self,
                                            const worker::PathCheck& check) {
  if (is_faulty(check.status.state)) return fault_finding(self, check);
  if (check.status.lowered_by_black_hole) return lowered_mtu_finding(self, check.status);
  return std::nullopt;
}

}  // namespace shoal::diagnose
