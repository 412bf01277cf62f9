#include "model/project_services.h"

#include "base/types/number.h"
#include "model/container/project.h"

namespace shoal::manager {

bool is_of_project(const Labels& service_labels) {
  return service_labels.contains(kComposeProjectLabel) && service_labels.contains(kStackLabel);
}

std::string project_service_name(const std::string& project, const std::string& key) {
  return short_form_of(project + "_" + key);
}

std::string project_name_prefix(const std::string& project) {
  constexpr size_t kKeptByAbbreviation = 46;
  return (project + "_").substr(0, kKeptByAbbreviation);
}

Duration update_grace(const Service& service) {
  if (service.update.state != UpdateState::kUpdating || !service.previous) return {};
  if (service.spec.labels.empty()) return {};
  const auto label = service.spec.labels.find(kUpdateGraceLabel);
  if (label == service.spec.labels.end()) return {};
  const std::string& text = label->second;
  const auto earlier = service.previous->labels.find(label->first);
  if (earlier != service.previous->labels.end() && earlier->second == text) return {};
  return std::chrono::seconds(leading_number<uint16_t>(text).value_or(0));
}

}  // namespace shoal::manager
