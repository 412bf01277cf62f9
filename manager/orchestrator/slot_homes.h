// SlotHomes: the nodes that hold the data of a service's slots, and the tasks that hold the
// addresses of its stable slots.
//
// A home is a node on which a slot has run with a named local volume. For a stable slot, the last
// node is a home even without volumes. The record of a home is the slot's newest task on that node.
// The orchestrator retains these tasks whatever the history limit, and also when their replica is
// removed, so a new leader finds the same homes. Only replicated services have homes.
//
// Pure. An object is valid until the store changes.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "manager/orchestrator/slots.h"
#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

struct Home {
  const Task* task = nullptr;
  std::string volume;     // one of the volumes there; empty: the task had none
  bool released = false;  // by the label shoal.release
};

class SlotHomes {
 public:
  SlotHomes(const Store& store, const Service& service, const SummarizeContainer& summarize);

  bool stable() const { return stable_; }
  bool has_volumes() const { return has_volumes_; }
  // By slot, and newest first.
  const std::map<uint32_t, std::vector<Home>>& all() const { return homes_; }
  std::span<const Home> of(uint32_t slot) const;
  // Returns the homes that the slot has left, and that are not released.
  std::vector<Home> left_behind(uint32_t slot) const;
  // Names the home's node, also after its removal.
  std::string node_name(const Home& home) const;
  // A host that is restored, or that leaves and joins, is a new node with the old hostname. Returns
  // that node if the home's own node is down or removed, or else null.
  const Node* rejoined(const Home& home) const;
  // Returns "data stayed behind on node h1 (volume data)".
  std::string describe(const Home& home) const;
  // Returns the command that releases these homes, and keeps the releases that are still needed.
  std::string release_command(std::span<const Home> homes) const;

  // Returns the ended task whose addresses the slot's next task takes over, or an empty ID.
  TaskId predecessor(const SlotKey& slot) const;
  // Returns an endpoint of an ended task that no later task will take over, or null.
  const Endpoint* unused_endpoint() const;

  // Returns true if the task must not be forgotten.
  bool retains(const Task& task) const { return retained_.contains(&task); }
  // Ended tasks on released homes. Forgetting them makes the release outlast its label.
  const std::vector<TaskId>& released_tasks() const { return released_tasks_; }

 private:
  const Node* node_of(const Home& home) const;
  void find_address_holders(std::span<const Task* const> newest_first);
  void find_homes(std::span<const Task* const> newest_first, const ServiceLabels& labels,
                  const std::map<uint64_t, std::string>& volumes);

  const Store& store_;
  const Service& service_;
  bool stable_ = false;
  bool has_volumes_ = false;
  std::map<uint32_t, std::vector<Home>> homes_;
  std::map<uint32_t, NodeId> current_nodes_;  // of the slots that the service has now
  std::map<SlotKey, const Task*> address_holders_;
  std::set<const Task*> retained_;
  std::vector<TaskId> released_tasks_;
};

}  // namespace shoal::manager
