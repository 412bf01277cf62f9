// What the nodes of an overlay report about it in addition to their endpoints: the multicast
// groups that they listen to, and the floating addresses that their endpoints hold.
//
//   data plane -> DataPlaneOptions::on_groups, on_sightings -> Worker -> gossip
//              -> WorkerState::groups, WorkerState::floating on every node of the network
//
// The Worker bounds the size and the rate of what it gossips. It withdraws a report when this node
// leaves the network. A report of a node that failed, or whose daemon restarts, stays in
// WorkerState as long as that node's endpoints do.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::worker {

// The multicast groups that the endpoints of one host listen to on one network.
struct GroupSet {
  // This many fit into one gossip entry. The Worker reports a larger set as `all`.
  static constexpr size_t kMaxGroups = 160;

  bool all = false;
  std::set<Mac> macs;  // Other nodes see this empty if `all` is set.

  friend bool operator==(const GroupSet&, const GroupSet&) = default;
};

// The groups of a node, which may be this one. A node has no entry if its first report has not
// arrived yet.
struct RemoteGroups {
  NetworkId network;
  NodeId node;  // RemoteEndpoint has its VTEP.
  GroupSet groups;

  friend bool operator==(const RemoteGroups&, const RemoteGroups&) = default;
};

// What the data plane saw of one local endpoint's use of reserved addresses.
struct Sighting {
  NetworkId network;
  EndpointId endpoint;
  // The addresses in the gratuitous ARPs and unsolicited NAs since the last sighting.
  std::map<Ip, Mac> announced;
  // All reserved addresses in the endpoint's namespace, each with the MAC of its interface. The MAC
  // is zero for an interface that is not on this network, such as the loopback interface.
  std::map<Ip, Mac> configured;
  // This is the first sighting of an endpoint that an earlier process attached. Its announcements
  // since that process exited are lost.
  bool adopted = false;
};

// The current holder of a reserved address.
struct FloatingAddress {
  NetworkId network;
  Ip address;
  EndpointId endpoint;
  std::string name;  // of the endpoint
  NodeId node;
  bool local = false;
  Mac endpoint_mac;
  Mac mac;  // `endpoint_mac`, or a virtual MAC that no endpoint has

  friend bool operator==(const FloatingAddress&, const FloatingAddress&) = default;
};

}  // namespace shoal::worker
