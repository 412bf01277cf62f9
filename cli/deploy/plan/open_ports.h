// Decides from the nodes' answers whether the routing mesh serves a service's ports. Pure.
//
// A task with a port in host mode needs no such check, because it cannot start without that port.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/deploy/plan/facts.h"

namespace shoal::cli::deploy {

struct MeshPort {
  std::string service;  // its key
  std::string address;  // empty: all addresses
  uint32_t number = 0;
  bool udp = false;

  friend auto operator<=>(const MeshPort&, const MeshPort&) = default;
};

enum class Forwarding { kOpen, kClosed, kForeignAddress };

struct NodeAnswer {
  bool silent = false;
  std::map<MeshPort, Forwarding> ports;  // It lacks those that the node has not examined.
  std::vector<std::string> problems;     // of the node's routing mesh
};
using NodeAnswers = std::map<std::string, NodeAnswer>;  // by node ID

// Returns the ports that every node should forward now.
std::vector<MeshPort> mesh_ports(const std::string& key, const Observation& seen);

// Returns the IDs of the nodes that are silent, or that do not forward that port of the service.
std::set<std::string> nodes_without_port(const NodeAnswers& answers, const std::string& key,
                                         uint32_t number);

struct PortVerdict {
  bool failed = false;
  std::string text;  // It continues the service's name, and is empty if nothing is wrong.
};
// `ports` belong to one service.
PortVerdict judge_ports(const std::vector<MeshPort>& ports, const NodeAnswers& answers,
                        const Facts& facts);

// `hosts` must not be empty.
std::string silent_nodes_warning(const std::vector<std::string>& hosts);

}  // namespace shoal::cli::deploy
