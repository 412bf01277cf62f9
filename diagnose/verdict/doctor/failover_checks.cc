#include "diagnose/verdict/doctor/failover_checks.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "diagnose/verdict/doctor/wording.h"
#include "model/project_data.h"
#include "model/settings/service_labels.h"
#include "model/spec/task_spec.h"

namespace shoal::diagnose::doctor {
namespace {

// What the nodes have reported of a service's tasks.
struct ReportedStorage {
  std::set<std::string> shared_paths;
  std::string anonymous_target;
};

// Returns a clause such as "waits for the node with its volume data", or "".
std::string reason_not_to_fail_over(const services::ServiceSpec& stored,
                                    const ReportedStorage& reported) {
  if (stored.mode() != services::REPLICATED || stored.replicas() == 0 ||
      stored.labels().contains(manager::kStableLabel)) {
    return "";
  }
  manager::ServiceSpec spec;
  spec.replicas = stored.replicas();
  spec.labels.insert(stored.labels().begin(), stored.labels().end());
  spec.task.container = stored.task().container();
  manager::ContainerSummary container = summarize_container(spec.task);
  const bool sole = manager::is_guarded_sole_replica(spec);
  const size_t shared_binds = std::erase_if(container.data_paths, [&](const std::string& path) {
    return reported.shared_paths.contains(path);
  });
  const std::string waits = "waits for the node with its ";
  if (manager::stays_with_data(spec, container)) {
    if (manager::is_project_server(spec)) return "";
    return container.local_volumes.empty() ? waits + "path " + *container.data_paths.begin()
                                           : waits + "volume " + *container.local_volumes.begin();
  }
  if (!sole) return "";
  if (!reported.anonymous_target.empty()) {
    return waits + "anonymous volume at " + reported.anonymous_target +
           (stored.update().start_first() ? ", on which a start-first update runs two tasks" : "");
  }
  if (shared_binds == 0 && !container.writes_shared_volume) return "";
  return "writes to shared storage, and moves only when its task is known to have ended";
}

}  // namespace

Findings judge_failover(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks) {
  std::map<std::string, ReportedStorage> reported;
  for (const control::ListedTask& each : tasks.tasks()) {
    const auto& status = each.task().status();
    ReportedStorage& storage = reported[each.task().service_id()];
    storage.shared_paths.insert(status.shared_paths().begin(), status.shared_paths().end());
    for (const auto& volume : status.anonymous_volumes()) {
      storage.anonymous_target = std::max(storage.anonymous_target, volume.first);
    }
  }
  FindingText text;
  Words names;
  for (const control::ServiceState& state : services.services()) {
    const auto& spec = state.service().spec();
    const std::string reason = reason_not_to_fail_over(spec, reported[state.service().id()]);
    if (reason.empty()) continue;
    names.push_back(spec.name());
    text.evidence.push_back(format("Service \"{}\" {}", spec.name(), reason));
  }
  if (names.empty()) return {};
  text.summary = format("To protect data, {} will not fail over when a node is lost",
                        counted(names.size(), "service"));
  text.remedy = format(
      "That is right for a database. If a service may start empty on another node, or run twice, "
      "let it fail over with `shoal service update --label-add shoal.stable=false {}`",
      names.size() == 1 ? reference_to(names.front(), "SERVICE") : std::string("SERVICE"));
  Finding note = note_finding(Code::kNoFailover, as_sentences(std::move(text)));
  for (const std::string& name : names) note.add_services(name);
  return {note};
}

}  // namespace shoal::diagnose::doctor
