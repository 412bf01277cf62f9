#include "containers/table/container_policy.h"

#include "containers/table/container.h"
#include "containers/table/container_table.h"
#include "model/network_protections.h"
#include "model/policy/networks.h"
#include "model/policy/rules.h"
#include "model/settings/service_labels.h"
#include "model/wire/common_wire.h"

namespace shoal::worker {
namespace {

manager::Labels standalone_labels(const containers::ContainerSpec& spec) {
  if (is_task_spec(spec)) return {};
  return {spec.labels().begin(), spec.labels().end()};
}

// Returns whether `matches` accepts the record of a container of the same Compose service.
template <typename Predicate>
bool any_predecessor(const containers::ContainerSpec& spec, const ContainerTable& table,
                     Predicate matches) {
  const auto workload = [](const containers::ContainerSpec& of) {
    manager::Labels labels = standalone_labels(of);
    return std::pair(labels["com.docker.compose.project"], labels["com.docker.compose.service"]);
  };
  const auto own = workload(spec);
  if (own.second.empty()) return false;
  const std::lock_guard lock(table.mutex());
  return std::ranges::any_of(table.all(), [&](const auto& each) {
    return workload(each.second->spec()) == own && matches(each.second->record);
  });
}

// Only the containers of 0.3.0 and later had their labels checked.
bool is_stored_problem(const manager::LabelProblem& problem, const containers::ContainerSpec& spec,
                       const ContainerTable& table) {
  return any_predecessor(spec, table, [&](const containers::Container& record) {
    const manager::Labels labels = standalone_labels(record.spec());
    return record.has_log_drivers() &&
           std::ranges::count(manager::find_container_label_problems(labels), problem) != 0;
  });
}

std::vector<manager::MissedProtection> missed_protections(const common::EndpointSpec& endpoint) {
  const auto& options = endpoint.driver_options();
  return manager::find_missed_endpoint_protections({options.begin(), options.end()});
}

}  // namespace

void store_policy(const containers::ContainerSpec& spec, containers::Container& record) {
  const manager::PolicyText policy = manager::parse_container_policy(standalone_labels(spec));
  if (!policy.empty()) *record.mutable_policy() = manager::wire::to_wire(policy);
}

Result<std::vector<std::string>> check_container_labels(const containers::ContainerSpec& spec,
                                                        const NetworkCalls& networks,
                                                        const ContainerTable& table) {
  const manager::Labels labels = standalone_labels(spec);
  std::vector<std::string> warnings;
  for (const manager::LabelProblem& problem : manager::find_container_label_problems(labels)) {
    if (problem.refused && !is_stored_problem(problem, spec, table)) {
      SHOAL_TRY(policy::refuse(problem));
    }
    warnings.push_back(problem.cause + ": " + problem.remedy);
  }
  for (const containers::Attachment& each : spec.networks()) {
    // The managers have checked a task's options.
    if (!is_task_spec(spec)) SHOAL_TRY(check_endpoint_options(each.spec(), spec, table));
  }
  const manager::PolicyText text = manager::parse_container_policy(labels);
  if (text.empty()) return warnings;
  SHOAL_TRY(policy::refuse(policy::network_mode_problem(text, spec.network_mode())));
  std::vector<std::string> names;
  bool publishes = spec.publish_all();
  for (const containers::Attachment& each : spec.networks()) {
    names.push_back(each.network());
    publishes = publishes || !each.spec().ports().empty();
  }
  if (publishes && text.in && !text.published) {
    warnings.emplace_back(
        "label shoal.allow.in does not cover published ports: list their clients in the label "
        "shoal.allow.published");
  }
  if (names.empty() && spec.network_mode().empty()) names.emplace_back("bridge");
  for (const std::string& name : names) {
    // The start reports a network that does not exist, and checks each network again.
    const Result<FoundNetwork> network = networks.find_network(name);
    if (network) SHOAL_TRY(check_network_enforces(manager::wire::to_wire(text), *network));
  }
  return warnings;
}

Status check_network_enforces(const common::PolicyText& policy, const FoundNetwork& network) {
  const manager::PolicyText text = SHOAL_TRY(manager::wire::from_wire(policy));
  return policy::refuse(policy::network_problem(
      text, {.name = network.name, .driver = network.driver, .options = network.options}));
}

Status check_endpoint_options(const common::EndpointSpec& endpoint,
                              const containers::ContainerSpec& owner, const ContainerTable& table) {
  for (const manager::MissedProtection& missed : missed_protections(endpoint)) {
    const auto has_it = [&](const containers::Container& record) {
      return std::ranges::any_of(record.spec().networks(), [&](const containers::Attachment& each) {
        return each.spec().driver_options().contains(missed.key);
      });
    };
    if (any_predecessor(owner, table, has_it)) continue;
    return invalid_argument(missed.cause + ": " + missed.remedy);
  }
  return ok_status();
}

std::string ignored_policy_label(const containers::Container& record) {
  if (is_task_spec(record.spec())) return {};
  const auto& labels = record.spec().labels();
  const common::PolicyText& own = record.policy();
  if (!own.has_in() && labels.contains(policy::kInLabel)) return policy::kInLabel;
  if (!own.has_out() && labels.contains(policy::kOutLabel)) return policy::kOutLabel;
  const bool published = !own.has_published() && labels.contains(policy::kPublishedLabel);
  return published ? policy::kPublishedLabel : "";
}

std::string stored_mistake(const containers::ContainerSpec& spec) {
  for (const manager::LabelProblem& problem :
       manager::find_container_label_problems(standalone_labels(spec))) {
    if (problem.refused)
      return "a label as written (" + problem.cause + ": " + problem.remedy + ")";
  }
  for (const containers::Attachment& each : spec.networks()) {
    const auto missed = missed_protections(each.spec());
    if (missed.empty() || is_task_spec(spec)) continue;
    return "an option as written (" + missed.front().cause + ": " + missed.front().remedy + ")";
  }
  return {};
}

}  // namespace shoal::worker
