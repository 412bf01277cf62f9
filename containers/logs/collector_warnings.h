// Turns the errors that log forwarders report (log_forwarder.h) into a health warning.
#pragma once

#include <string>
#include <vector>

#include "base/types/health_warning.h"

namespace shoal::worker {

// Also deletes the reports of forwarders that have exited.
std::vector<HealthWarning> log_collector_warnings(const std::string& run_dir);

}  // namespace shoal::worker
