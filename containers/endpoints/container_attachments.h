// These functions derive what each of a container's networks is asked for from the container's
// record. The first attachment holds the container's published ports and DNS settings.
#pragma once

#include <cstdint>
#include <vector>

#include "containers/network/network_calls.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

inline constexpr char kDefaultNetwork[] = "bridge";
// It replaces the last network that a container leaves, and keeps the ports and DNS settings.
inline constexpr char kNoneNetwork[] = "none";

using Attachments = std::vector<containers::Attachment>;

// The result is never empty.
Attachments attachments_of(const containers::ContainerSpec& spec);
// Docker starts a container whose networks cannot publish its ports, such as a macvlan network.
// `shoal run` refuses it.
bool may_lack_ports(const containers::ContainerSpec& spec);
// If the first attachment is removed, the next one inherits its ports and DNS settings.
void take_out(Attachments& all, size_t index);
// The settings that a request leaves out stay as they were.
void replace_settings(const common::EndpointSpec& requested, common::EndpointSpec& spec);

// Moves the ports and "host-gateway" to the first network that can have them. If none can, a
// container that has run does without them, and a new one is refused by its first network. It
// blocks.
Attachments share_out(Attachments all, const NetworkCalls& networks, bool has_run, bool ranked);
// For these two, `all` is a result of share_out().
control::AttachRequest request_of(const containers::Container& record, const Attachments& all,
                                  size_t index, uint32_t pid);
EndpointShare share_of(const containers::Container& record, const Attachments& all, size_t index);

}  // namespace shoal::worker
