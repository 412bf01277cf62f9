// The statistics of a container: Docker's document, and a row of `shoal stats` with the field names
// and the arithmetic of `docker stats`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/container_control.pb.h"

namespace shoal::cli {

// Returns the document of GET /containers/ID/stats. `previous` gives `preread` and `precpu_stats`.
// It is empty for the first sample.
Value stats_document(const containers::ContainerStats& sample,
                     const containers::ContainerStats& previous);

// The kernel can reclaim the inactive page cache at any time, so it does not count.
uint64_t working_set(const containers::ContainerStats::Memory& memory);

// CPUPerc covers the time since `previous`, and 100% is one CPU. `reference` is what the user typed
// for the container, or empty.
Value stats_row(const containers::ContainerStats& sample,
                const containers::ContainerStats& previous, const std::string& reference,
                bool full);

}  // namespace shoal::cli
