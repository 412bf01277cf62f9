// Docker's document of GET /system/df.
#pragma once

#include "api/view/value.h"
#include "base/types/time.h"
#include "proto/images.pb.h"

namespace shoal::cli {

// The build cache is one record.
inline constexpr char kBuildCacheId[] = "buildah";

// The lists that were not requested are null.
Value disk_usage_document(const images::DiskUsageRequest& request, const images::DiskUsage& usage,
                          int api_version, WallTime now);

}  // namespace shoal::cli
