#include "model/settings/service_labels.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kLabelPrefix = "shoal.";

std::optional<std::vector<std::string>> parse_task_prefixes(std::string_view text) {
  std::vector<std::string> out;
  while (true) {
    const std::string_view item = text.substr(0, text.find(','));
    const bool plain =
        item.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz") == std::string_view::npos;
    if (!plain || item.size() < kShortTaskId || item.size() > kIdLength) return std::nullopt;
    out.emplace_back(item);
    if (item.size() == text.size()) return out;
    text.remove_prefix(item.size() + 1);
  }
}

bool is_job_spec(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicatedJob || spec.mode == ServiceMode::kGlobalJob;
}

std::optional<LabelProblem> stable_problem(const ServiceSpec& spec, const std::string& value) {
  if (value == "false") return std::nullopt;
  if (value != "true") {
    return LabelProblem{"invalid value \"" + printable(value) + "\" for label shoal.stable",
                        "use true or false"};
  }
  if (is_job_spec(spec)) {
    return LabelProblem{"label shoal.stable does not apply to a job", "remove the label"};
  }
  if (spec.update.order == UpdateOrder::kStopFirst &&
      spec.rollback.order == UpdateOrder::kStopFirst) {
    return std::nullopt;
  }
  return LabelProblem{
      "the order start-first does not apply with label shoal.stable, because two tasks would have "
      "the same data and addresses",
      "use stop-first for updates and rollbacks, or remove the label"};
}

// These keys are reserved for network policy. A service must not look protected when it is open.
LabelProblem unknown_label(const std::string& key) {
  const bool reserved = key.starts_with("shoal.allow") || key.starts_with("shoal.policy");
  return {"unknown label " + printable(key),
          "remove or correct it; valid labels: shoal.stable, shoal.release", reserved};
}

}  // namespace

bool ServiceLabels::releases(const TaskId& task) const {
  return std::ranges::any_of(
      released, [&](const std::string& prefix) { return task.view().starts_with(prefix); });
}

ServiceLabels parse_service_labels(const ServiceSpec& spec) {
  ServiceLabels out;
  if (const auto label = spec.labels.find(kStableLabel); label != spec.labels.end()) {
    out.stable = label->second == "true" && !is_job_spec(spec);
  }
  if (const auto label = spec.labels.find(kReleaseLabel); label != spec.labels.end()) {
    out.released = parse_task_prefixes(label->second).value_or(std::vector<std::string>());
  }
  return out;
}

std::vector<LabelProblem> find_label_problems(const ServiceSpec& spec,
                                              const Labels& container_labels) {
  std::vector<LabelProblem> out;
  for (const auto& [key, value] : spec.labels) {
    if (key == kStableLabel) {
      if (auto problem = stable_problem(spec, value)) out.push_back(*std::move(problem));
    } else if (key == kReleaseLabel) {
      if (parse_task_prefixes(value)) continue;
      out.push_back({"invalid value \"" + printable(value) + "\" for label shoal.release",
                     "use task IDs of at least 12 characters, separated by commas"});
    } else if (key.starts_with(kLabelPrefix)) {
      out.push_back(unknown_label(key));
    }
  }
  for (const auto& [key, value] : container_labels) {
    const auto own = spec.labels.find(key);
    const bool repeated = own != spec.labels.end() && own->second == value;
    if (!key.starts_with(kLabelPrefix) || repeated) continue;
    if (key == kStableLabel || key == kReleaseLabel) {
      out.push_back({"label " + key + " has no effect on a container",
                     "set it on the service, with --label or under deploy.labels in a stack file"});
    } else {
      out.push_back(unknown_label(key));
    }
  }
  return out;
}

}  // namespace shoal::manager
