#include "manager/orchestrator/adoption.h"

#include <algorithm>
#include <map>
#include <set>

#include "manager/orchestrator/slots.h"

namespace shoal::manager {
namespace {

std::set<uint64_t> revisions_with_other_placement(const Service& service) {
  std::set<uint64_t> out;
  for (const auto& [revision, former] : service.former) {
    TaskSpec moved = former;
    moved.placement = service.spec.task.placement;
    if (moved == service.spec.task) out.insert(revision);
  }
  return out;
}

}  // namespace

ServicePlan plan_adoption(const Service& service, std::span<const Task* const> tasks,
                          const Surroundings& around) {
  ServicePlan plan;
  // Every change of a job runs it again.
  if (service.is_job()) return plan;
  const std::set<uint64_t> revisions = revisions_with_other_placement(service);
  if (revisions.empty()) return plan;

  std::map<NodeId, uint32_t> kept;
  std::map<SlotKey, const Task*> last;
  std::vector<const Task*> outdated;
  bool replaced = false;
  for (const Task* task : tasks) {
    replaced = replaced || task->created_at > service.update.started_at;
    if (task->desired == TaskState::kRemove) continue;
    const bool ready = task->desired == TaskState::kReady && !task->is_over();
    if (!ready) last[key_of(service, *task)] = task;
    if (!is_wanted(*task) || task->is_over()) continue;
    if (task->revision == service.revision) {
      ++kept[task->node_id];
    } else {
      outdated.push_back(task);
    }
  }
  const auto qualifies = [&](const Task& task) {
    return revisions.contains(task.revision) && !is_pending(task) && around.suits(task.node_id);
  };
  std::ranges::stable_partition(outdated,
                                [](const Task* task) { return is_serving(task->status); });
  const uint32_t limit = service.spec.task.placement.most_per_node;
  for (const Task* task : outdated) {
    if (!qualifies(*task)) continue;
    const bool surplus = limit != 0 && ++kept[task->node_id] > limit;
    const bool has_nowhere_to_go = surplus && is_serving(task->status) &&
                                   around.room(*task, nullptr).kind == Room::Kind::kNone;
    if (!surplus || has_nowhere_to_go) plan.adopt.push_back(task->id);
  }
  const bool all = plan.adopt.size() == outdated.size();
  // The restart policy still decides about a slot whose task has exited.
  for (const auto& [key, task] : last) {
    if (task->is_over() && is_wanted(*task) && qualifies(*task)) plan.adopt.push_back(task->id);
  }
  // As in Swarm, a change that replaces no task has no update status.
  if (!plan.adopt.empty() && all && !replaced && service.update.state == UpdateState::kUpdating) {
    plan.update.emplace();
  }
  return plan;
}

}  // namespace shoal::manager
