// Shoal's record of a container, stored as an extension of containerd's own record.
//
// New fields need no new version, because protobuf keeps the fields that it does not know. The
// version rises only when an older daemon would misread a record. Records without one are
// version 1.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/result.h"
#include "containers/containerd/containerd.h"
#include "proto/containerd.pb.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

inline constexpr char kRecordExtension[] = "shoal";
inline constexpr uint32_t kContainerRecordVersion = 1;
// A record with a policy has this version, because an older daemon would start the container open.
inline constexpr uint32_t kPolicyRecordVersion = 2;

// Returns containerd's namespace for the daemon that keeps its containers in `directory`.
std::string containerd_namespace_of(const std::string& directory);

void pack_record(containers::Container record, containerd::Container& to);

// Fails with kNotFound when another program created the container, kDataLoss when the record is
// damaged, and kUnimplemented when it has a later version.
Result<containers::Container> unpack_record(const containerd::Container& from);

// A placeholder stands for a record that unpack_record() refuses with `error`. It keeps the ID and
// the name in the table, so that a user can remove the container. It is never listed or stored, and
// its lifecycle core gets no input. The adoption adds the mounts of its OCI spec.
containers::Container placeholder_record(const std::string& id, const std::string& name,
                                         const Error& error);
bool is_placeholder(const containers::Container& record);

// Replaces the record of a container that containerd knows. It blocks.
Status store_record(Containerd& client, containers::Container record);

}  // namespace shoal::worker
