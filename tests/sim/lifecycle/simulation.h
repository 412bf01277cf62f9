// Runs the lifecycle core of one container in virtual time, against a fake host (fake_host.h) and
// under an observer (observer.h). The seed chooses the settings, the requests and the faults: slow
// steps, steps that fail before or after they take effect, clients that hang up, crashes of the
// daemon between any two effects, and reboots. Then the faults end, the container must come to
// rest, and a forced removal must leave nothing.
#pragma once

#include <cstdint>
#include <string>

namespace shoal::worker::lifecycle {

struct SimulationResult {
  std::string violation;  // It is empty if all checks held.
  std::string trace;      // everything that happened, if it was requested
  int programs_started = 0;
  int crashes = 0;
};

SimulationResult simulate(uint64_t seed, bool with_trace = false);

}  // namespace shoal::worker::lifecycle
