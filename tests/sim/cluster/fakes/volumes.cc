#include "tests/sim/cluster/fakes/volumes.h"

#include "base/types/error_reason.h"

namespace shoal::cluster_sim {

const HostVolumes::Copy* HostVolumes::find(const std::string& name) const {
  const auto found = copies.find(name);
  return found != copies.end() && found->second.has_files() ? &found->second : nullptr;
}

std::vector<manager::DataCopy> HostVolumes::list() const {
  std::vector<manager::DataCopy> out;
  for (const auto& [name, copy] : copies) {
    if (!copy.has_files() && !copy.mark) continue;
    std::string original = manager::original_of_copy(name);
    if (copy.mark) {
      out.push_back({name, manager::CopyState::kOutdated, copy.mark->at, copy.mark->moved_to});
      out.back().only_mark = !copy.has_files();
    } else if (!original.empty()) {
      out.push_back(
          {name, manager::CopyState::kSetAside, copy.set_aside_at, NodeId(), std::move(original)});
    } else if (!name.starts_with('/')) {
      out.push_back({name});
    }
  }
  return out;
}

void HostVolumes::set_aside(const std::string& name, WallTime now) {
  if (find(name) == nullptr) return;
  int number = 1;
  while (copies.contains(manager::set_aside_name(name, number))) ++number;
  Copy& kept = copies[manager::set_aside_name(name, number)];
  kept.set_aside_at = now;
  kept.files.swap(copies.at(name).files);
}

Status HostVolumes::admit(const std::vector<std::string>& names, manager::CopyOrders task,
                          Phase phase, const UserOf& user_of, WallTime now) {
  using Kind = manager::CopyOrder::Kind;
  using manager::CopyStep;
  for (manager::CopyOrder& order : task.orders) {
    if (phase == Phase::kStart && order.kind == Kind::kEmpty) order.kind = Kind::kRecorded;
  }
  std::map<std::string, CopyStep> steps;
  for (const std::string& name : names) {
    const Copy& copy = copies[name];
    const Result<CopyStep> step = manager::judge_copy(
        task, name, {copy.has_files(), copy.mark, copy.last_order, user_of(name)});
    if (!step) {
      const bool waits = step.error().reason == ErrorReason::kSecondWriter;
      return phase == Phase::kCreate && waits ? ok_status() : Status(step.error());
    }
    if (*step != CopyStep::kUse) steps[name] = *step;
  }
  for (const auto& [name, step] : steps) {
    const manager::CopyOrder order = task.of(name);
    if (step != CopyStep::kAdopt) set_aside(name, now);
    Copy& copy = copies.at(name);
    if (step == CopyStep::kBringBack) copy.files.swap(copies[order.source].files);
    copy.mark.reset();
    copy.last_order = order.id;
  }
  return ok_status();
}

}  // namespace shoal::cluster_sim
