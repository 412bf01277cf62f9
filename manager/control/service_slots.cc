#include "manager/control/service_slots.h"

#include <algorithm>
#include <map>
#include <string>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/network_labels.h"
#include "manager/orchestrator/recovery_wait.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_homes.h"
#include "model/network_protections.h"
#include "model/policy/networks.h"
#include "model/settings/service_labels.h"

namespace shoal::manager::control {
namespace {

// A mistyped ID would release nothing, and the slot would go on waiting.
Status check_releases(const Store& store, const ServiceLabels& labels, const Service& before,
                      const SummarizeContainer& summarize) {
  const std::vector<std::string> known = parse_slot_labels(before.spec).released;
  if (labels.released.empty() || labels.released == known) return ok_status();
  const SlotHomes homes(store, before, summarize);
  for (const std::string& prefix : labels.released) {
    if (prefix == recovery_token(store)) continue;
    const auto is_named = [&](const Home& home) { return home.task.view().starts_with(prefix); };
    const auto has_it = [&](const auto& slot) {
      return std::ranges::any_of(slot.second, is_named);
    };
    if (std::ranges::count(known, prefix) != 0 || std::ranges::any_of(homes.all(), has_it)) {
      continue;
    }
    return invalid_argument("cannot release task " + prefix + ", because it ties no slot of " +
                            "service \"" + before.spec.name +
                            "\" to a node: copy the command from `shoal service ps --no-trunc " +
                            before.spec.name + "`");
  }
  return ok_status();
}

// A redeployment may repeat an option that the service already has.
Status check_endpoint_options(const ServiceSpec& spec, const Service* before) {
  for (const NetworkUse& use : spec.task.networks) {
    for (const MissedProtection& missed : find_missed_endpoint_protections(use.driver_options)) {
      const auto has_it = [&](const NetworkUse& old) {
        return old.network == use.network && old.driver_options.contains(missed.key);
      };
      if (before != nullptr && std::ranges::any_of(before->spec.task.networks, has_it)) continue;
      return invalid_argument(missed.cause + ": " + missed.remedy);
    }
  }
  return ok_status();
}

}  // namespace

Status check_network_labels(const Store& store, const ServiceSpec& spec, const Service* before,
                            const SummarizeContainer& summarize) {
  const ServiceLabels labels = parse_service_labels(spec);
  if (labels.policy.empty() && labels.floating.empty()) return ok_status();
  const ServiceLabels old =
      before == nullptr ? ServiceLabels() : parse_service_labels(before->spec);
  std::vector<LabelProblem> known;
  if (before != nullptr && old.policy == labels.policy) {
    known = find_policy_problems(store, before->spec, old.policy, summarize(before->spec.task));
  }
  for (const LabelProblem& problem :
       find_policy_problems(store, spec, labels.policy, summarize(spec.task))) {
    if (std::ranges::count(known, problem) == 0) return policy::refuse(problem);
  }
  for (const Ip& address : labels.floating) {
    if (std::ranges::count(old.floating, address) != 0) continue;
    SHOAL_TRY(policy::refuse(floating_problem(store, address)));
  }
  return ok_status();
}

Status check_service_labels(const Store& store, const ServiceSpec& spec, const Service* before,
                            const SummarizeContainer& summarize) {
  std::vector<LabelProblem> known;
  if (before != nullptr) {
    known = find_label_problems(before->spec, summarize(before->spec.task).labels);
  }
  for (const LabelProblem& problem : find_label_problems(spec, summarize(spec.task).labels)) {
    if (!problem.refused || std::ranges::count(known, problem) != 0) continue;
    return invalid_argument(problem.cause + ": " + problem.remedy);
  }
  SHOAL_TRY(check_endpoint_options(spec, before));
  SHOAL_TRY(check_network_labels(store, spec, before, summarize));
  if (before == nullptr) return ok_status();
  return check_releases(store, parse_slot_labels(spec), *before, summarize);
}

Status check_no_writer(const Store& store, const Node& node, const SummarizeContainer& summarize) {
  for (const Service* service : store.services()) {
    if (!SlotHomes::without_slots(store, *service, summarize).has_one_writer()) continue;
    const SlotHomes homes(store, *service, summarize);
    for (const auto& [slot, own] : homes.all()) {
      const auto is_awaited = [&node](const Home& home) {
        return home.node == node.id && home.in_doubt && !home.released;
      };
      if (std::ranges::none_of(own, is_awaited)) continue;
      return conflict(format(
          "node {} may still run task {}.{}, which writes to shared storage: once you are sure "
          "that the task has ended, as when the host is powered off, use --force",
          store.node_name(node.id), service->spec.name, slot));
    }
  }
  return ok_status();
}

void note_left_data(const Store& store, const SummarizeContainer& summarize,
                    std::vector<TaskView>& views) {
  std::map<ServiceId, SlotHomes> by_service;
  for (TaskView& view : views) {
    Task& task = view.task;
    const bool current = task.desired == TaskState::kRunning && !task.is_over() &&
                         task.status.state != TaskState::kPending;
    const Service* service = current ? store.service(task.service_id) : nullptr;
    if (service == nullptr) continue;
    const SlotHomes& homes =
        by_service.try_emplace(service->id, store, *service, summarize).first->second;
    std::vector<Home> left = homes.left_behind(task.slot);
    // During a start-first update, the old task is still with its data.
    std::erase_if(left, [&](const Home& home) { return home.node == task.node_id; });
    if (left.empty()) continue;
    std::string& message = task.status.message;
    const auto describe = [&homes](const Home& home) { return homes.describe(home); };
    message += format("{}{}: {}", message.empty() ? "" : "; ", join(left, "; ", describe),
                      left_data_remedy(homes, left));
  }
}

}  // namespace shoal::manager::control
