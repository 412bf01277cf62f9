// SlotRecord: the replicated record of the nodes that hold the data of one slot of a replicated
// service. It is stored under the service's name, so it outlives the service, its tasks and the
// nodes. The leader computes each record (manager/orchestrator/slot_homes.h), and commands carry it
// whole.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

// A slot that moves to a further node forgets its oldest home.
inline constexpr size_t kMaxHomesOfSlot = 16;
// It bounds SlotRecord::left in the same way.
inline constexpr size_t kMaxLeftHomes = 4;
// The default task history is five tasks. See SlotRecord::counted_before.
inline constexpr size_t kMaxCountedTasks = 32;
// Above this number, the store forgets records of removed services. A record takes about 1 KiB.
inline constexpr size_t kMaxSlotRecords = 65536;

struct RecordedHome {
  NodeId node;
  std::string hostname;  // It names the node after its removal.
  ServiceId service;     // A service that is created again has another ID.
  TaskId task;           // The last task there, or a generated ID. shoal.release names it.
  WallTime since;        // The task was created then.
  // Maps each local volume's name in the spec, which may be a template, to its name on the node.
  // It also maps the path of each writable bind that ties the slot to itself (project_data.h), and
  // has a sole replica's anonymous volumes (slot_volumes.h).
  std::map<std::string, std::string> volumes;
  bool released = false;
  bool declared = false;  // The label shoal.data-nodes named the node.
  // An operator has named the copy on this node, which then counts even if it is outdated.
  WallTime chosen_at{};
  std::vector<std::string> chosen_copies{};  // They were set aside, and are to come back.
  std::vector<std::string> shared_paths{};   // as in TaskStatus; they are not in `volumes`

  friend bool operator==(const RecordedHome&, const RecordedHome&) = default;
};

struct SlotRecord {
  std::string service;
  uint32_t slot = 0;
  // Newest first. A node recurs if the slot has used different volumes there.
  std::vector<RecordedHome> homes;
  // `homes` accounts for these tasks, and for all that were created before `counted_before`. Such a
  // task therefore cannot bring back a home that has ended.
  std::vector<TaskId> counted;
  WallTime counted_before;
  // In a command, this is the version of the record that it replaces, or 0 if there is none.
  uint64_t version = 0;
  Unknown unknown;
  // The identity of a Compose project's server with data: the hostname of its containers, and the
  // pinned image that it last ran, with that image's name in the project's file.
  std::string task_hostname;
  std::string image;
  std::string image_name;
  // The slot has left these copies at the time `since`, by a release or for a chosen copy. Each
  // stays here until its node has marked it as outdated (manager/control/left_copies.h).
  std::vector<RecordedHome> left{};
  // This slot was the last to be its service's sole replica, so it has the data that the service
  // needs with one replica. At most one record of a service says so.
  bool sole = false;

  // The store erases an empty record.
  bool empty() const { return homes.empty() && counted.empty(); }

  friend bool operator==(const SlotRecord&, const SlotRecord&) = default;
};

}  // namespace shoal::manager
