// Docker's document of GET /system/df.
#pragma once

#include "api/view/value.h"
#include "base/types/time.h"
#include "proto/images.pb.h"

namespace shoal::cli {

// The lists that were not requested are null. The build cache is always empty.
Value disk_usage_document(const images::DiskUsageRequest& request, const images::DiskUsage& usage,
                          bool build_cache, int api_version, WallTime now);

}  // namespace shoal::cli
