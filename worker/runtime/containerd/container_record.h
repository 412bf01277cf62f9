// Shoal's record of a container, stored as an extension of containerd's own record.
//
// New fields need no new version, because protobuf keeps the fields that it does not know. The
// version rises only when an older daemon would misread a record. Records without one are
// version 1.
#pragma once

#include <cstdint>

#include "base/types/result.h"
#include "proto/containerd.pb.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

inline constexpr char kRecordExtension[] = "shoal";
inline constexpr uint32_t kContainerRecordVersion = 1;

void pack_record(containers::Container record, containerd::Container& to);

// Fails with kNotFound when another program created the container, kDataLoss when the record is
// damaged, and kUnimplemented when it has a later version.
Result<containers::Container> unpack_record(const containerd::Container& from);

}  // namespace shoal::worker
