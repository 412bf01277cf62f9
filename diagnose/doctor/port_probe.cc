#include "diagnose/doctor/port_probe.h"

#include "diagnose/doctor/probing.h"

namespace shoal::diagnose {

doctor::LinkReport probe_link(api::Caller& caller, const ProbedNode& one, const ProbedNode& other,
                              bool ask_other) {
  doctor::Survey survey;
  survey.nodes = {{.id = one.id, .name = one.hostname}, {.id = other.id, .name = other.hostname}};
  doctor::Prober prober(caller, survey);
  prober.listen(ask_other ? std::vector<size_t>{0, 1} : std::vector<size_t>{0},
                std::chrono::seconds(2));
  doctor::plan_flows(survey);
  prober.probe();
  prober.find_rules();
  prober.probe_slow_links();
  return doctor::judge_link(survey);
}

}  // namespace shoal::diagnose
