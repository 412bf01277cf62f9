// The objects of a cluster as its only manager goes on with them: after the other managers were
// lost
// (`shoal init --force-new-cluster`) or from a backup. Pure.
//
// The join tokens of a backup are replaced, because they may have leaked and been rotated since.
// Networks, endpoints, leases, quarantine, CA and nodes stay. The other managers are
// workers from now on: their daemons, should they come back, find that out and give up their copy
// of the state. The generation counts up, which is how they know whose word is the later one.
//
// The nodes may run what the objects lack. Each node is therefore marked as awaited
// (manager/orchestrator/recovery_wait.h), and addresses and VNIs continue far from the last ones.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/command.h"

namespace shoal::manager {

struct Refounding {
  Node self;  // the only manager; of a node that `objects` have, only what follows is used
  uint64_t raft_id = 0;
  HostPort control;  // its cluster port
  WallTime now;
  uint64_t index = 0;  // of the new group's first snapshot: the version of what changes
  uint64_t min_generation = 0;
  // The secrets of the new join tokens. If they are empty, the tokens stay.
  std::string worker_secret{};
  std::string manager_secret{};
  bool is_backup = false;
};

// kDataLoss when there is no cluster among the objects.
Result<std::vector<Object>> refounded(std::vector<Object> objects, const Refounding& how);

}  // namespace shoal::manager
