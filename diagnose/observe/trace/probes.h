// Live probes: ICMP echoes and TCP handshakes. No probe carries application data.
#pragma once

#include <sys/socket.h>

#include <chrono>
#include <span>

#include "base/types/ip.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {

// This is long enough for three rounds, and short enough for `why` to answer within 3 s.
inline constexpr std::chrono::milliseconds kProbeTimeout{1200};

struct LiveProbe {
  HostPort destination;  // Port 0 stands for an ICMP echo.
  uint32_t size = 0;     // of the echo's IP packet, which is sent with DF
  agent::ProbeResult* result = nullptr;
  bool measures_loss = false;  // Many echoes are sent even if the first is answered.
  int* error = nullptr;        // receives the errno behind the outcome
};

// Runs all probes concurrently in the calling thread's network namespace. It returns as soon as
// each has its result.
void run_probes(std::span<const LiveProbe> probes);

// Returns 0 or an errno. `scope` is the interface index of a link-local address.
int connect_socket(int fd, const HostPort& destination, uint32_t scope = 0);

}  // namespace shoal::diagnose
