// Reads the flow records of shoal.allow.out and shoal.allow.published from the host's namespace
// (vxlan/filter/edge_table.h), and attributes them to workloads.
//
// A record counts connections: the first packet of a connection that passed, and every attempt that
// was denied. A connection that is older than the policy counts once, with its next packet.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/types/id.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "model/objects.h"
#include "vxlan/netlink/namespace.h"
#include "worker/host/publish/publish.h"

namespace shoal::worker {

// The workload or the service whose policy judged a flow.
struct EdgeOwner {
  manager::ServiceId service;  // empty for a standalone container
  EndpointId endpoint;         // one of the workload's endpoints; empty for the routing mesh
  std::string name;            // the endpoint's name, or the service's for the routing mesh
  std::vector<PortBinding> ports;

  friend bool operator==(const EdgeOwner&, const EdgeOwner&) = default;
};

// LocalNetworks::edge_owners() returns this. It is empty if nothing is recorded on this host.
struct EdgeOwners {
  std::map<Ip, EdgeOwner> workloads;  // by each address on a bridge
  // The key is the protocol, the published port, and its address if it has a single one.
  std::map<std::tuple<uint8_t, uint16_t, std::optional<Ip>>, EdgeOwner> mesh;

  const EdgeOwner* mesh_owner(uint8_t protocol, const HostPort& at) const;
  bool empty() const { return workloads.empty() && mesh.empty(); }
};

struct EdgeFlow {
  enum class Direction : uint8_t { kOut, kPublished };
  enum class Verdict : uint8_t { kAllowed, kDenied, kWouldDeny };

  Direction direction = Direction::kOut;
  Verdict verdict = Verdict::kAllowed;
  manager::ServiceId service;  // These three are the owner's.
  EndpointId endpoint;
  std::string name;
  Ip peer;               // the destination for kOut, and the client for kPublished
  uint8_t protocol = 0;  // the IP protocol number
  uint16_t port = 0;     // the destination's, or the published one; 0 unless TCP, UDP or SCTP
  // This is cumulative. It restarts when the record expires or the table is repaired.
  uint64_t count = 0;
  Duration age{};  // since the record last counted
};

struct EdgeFlows {
  std::vector<EdgeFlow> flows;  // No two differ only in `count` and `age`.
  bool full = false;            // A set of records has no room, so flows may be missing.
};

// Blocks, and may run on any thread. It leaves out the records that have no owner.
Result<EdgeFlows> read_edge_flows(const vxlan::NamespaceFd& host, const EdgeOwners& owners);

}  // namespace shoal::worker
