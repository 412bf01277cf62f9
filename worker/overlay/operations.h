// Inside the worker: small translations. Not for others.
#pragma once

#include "worker/overlay/ports.h"
#include "worker/session/record.h"

namespace shoal::worker {

EndpointRecord record_of(const Attachment& attachment, const Ip& vtep);
LocalEndpoint local_endpoint_of(const Attachment& attachment, uint16_t dns_port);
OverlayNetwork overlay_of(const manager::Network& network);
// All but `self` that told a key and where they are reached.
std::vector<TunnelHost> tunnel_hosts_of(const std::map<NodeId, manager::Node>& nodes,
                                        const NodeId& self);

}  // namespace shoal::worker
