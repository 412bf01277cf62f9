// The limits of `shoal service exec`, which its client, the managers and the task's node share.
#pragma once

#include <chrono>
#include <cstddef>

#include "model/relay_limits.h"

namespace shoal::manager {

// The most that one step carries of standard input, standard output or standard error.
inline constexpr size_t kTaskExecChunk = 128U << 10;
// Each exec has up to three calls pending, and diagnoses must still find room.
inline constexpr size_t kMaxTaskExecsPerNode = 32;
// The connections of `shoal port-forward` count separately, so that they cannot lock out a shell.
inline constexpr size_t kMaxTaskConnectionsPerNode = 64;
inline constexpr size_t kMaxTaskExecSteps = 3 * (kMaxTaskExecsPerNode + kMaxTaskConnectionsPerNode);
// A manager holds a stream for each command and connection of its clients.
inline constexpr size_t kMaxTaskExecsPerManager = 512;
// A node copies each stream with two threads, and the client's manager with up to four.
inline constexpr size_t kMaxTaskExecThreads = 2 * kMaxTaskExecSteps + 4 * kMaxTaskExecsPerManager;
// The node and the client's manager have this time to open their stream. It is within the lease.
inline constexpr Duration kTaskExecStreamTimeout = std::chrono::seconds(8);
// A node answers a step after this time if the process has neither output nor room for input.
inline constexpr Duration kTaskExecWait = std::chrono::seconds(2);
// An idle stream carries an empty chunk after each such wait. It has failed after this time without
// a whole chunk.
inline constexpr Duration kTaskExecSilence = std::chrono::seconds(30);
// A process has this time between SIGHUP and SIGKILL.
inline constexpr Duration kTaskExecGrace = std::chrono::seconds(2);
inline constexpr Duration kTaskExecStepTimeout = kMaxRelayedCallTime;
// A node stops a process for which no step has arrived in this time.
inline constexpr Duration kTaskExecLease = std::chrono::seconds(15);

static_assert(kTaskExecChunk < kMaxRelayedRequest && 2 * kTaskExecChunk < kMaxRelayedResponse);
static_assert(kMaxTaskExecSteps < kMaxRelayedCallsPerNode);

}  // namespace shoal::manager
