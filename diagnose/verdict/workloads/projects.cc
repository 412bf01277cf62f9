#include "diagnose/verdict/workloads/projects.h"

#include "diagnose/verdict/why/report.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::diagnose::workloads {

void advise_project(const services::Service& service, Finding& finding) {
  const services::ServiceSpec& spec = service.spec();
  const auto label = [&spec](const char* name) {
    const auto found = spec.labels().find(name);
    return found == spec.labels().end() ? std::string() : found->second;
  };
  const std::string project = label(kComposeProjectLabel);
  if (!manager::is_of_project(manager::Labels(spec.labels().begin(), spec.labels().end()))) return;
  std::string key = label(manager::kServiceKeyLabel);
  if (key.empty())
    key = spec.name().substr(spec.name().starts_with(project + "_") ? project.size() + 1 : 0);
  if (service.stopped() && finding.code() == Code::kNoHealthyTask) {
    finding.set_remedy("The service was stopped. Run `shoal compose start " + why::shell_word(key) +
                       "` in the directory of project " + project + ".");
  } else if (!finding.compose_change().empty()) {
    finding.set_remedy(why::capitalized(finding.compose_preface() + "edit service " + key +
                                        " in the Compose file of project " + project + ": " +
                                        finding.compose_change() + ". Then run `shoal deploy`."));
  }
}

}  // namespace shoal::diagnose::workloads
