// Plans the raft group of a forced or restored cluster, for the daemon and the cluster simulator.
//
// Thread rule: strand. No driver may run on the log and the state machine.
#pragma once

#include <optional>

#include "manager/manager.h"
#include "manager/raft_member_file.h"
#include "manager/recovery/succession.h"
#include "raft/driver/ports.h"

namespace shoal::manager {

// The manager that becomes the only member of the new group.
struct Founder {
  NodeId node;
  HostPort address;
  raft::LogStore& log;
  raft::StateMachine& machine;
  const Store& store;  // `machine` applies the commands to it.
  Succession& succession;
  uint64_t raft_id = 0;  // A restore does not need it.
};

struct NewGroup {
  raft::LogStore::Batch batch;  // The group exists once this is saved.
  RaftMemberFile member;
};

// Starts from `from` if it is given, and otherwise from the end of the founder's own log. Records
// the baseline for former managers.
Result<NewGroup> plan_new_group(const Founder& founder, std::optional<Restoration> from,
                                WallTime now, Rng& rng);

}  // namespace shoal::manager
