// SlotHomes: the nodes that hold the data of a service's slots, and the tasks that hold the
// addresses of its stable slots.
//
// A home is a node on which a slot has run with a named local volume, or with a writable bind or an
// anonymous volume that ties it (model/project_data.h). For a stable slot, the last node is a home
// even without volumes. The homes come from the stored slot records and from the tasks
// (slot_history.h). The orchestrator retains each home's task whatever the history limit. Only
// replicated services have homes.
//
// A sole replica on storage that nodes share has one writer: it starts on another node only when
// its earlier tasks are known to have ended. A node that cannot say so is a home until it does, or
// until the operator releases the task or removes the node.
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
  NodeId node;
  TaskId task;  // These three are as in RecordedHome. The task may no longer exist.
  std::string hostname;
  WallTime since;
  std::string volume;     // one of the volumes or paths there; empty: the task had none
  bool released = false;  // by the label shoal.release
  bool in_doubt = false;  // The node has no data, but the task may still write to shared storage.
};

bool has_slot_records(const Store& store, const Service& service);
// Returns true for a service with stable slots, slot records or data to record.
bool tracks_slots(const Store& store, const Service& service, const ContainerSummary& container);
// Returns true if the task's node has reported storage that the spec does not show.
bool reports_storage(const Task* task);

class SlotHomes {
 public:
  SlotHomes(const Store& store, const Service& service, const SummarizeContainer& summarize)
      : SlotHomes(store, service, store.tasks_of(service.id), nullptr, summarize) {}
  // Knows only the slots in `numbers`, whose tasks are `tasks`. If `numbers` is null, `tasks` must
  // include those of all slots that have a record.
  SlotHomes(const Store& store, const Service& service, std::vector<const Task*> tasks,
            const std::vector<uint32_t>* numbers, const SummarizeContainer& summarize);
  // Knows only which rules apply to the service, and costs little.
  static SlotHomes without_slots(const Store& store, const Service& service,
                                 const SummarizeContainer& summarize) {
    const std::vector<uint32_t> none;
    return {store, service, {}, &none, summarize};
  }

  const Service& service() const { return service_; }
  bool stable() const { return stable_; }
  // Returns true if a slot waits for its home, and does not start elsewhere without its data.
  bool waits() const { return stable_ || stays_ || one_writer_; }
  // Returns true for a sole replica on storage that nodes share.
  bool has_one_writer() const { return one_writer_; }
  // Returns true if such a replica has no other data, so that any node can take it.
  bool has_only_shared_data() const { return one_writer_ && !stays_; }
  // Returns the tasks of its slot that may write to that storage, newest first.
  std::span<const Task* const> writers(uint32_t slot) const;
  // Returns true if the node of a writer will not report its end.
  bool is_in_doubt(const Task& writer) const {
    return writer.is_over() || !rules_of(phase_of(store_.node(writer.node_id))).answers;
  }
  bool has_volumes() const { return !container_.local_volumes.empty(); }
  // Returns the slot that was last the sole replica (sole_slot.h), or 0 if it is not a known one.
  uint32_t sole_slot() const { return sole_slot_; }
  // Returns true if `shoal service move` can take all slots to another node.
  bool is_movable() const;
  // By slot, and newest first.
  const std::map<uint32_t, std::vector<Home>>& all() const { return homes_; }
  std::span<const Home> of(uint32_t slot) const;
  // Returns the homes that the slot has left, and that are not released.
  std::vector<Home> left_behind(uint32_t slot) const;
  // Returns true if a slot has a home on which its task is not.
  bool has_remote_home() const;
  // Returns true if no record must be written, and no warning or remedy can name a home.
  bool is_settled() const;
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
  const Endpoint* unused_endpoint(std::span<const Task* const> tasks) const;

  // Returns true if the task must not be forgotten.
  bool retains(const Task& task) const { return retained_.contains(&task); }
  // The records that differ from the stored ones.
  const std::vector<SlotRecord>& changed_records() const { return changed_records_; }

 private:
  // Sets the rules that follow from what the nodes have reported of a sole replica.
  void note_reported_storage(std::span<const Task* const> tasks);
  bool is_anonymous_data(const std::string& key) const;
  // Adds the nodes that cannot confirm the end of a writer to `homes`.
  void find_writers(uint32_t slot, std::vector<const Task*> newest_first, const SlotRecord& record,
                    std::vector<Home>& homes);
  void find_address_holders(std::span<const Task* const> newest_first);
  void find_homes(std::span<const Task* const> newest_first, const std::vector<uint32_t>* numbers,
                  const SummarizeContainer& summarize);
  // Returns the recorded homes that matter to the service's present spec, and retains their tasks.
  std::vector<Home> select_homes(const std::vector<RecordedHome>& recorded);

  const Store& store_;
  const Service& service_;
  ContainerSummary container_;  // empty unless the service is replicated
  bool stable_ = false;
  bool stays_ = false;  // with data on its node
  bool one_writer_ = false;
  bool records_ = false;  // Every slot gets a record.
  uint32_t sole_slot_ = 0;
  std::map<uint32_t, std::vector<Home>> homes_;
  std::map<uint32_t, std::vector<const Task*>> writers_;
  std::map<uint32_t, NodeId> current_nodes_;  // of the slots that the service has now
  std::map<SlotKey, const Task*> address_holders_;
  std::set<const Task*> retained_;
  std::vector<SlotRecord> changed_records_;
};

}  // namespace shoal::manager
