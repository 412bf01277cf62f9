// Containers as output values, with Docker's field names.
#pragma once

#include "api/view/value.h"
#include "base/types/byte_size.h"
#include "base/types/time.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// A row of `ps`. `full` keeps ids and commands whole.
Value container_row(const containers::Container& container, WallTime now, bool full);

const char* state_text(const containers::Container& container);  // "running"
// Returns a text such as "Up 5 minutes (healthy)".
std::string status_text(const containers::Container& container, WallTime now);
// Returns RFC 3339, with Go's zero time for 0.
std::string container_time(int64_t time);
// Returns whether the container belongs to a task of a service.
bool is_task(const containers::Container& container);
// "5 minutes", "About an hour".
std::string rough_duration(Duration duration);

}  // namespace shoal::cli
