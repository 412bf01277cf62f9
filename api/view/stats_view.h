// A row of `shoal stats`, with the field names and the arithmetic of `docker stats`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/container_control.pb.h"

namespace shoal::cli {

// CPUPerc covers the time since `previous`, and 100% is one CPU. `reference` is what the user typed
// for the container, or empty.
Value stats_row(const containers::ContainerStats& sample,
                const containers::ContainerStats& previous, const std::string& reference,
                bool full);

}  // namespace shoal::cli
