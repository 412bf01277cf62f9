#include "diagnose/doctor/port_probe.h"

#include "diagnose/doctor/probing.h"
#include "diagnose/verdict/doctor/port_findings.h"

namespace shoal::api {

Result<PortVerdict> probe_port(Caller& caller, const ProbedNode& one, const ProbedNode& other,
                               agent::ProbeKind kind) {
  doctor::Survey survey;
  survey.nodes = {{.id = one.id, .name = one.hostname}, {.id = other.id, .name = other.hostname}};
  survey.flows = {{0, 1, kind}, {1, 0, kind}};
  const auto check_nodes = [&]() -> Status {
    for (const doctor::SurveyNode& node : survey.nodes) {
      const std::string& error = node.error.empty() ? node.listening.error() : node.error;
      if (!error.empty()) return unavailable("cannot probe with " + node.name + ": " + error);
    }
    return ok_status();
  };
  doctor::Prober prober(caller, survey);
  prober.listen({0, 1}, std::chrono::seconds(2));
  SHOAL_TRY(check_nodes());
  prober.probe();
  SHOAL_TRY(check_nodes());
  prober.find_rules();

  const doctor::PortVerdicts verdicts = doctor::judge_ports(survey);
  PortVerdict verdict{.port = survey.flows[0].port()};
  if (!verdicts.blocked.empty()) {
    verdict.finding = doctor::blocked_port_finding(survey, verdicts.blocked.front());
  } else if (!verdicts.black_holes.empty()) {
    verdict.finding = doctor::black_hole_finding(survey, verdicts.black_holes.front());
  } else {
    for (const doctor::Flow& flow : survey.flows) {
      if (flow.passed) continue;
      return unavailable("cannot probe from " + survey.nodes[flow.from].name + ": " +
                         flow.last.error());
    }
  }
  return verdict;
}

}  // namespace shoal::api
