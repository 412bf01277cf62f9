// The tables of `system df`.
#pragma once

#include <string>

#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/images.pb.h"

namespace shoal::cli {

// Returns one row for each kind of object. `format` is as for render_list().
Result<std::string> disk_usage_summary(const images::DiskUsage& usage, const std::string& format);
// Returns one table for each kind, with a row for each object.
Result<std::string> disk_usage_details(const images::DiskUsage& usage, WallTime now);

}  // namespace shoal::cli
