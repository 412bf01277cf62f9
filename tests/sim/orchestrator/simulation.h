// Runs the real store and orchestrator in virtual time, with fake nodes (fake_nodes.h) and random
// operations (workload.h). The seed also chooses the faults: proposals that are slow or refused,
// and leader changes. The rules (rules.h) judge every proposal, and every incremental plan must
// equal a plan of all slots. After each burst of operations the cluster must come to rest, and in
// the end the removal of all services must leave nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "tests/sim/orchestrator/report.h"

namespace shoal::manager::service_sim {

Report simulate(uint64_t seed);

// Returns the history of the service that broke a rule: all operations, and its last events.
std::string explain(const Report& report, size_t max_events);

}  // namespace shoal::manager::service_sim
