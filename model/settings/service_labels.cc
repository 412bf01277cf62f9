#include "model/settings/service_labels.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kLabelPrefix = "shoal.";
constexpr char kUpdateLabel[] = "shoal.update";
constexpr char kRolling[] = "rolling";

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

bool read_stable(const std::string& value, const ServiceSpec& spec, ServiceLabels& out) {
  out.stable = value == "true" && !is_job_spec(spec);
  return value == "true" || value == "false";
}

std::optional<LabelProblem> check_stable(const std::string& value, const ServiceSpec& spec) {
  if (value == "false") return std::nullopt;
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

bool read_release(const std::string& value, const ServiceSpec&, ServiceLabels& out) {
  out.released = parse_task_prefixes(value).value_or(std::vector<std::string>());
  return !out.released.empty();
}

struct LabelRow {
  const char* key;
  const char* valid_values;
  // Returns false for an invalid value, which must have no effect.
  bool (*read)(const std::string& value, const ServiceSpec& spec, ServiceLabels& out);
  // Compares a valid value with the rest of the spec.
  std::optional<LabelProblem> (*check)(const std::string& value, const ServiceSpec& spec) = nullptr;
};

constexpr LabelRow kLabelRows[] = {
    {kStableLabel, "true or false", read_stable, check_stable},
    {kReleaseLabel, "task IDs of at least 12 characters, separated by commas", read_release},
};

const LabelRow* find_label_row(const std::string& key) {
  for (const LabelRow& row : kLabelRows) {
    if (key == row.key) return &row;
  }
  return nullptr;
}

// These keys are reserved for network policy. A service must not look protected when it is open.
LabelProblem unknown_label(const std::string& key, const std::string& valid) {
  const bool reserved = key.starts_with("shoal.allow") || key.starts_with("shoal.policy");
  return {"unknown label " + printable(key), "remove or correct it; valid labels: " + valid,
          reserved};
}

LabelProblem unknown_label(const std::string& key) {
  if (key == kUpdateLabel) {
    return {"label " + key + " has no effect on a service", "set it on the secret or config",
            false};
  }
  std::string valid;
  for (const LabelRow& row : kLabelRows) valid.append(valid.empty() ? "" : ", ").append(row.key);
  return unknown_label(key, valid);
}

std::optional<LabelProblem> label_problem(const std::string& key, const std::string& value,
                                          const ServiceSpec& spec) {
  const LabelRow* const row = find_label_row(key);
  if (row == nullptr) return unknown_label(key);
  if (ServiceLabels unused; !row->read(value, spec, unused)) {
    return LabelProblem{"invalid value \"" + printable(value) + "\" for label " + key,
                        std::string("use ") + row->valid_values};
  }
  return row->check == nullptr ? std::nullopt : row->check(value, spec);
}

}  // namespace

bool ServiceLabels::releases(const TaskId& task) const {
  return std::ranges::any_of(
      released, [&](const std::string& prefix) { return task.view().starts_with(prefix); });
}

ServiceLabels parse_service_labels(const ServiceSpec& spec) {
  ServiceLabels out;
  for (const LabelRow& row : kLabelRows) {
    const auto label = spec.labels.find(row.key);
    if (label != spec.labels.end()) row.read(label->second, spec, out);
  }
  return out;
}

std::vector<ServicePort> with_port_labels(std::vector<ServicePort> ports,
                                          const ServiceLabels& labels) {
  for (ServicePort& port : ports) {
    if (labels.prefers_local && port.mode == PublishMode::kIngress) port.prefer_local = true;
    const auto bound = labels.bind_addresses.find(port.published);
    if (bound != labels.bind_addresses.end()) port.address = bound->second;
  }
  return ports;
}

std::vector<LabelProblem> find_label_problems(const ServiceSpec& spec,
                                              const Labels& container_labels) {
  std::vector<LabelProblem> out;
  for (const auto& [key, value] : spec.labels) {
    if (!key.starts_with(kLabelPrefix)) continue;
    if (auto problem = label_problem(key, value, spec)) out.push_back(*std::move(problem));
  }
  for (const auto& [key, value] : container_labels) {
    const auto own = spec.labels.find(key);
    const bool repeated = own != spec.labels.end() && own->second == value;
    if (!key.starts_with(kLabelPrefix) || repeated) continue;
    if (find_label_row(key) != nullptr) {
      out.push_back({"label " + key + " has no effect on a container",
                     "set it on the service, with --label or under deploy.labels in a stack file"});
    } else {
      out.push_back(unknown_label(key));
    }
  }
  return out;
}

bool has_rolling_updates(const Labels& file_labels) {
  const auto found = file_labels.find(kUpdateLabel);
  return found != file_labels.end() && found->second == kRolling;
}

std::vector<LabelProblem> find_file_label_problems(const Labels& file_labels) {
  std::vector<LabelProblem> out;
  for (const auto& [key, value] : file_labels) {
    if (!key.starts_with(kLabelPrefix)) continue;
    if (key != kUpdateLabel) {
      out.push_back(unknown_label(key, kUpdateLabel));
    } else if (value != kRolling) {
      out.push_back({"invalid value \"" + printable(value) + "\" for label " + key,
                     "use rolling, or remove the label"});
    }
  }
  return out;
}

}  // namespace shoal::manager
