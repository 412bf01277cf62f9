// CopyFinder finds the node for a slot that has no record, by the named local volumes that its
// service mounts. It serves a sole replica, a job's only task and the replicas of a Compose
// project.
//
// Only the nodes that the service's constraints and platforms allow count. For each volume, the
// first of these that exists decides:
//
//   1. The nodes that have reported files in it, and the silent nodes on which a slot has used it.
//      The task waits if there are several, unless its own project uses only one of them.
//   2. The nodes on which another slot uses the volume, which is still empty.
//   3. The node to which an outdated copy points, unless that node says that the data is gone.
//
// Pure, with one owner. A search takes time linear in the nodes and in the volume's users.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager {

struct Decision;

struct CopySearch {
  // The task must start on one of these. They map to their hostnames. Empty: any node will do.
  std::map<NodeId, std::string> nodes;
  bool ambiguous = false;         // The nodes have different data, so only the operator can choose.
  std::set<std::string> volumes;  // that have named a node
  // These two apply if any node will do.
  std::vector<NodeId> outdated;
  std::set<std::string> constraints;  // of the other services that are to follow the volumes
};

class CopyFinder {
 public:
  CopyFinder(const Store& store, const SummarizeContainer& summarize)
      : store_(store), summarize_(summarize) {}

  void clear();
  void note_service(const Service& service);
  void note_removal(const ServiceId& id);
  // The store does not show a task before its proposal is applied.
  void note_proposed(const ServiceId& id, uint32_t slot, const NodeId& node) {
    services_.at(id).proposed[slot] = node;
  }
  void forget_proposed(const ServiceId& id);

  bool searches(const ServiceId& id) const;
  // Returns true if the plan places a task whose node search() decides.
  bool must_search(const Service& service, const Decision& decision) const;
  // searches() must be true.
  CopySearch search(const Service& service, uint32_t slot) const;

 private:
  using Places = std::map<NodeId, std::string>;
  struct Mounter {
    ContainerSummary container;
    bool searches = false;
    std::map<uint32_t, NodeId> proposed{};
  };
  struct Users {
    Places all;
    Places silent;  // of the recorded ones
    Places of_project;
    std::set<NodeId> left;  // Their copies are yet to be marked as outdated.
    std::set<std::string> constraints;
  };

  Users users_of(const std::string& volume, const Service& service, uint32_t slot) const;
  void search_volume(const std::string& volume, const Service& service, uint32_t slot,
                     CopySearch& out, Places& holders) const;
  bool is_eligible(const Service& service, const NodeId& id, const std::string& hostname) const;

  const Store& store_;
  const SummarizeContainer& summarize_;
  std::map<ServiceId, Mounter> services_;  // those with named local volumes
  // By the volume's name. A template is left out, because it names another volume for each user.
  std::map<std::string, std::set<ServiceId>> mounters_;
};

// Explains why the slot waits. `found` has nodes, and `obstacle` is why the first is unsuitable.
HealthWarning waiting_copy_warning(const Store& store, const Service& service, uint32_t slot,
                                   const CopySearch& found, const std::string& obstacle);

}  // namespace shoal::manager
