// Collects GetRaftStatus: what this manager knows of the raft group, and what each other member
// says of itself, when it answers in time. Needs no leader and no quorum.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "manager/api/leader_calls.h"
#include "manager/api/replica.h"
#include "proto/control.pb.h"

namespace shoal::manager {

// Values of RaftMemberStatus.progress for a member that answers the leader, but does not count.
inline constexpr const char* kProgressStalled = "stalled";
inline constexpr const char* kProgressRecovering = "recovering";

// Of one member; people wait for the slowest.
inline constexpr std::chrono::milliseconds kRaftStatusTimeout{1500};

// Asks one peer what it knows itself. `done` runs once, on the strand, unless `calls` is gone.
using PeerStatusDone =
    std::function<void(const grpc::Status&, const shoal::control::GetRaftStatusResponse&)>;
void ask_raft_status(LeaderCalls& calls, const Replica::Peer& peer, PeerStatusDone done);

// `done` once, on the strand.
void collect_raft_status(Replica& replica, LeaderCalls& calls,
                         std::function<void(shoal::control::GetRaftStatusResponse)> done);

// Takes over what `answer`, the view of member `by`, knows best: itself and, if it leads, its
// peers.
void merge_raft_status(uint64_t by, const shoal::control::GetRaftStatusResponse& answer,
                       shoal::control::GetRaftStatusResponse& into);

}  // namespace shoal::manager
