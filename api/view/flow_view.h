// Flow records as words, as JSON documents, and their suggestions as YAML.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/flows.pb.h"

namespace shoal::cli {

// Names a peer as a policy does, such as "shop_api", "container:backup" or "192.0.2.7".
std::string flow_peer_text(const agent::FlowPeer& peer);
// Such as "5432/tcp" or "icmp".
std::string flow_port_text(const agent::Flow& flow);
// "in", "out" or "published".
const char* flow_direction_text(agent::Flow::Direction direction);
// "allowed", "denied" or "would-deny".
const char* flow_verdict_text(agent::Flow::Verdict verdict);
// Is equal for the records of one flow, whatever their counts, times and nodes.
std::string flow_identity(const agent::Flow& flow);

// {Client, Server, Direction, Protocol, Port, Verdict, Count, Last, Nodes}
Value flow_document(const agent::Flow& flow);
// {Flows or Suggestions, Complete, Since, Warnings}
Value flows_document(const diagnose::GetFlowsResponse& response, bool suggestions);
// Returns one YAML document for each stack, which `docker stack deploy` accepts as a second file.
// Warnings and notes become comments.
std::string suggestions_yaml(const diagnose::GetFlowsResponse& response);

}  // namespace shoal::cli
