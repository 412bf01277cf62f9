#include "diagnose/verdict/doctor/measurements.h"

#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {

std::vector<diagnose::PathMeasurement> measure_paths(const Examination& all, const Links& links) {
  constexpr size_t kMaxPaths = 5000;
  const std::vector<SurveyNode>& nodes = all.survey.nodes;
  std::vector<diagnose::PathMeasurement> out;
  for (const auto& [pair, link] : links.measured()) {
    diagnose::PathMeasurement& path = out.emplace_back();
    path.set_from(nodes[pair.first].name);
    path.set_to(nodes[pair.second].name);
    path.set_transport("underlay");
    path.set_sent(link.sent);
    path.set_lost(link.lost);
    path.set_one_way(link.one_way);
    path.set_round_trip_us(link.round_trip_us);
  }
  for (size_t node = 0; node < nodes.size(); ++node) {
    const std::optional<agent::CheckPathsResponse>& answer = all.paths[node];
    if (!answer) continue;
    for (const agent::PathCheck& check : answer->checks()) {
      const agent::Path& seen = check.path();
      if (seen.state() == agent::Path::UNKNOWN) continue;
      const bool broken = seen.state() == agent::Path::BROKEN;
      diagnose::PathMeasurement& path = out.emplace_back();
      path.set_from(nodes[node].name);
      path.set_to(seen.peer_hostname());
      path.set_transport(seen.transport());
      path.set_sent(broken ? check.small().sent() : seen.measured_probes());
      path.set_lost(broken ? path.sent() - check.small().answered() : seen.lost_probes());
      path.set_round_trip_us(broken ? 0 : seen.round_trip_us());
      path.set_behind_nat(seen.behind_nat());
      path.set_relay(seen.relay());
    }
  }
  std::ranges::stable_sort(out, std::greater(), [](const diagnose::PathMeasurement& path) {
    return std::pair(Link{path.sent(), path.lost()}.loss(), path.round_trip_us() / 1000);
  });
  out.resize(std::min(out.size(), kMaxPaths));
  return out;
}

std::string describe_links(const Links& links) {
  if (links.measured().empty()) return "";
  size_t lossy = 0;
  uint32_t slowest_us = 0;
  for (const auto& [pair, link] : links.measured()) {
    if (link.lost != 0) ++lossy;
    slowest_us = std::max(slowest_us, link.round_trip_us);
  }
  return (lossy == 0 ? "no loss on " : "loss on " + std::to_string(lossy) + " of ") +
         counted(links.measured().size(), "path") +
         (slowest_us == 0 ? "" : ", round trips up to " + round_trip_text(slowest_us));
}

}  // namespace shoal::diagnose::doctor
