// Endpoints and their published ports, between what is kept of them and what is done with it. Pure.
#pragma once

#include <string>
#include <vector>

#include "model/objects.h"
#include "vxlan/filter/host_table.h"
#include "vxlan/filter/ports_table.h"
#include "worker/host/publish/publish.h"
#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

PublishGround ground_of(const manager::Network& network, const Ip& default_ip,
                        const manager::Endpoint& endpoint);
// Names the holder of the published ports of `attachment` in errors.
std::string owner_text(const Attachment& attachment);
// Those that ports of the host lead to. What is unreadable is left out: it was ours to write.
std::vector<PortBinding> bindings_of(const manager::Endpoint& endpoint);
// All of them, as they are asked for at the endpoint's own address.
std::vector<vxlan::OpenPorts> open_ports_of(const manager::Endpoint& endpoint);
// Returns the addresses that the relay of [::1] tries, IPv6 first.
RelayTarget relayed_to(const manager::Endpoint& endpoint);
// The same for the ports of the endpoint itself. Without an IPv6 address, it has bindings of IPv6
// other than [::1] only if its mappings name them, and those are relayed too.
RelayTarget own_relay_target(const manager::Endpoint& endpoint);
std::vector<vxlan::PortForward> forwards_of(const manager::Endpoint& endpoint);

}  // namespace shoal::worker
