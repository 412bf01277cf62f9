// SlotHistory brings the slot records of one service up to date with its tasks and labels.
//
// A task that has certainly run enters the record once. A task that may be running counts only for
// the present plan, because it can still end without having run. Without a stored record, the tasks
// alone give the homes, which carries them over from a release that had no records.
//
// Pure. An object is valid until the store changes.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

// A task that its node has not reported yet may be running. A stable slot does not take that risk.
bool may_have_run(const Task& task, bool stable);

// Returns the names that the slot's local volumes have on the node, by their names in the spec.
std::map<std::string, std::string> volumes_on_node(const ContainerSummary& container,
                                                   const Service& service, uint32_t slot,
                                                   const Node& node);

// Returns the paths that the slot's last task had on a network file system.
std::vector<std::string> shared_paths_of(const SlotRecord& record, const Service& service);

// Adds `home` to SlotRecord::left, unless it is on the node of the record's newest home, or the
// service's replicas each use their node's own copy.
void note_left_home(const Store& store, const ServiceSpec& spec, RecordedHome home,
                    SlotRecord& record);

// Returns the first of the records, as many as one command can carry.
std::vector<SlotRecord> records_that_fit(std::span<const SlotRecord> records);

class SlotHistory {
 public:
  struct Update {
    SlotRecord record;
    std::vector<RecordedHome> presumed;  // The record's homes, and those of the uncertain tasks.
  };

  SlotHistory(const Store& store, const Service& service, const SummarizeContainer& summarize);

  // Returns the stored record, or an empty one.
  SlotRecord stored(uint32_t slot) const;
  // `newest_first` are the tasks of the slot.
  Update update(uint32_t slot, std::span<const Task* const> newest_first);
  // Returns a record with `node` as the only home, whatever the slot's tasks have done so far.
  SlotRecord declare(uint32_t slot, const NodeId& node, const TaskId& id, WallTime now);

 private:
  const ContainerSummary& container_of(uint64_t revision);
  // `record` is that of the task's slot.
  RecordedHome home_of(const Task& task, const SlotRecord& record);
  // Adds the binds and the anonymous volumes of a task that was counted before they were known, or
  // before they tied the slot.
  void complete_newest_home(SlotRecord& record);
  // Records the identity of a project's server, also if 0.4.0 has counted its task.
  void describe_server(std::span<const Task* const> newest_first, SlotRecord& record);

  const Store& store_;
  const Service& service_;
  const SummarizeContainer& summarize_;
  const ServiceLabels labels_;
  std::map<uint64_t, ContainerSummary> containers_;  // by revision
};

}  // namespace shoal::manager
