// The reasons by which callers tell errors of one class apart. No code branches on a message.
//
// The numbers travel between nodes: never change or reuse one.
#pragma once

#include <cstdint>

#include "base/types/error.h"

namespace shoal {

enum class ErrorReason : uint16_t {
  kNone = 0,

  // Calls.
  kUnknownMethod = 1,      // The server does not have the method.
  kCallTimedOut = 2,       // gRPC ended the call at its deadline.
  kDaemonUnreachable = 3,  // The subject is the message without its remedy.

  // The cluster.
  kNotInCluster = 10,
  kOutOfSequence = 11,   // The object changed after the caller had read it.
  kWrongUnlockKey = 12,  // The key is well formed, but does not open this manager.
  // 13 is retired.
  kNoSuchService = 14,
  kNodeRemoved = 15,  // The subject is the generation of the cluster that removed the caller.
  // The node or its leader is too old for a session. In the second case, the subject is its
  // address.
  kVersionMismatch = 16,

  // Networks, and the names of objects.
  kAmbiguousPrefix = 20,  // Several IDs start with the given text.
  kNameInUse = 21,        // The subject is the name of the new network or service.
  kPortInUse = 22,        // A port cannot be published.
  kUnknownDriver = 23,
  kUnknownBridgeOption = 24,
  kNetworkNotOnHost = 25,  // The network may still exist in the cluster.
  kAlreadyConnected = 26,
  kBridgeFull = 27,         // A Linux bridge has no free port.
  kStaysDisconnected = 28,  // Only a user may connect the container to that network again.

  // Containers.
  kNoSuchContainer = 40,  // The subject is the name or ID that was looked up.
  kContainerNotRunning = 41,
  kNoSuchFile = 42,  // The path does not exist in the container.
  kCommandNotFound = 43,
  kCommandNotExecutable = 44,
  kCommandIsDirectory = 45,
  kStartDenied = 46,     // runc was denied something other than the command, such as a mount.
  kSecondWriter = 47,    // The container would be a second copy of a server with data.
  kStartPostponed = 48,  // The managers may have moved the container's task.

  // Images and registries.
  kNoSuchImage = 60,  // The subject is the image's short name.
  kWrongPlatform = 61,
  kNotInRegistry = 62,
  kRegistryDeniedAccess = 63,  // The subject is the registry's host.
  kRegistryNeedsLogin = 64,    // The subject is the registry's host.
  kRegistryConnectionBroken = 65,
  kRegistryRateLimited = 66,  // The registry answered with status 429.
};

}  // namespace shoal
