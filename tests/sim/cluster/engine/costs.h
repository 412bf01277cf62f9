// The CPU time that work costs a simulated daemon. calibrate.py fits these prices to real daemons.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "base/types/time.h"

namespace shoal::cluster_sim {

enum class Work : uint8_t {
  kSecond,      // one second of the periodic checks that the simulator does not run
  kMeshSecond,  // the further checks in one second of a node that is in the routing mesh
  kWakeUp,      // An idle thread wakes up.
  kJob,         // A thread runs one callback.
  kPacket,      // A datagram or Raft message is sent or received.
  kMessage,     // A gRPC message is sent or received.
  kConnection,  // A connection is opened or accepted.
  kByte,        // A byte is encoded or decoded.
  kObject,      // An object is listed by the store.
  kChange,      // An object is written by the store.
  kSync,        // The Raft log is written and synced.
  kFileWrite,   // A worker writes a state file.
  kKernelPass,
  kContainerStep,  // A container is created, started, stopped or removed.
  kTaskVisit,      // A manager looks up a task, and indexes, plans or assigns it.
  kHandshake,      // A manager completes the TLS handshake of a session.
};

struct Price {
  std::string_view name;
  Duration time;
};

// The order is that of Work.
inline constexpr std::array kPrices = {
    Price{"second", Duration(1'170'000)},
    Price{"mesh_second", Duration(1'460'000)},
    Price{"wake_up", Duration(74'000)},
    Price{"job", Duration(3'000)},
    Price{"packet", Duration(55'000)},
    Price{"message", Duration(260'000)},
    Price{"connection", Duration(300'000)},
    Price{"byte", Duration(9)},
    Price{"object", Duration(790)},
    Price{"change", Duration(9'300)},
    Price{"sync", Duration(260'000)},
    Price{"file_write", Duration(310'000)},
    Price{"kernel_pass", Duration(4'700'000)},
    Price{"container_step", Duration(6'100'000)},
    Price{"task_visit", Duration(6'000)},
    Price{"handshake", Duration(3'000'000)},
};
using WorkCounts = std::array<uint64_t, kPrices.size()>;

inline Duration price_of(Work work) { return kPrices.at(static_cast<size_t>(work)).time; }

}  // namespace shoal::cluster_sim
