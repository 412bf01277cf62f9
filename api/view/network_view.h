// Networks: Docker's documents and the row of `network ls`.
#pragma once

#include <map>
#include <string>

#include "api/view/value.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// What this host knows about the endpoints of a network.
struct EndpointContext {
  std::map<std::string, std::string> container_ids;  // by endpoint ID
  control::StatusResponse status;                    // needed for an overlay network only
  bool verbose = false;                              // adds Services
};

// Returns the document of GET /networks/ID. As in Docker, Containers has only the endpoints of this
// host, and an entry of GET /networks has none.
Value docker_network_document(
    const common::Network& network,
    const google::protobuf::RepeatedPtrField<common::Endpoint>& endpoints = {},
    const EndpointContext& context = {});
// Clients of the Docker API compare a network with their request. This restores the options that
// the managers changed, and leaves out a gateway that was not sent with its subnet.
common::Network network_as_sent(common::Network network);
// Returns one member of that document's Containers.
Value network_member(const common::Endpoint& endpoint);
// Returns the Network of a task's NetworksAttachments. Its shape is not that of GET /networks.
Value swarm_network_document(const common::Network& network);

Value network_row(const common::Network& network, bool full);

// Returns Docker's scope: "swarm" for the whole cluster, or "local" for this host.
const char* scope_of(const common::NetworkSpec& spec);

}  // namespace shoal::cli
