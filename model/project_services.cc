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

bool replaces_stopped_tasks(const ServiceSpec& spec) {
  return spec.task.restart.condition != RestartCondition::kNone ||
         spec.labels.contains(kResumeLabel);
}

bool is_non_server(const Labels& service_labels) {
  const auto label = service_labels.find(kServerLabel);
  return label != service_labels.end() && label->second == "false";
}

bool may_be_unhealthy(const Service& service, const Task& task) {
  if (!is_non_server(service.spec.labels)) return false;
  const UpdateStatus& update = service.update;
  const bool updates =
      update.state == UpdateState::kUpdating || update.state == UpdateState::kRollingBack;
  const bool is_new =
      task.created_at >= update.started_at || task.status.state < TaskState::kRunning;
  return service.is_job() || !updates || task.revision != service.revision || !is_new;
}

}  // namespace shoal::manager
