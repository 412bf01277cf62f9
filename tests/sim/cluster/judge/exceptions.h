// The only cases in which the judge accepts that a property does not hold.
#pragma once

#include <array>
#include <cstdint>

namespace shoal::cluster_sim {

// The order is that of kExceptions.
enum class Exception : uint8_t {
  kUnobservedExit,
  kLostExitCode,
  kFrozenPeer,
  kUncheckedPath,
  kListOfAllTasks,
  kOutdatedKeys,
  kNoLease,
  kBrokenImage,
  kHeavyLoss,
  kSlotOnLostNode,
  kSlotOnStuckNode,
  kLateStart,
  kRemovedOwner,
  kUninformedLoser,
  kNewerTask,
  kNewerService,
  kNewerNode,
  kNewerLease,
  kUnheardAddress,
  kSplitCluster,
  kNoKnownAddress,
  kPossibleClone,
  kLaggingNode,
};

struct ExceptionRow {
  const char* name;
  const char* condition;
  const char* reason;
};

inline constexpr auto kExceptions = std::to_array<ExceptionRow>({
    {"unobserved-exit",
     "A task or container has ended on a live host whose daemon does not work, or cannot ask "
     "containerd. The client's node has not learned of the end.",
     "Nothing can tell that task from one that still serves."},
    {"lost-exit-code",
     "A job's task has completed, and its host has lost power before the managers learned that.",
     "Nothing records that the task had succeeded."},
    {"frozen-peer",
     "A task runs, but a route or key for it is missing, and its host cannot change its tables.",
     "Only a working daemon can announce an endpoint, or add the return path to a new client."},
    {"unchecked-path",
     "The overlay to a live host is broken, and path checks are off or it cannot answer them.",
     "Silence is no evidence of a broken path, or each restart of a daemon would drop its tasks."},
    {"list-of-all-tasks", "tasks.SERVICE names a task on a live host behind a broken path.",
     "Programs find their peers by this name, so it must be the same on all nodes."},
    {"outdated-keys",
     "A node reaches no quorum, and has missed its peer's join or any node's removal. Or it has "
     "other keys than its peer within 75 s of a recovery.",
     "Only the managers can vouch for a new node, or hand out the keys that follow a removal."},
    {"no-lease",
     "A node has no address on the ingress network in the store, and reaches no quorum.",
     "Only the managers can allocate one, and the mesh needs it."},
    {"broken-image", "A service is down, and its image is missing or its program exits by itself.",
     "No node can run it. A start-first update to a missing image is not excused."},
    {"heavy-loss", "The network loses more than a tenth of all packets.",
     "No failure detector is both quick and right on such a network."},
    {"slot-on-lost-node",
     "A slot that is not stable also runs, or has completed, on a node that was down or "
     "removed when the successor was told to start.",
     "The managers cannot stop that task, and waiting for it would keep the service down."},
    {"slot-on-stuck-node",
     "A slot without lasting storage also runs on an unhealthy host, which has failed for a minute "
     "to stop or start that task. A scheduled run is not excused.",
     "A longer wait would keep the service down, and protect no data."},
    {"late-start",
     "A node that was cut off, and not paused, starts a task that has moved meanwhile.",
     "The start was under way before the node could learn of the move."},
    {"removed-owner", "One of the two owners of an address is on a removed node.",
     "A removal frees the node's addresses without waiting for it, and its peers refuse it."},
    {"uninformed-loser",
     "An address has a second owner whose lease was released by force. That owner's host is not "
     "healthy, or has heard neither the managers nor the new owner's host.",
     "A forced disconnect does not wait for the node, which can only act on what it learns."},
    {"newer-task",
     "A task that a recovered state lacks or lists otherwise is stopped, or shares a slot that is "
     "not stable.",
     "The managers no longer know that anybody asked for it."},
    {"newer-service",
     "A stable service that is newer than the backup is created again, while a node that runs its "
     "old task has no session.",
     "Only that node may know of the old service, and new services cannot all wait for it."},
    {"newer-node", "A node that joined after the backup is no member of the restored cluster.",
     "Its certificate does not show whether it was removed since."},
    {"newer-lease",
     "A container loses a lease that the recovered state lacks, because that state gives its name "
     "or address to another owner.",
     "Only one of the two can stay, and the other owner may still run."},
    {"unheard-address",
     "A recovered cluster allocates an address in use, of which no node in its reach had heard.",
     "Allocation must not wait for nodes that may never return."},
    {"split-cluster", "Former managers have a quorum beside a recovered cluster, or paused it.",
     "Each side acts for the nodes that follow it, until one yields or the operator chooses."},
    {"no-known-address",
     "A member knows the current address of no manager, and of no reachable node with a session.",
     "It has nobody to ask, until the operator runs `join` on it."},
    {"possible-clone",
     "A host has booted with another address than it registered, and has had no session since.",
     "Only a leader can tell it from a clone, whose word must not affect the original."},
    {"lagging-node",
     "A node uses another transport than its peers, because it did not answer during an update of "
     "the network, or a recovery undid the update. It has not had an undisturbed session since.",
     "An update must end without that node, and the others must not accept its cleartext."},
});

}  // namespace shoal::cluster_sim
