// Network carries packets between the simulated hosts, and knows which sockets are open on each.
// Delays and loss come from the gossip simulator's Net.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "model/security/policy.h"
#include "tests/sim/cluster/engine/process.h"
#include "tests/sim/gossip/net.h"
#include "worker/overlay/paths/probe_target.h"

namespace shoal::manager {
class DispatcherServer;
}

namespace shoal::cluster_sim {

class FakeGossipTransport;
class FakeMoveService;
class FakeProbeTransport;
class FakeRaftTransport;
class ManagerDaemon;

// These are the default ports. In faults and in passes(), each also stands for the port that a
// cluster uses instead.
inline constexpr uint16_t kClusterPort = 2377;
inline constexpr uint16_t kGossipPort = 7946;
inline constexpr uint16_t kDataPort = 4789;
inline constexpr uint16_t kTunnelPort = 7947;

struct ClusterPorts {
  uint16_t cluster = kClusterPort;
  uint16_t gossip = kGossipPort;
  uint16_t data = kDataPort;
};

class Network {
 public:
  // What the daemon of a host listens with. A pointer is null while its socket is closed.
  struct Sockets {
    bool powered = true;
    Ip address;
    uint16_t cluster_port = 0;  // of `manager`
    uint16_t gossip_port = 0;   // of `gossip`
    manager::Caller certificate;
    std::shared_ptr<Process> process;
    FakeGossipTransport* gossip = nullptr;
    FakeProbeTransport* probes = nullptr;
    FakeRaftTransport* raft = nullptr;
    FakeMoveService* moves = nullptr;
    ManagerDaemon* manager = nullptr;
    manager::DispatcherServer* dispatcher = nullptr;
    uint64_t session_bytes = 0;  // The daemon has received these as the client of session streams.
  };

  Network(World& world, size_t hosts);

  World& world() const { return world_; }
  size_t size() const { return hosts_.size(); }
  Sockets& host(HostIndex index) { return hosts_.at(index); }
  const Sockets& host(HostIndex index) const { return hosts_.at(index); }
  const Ip& address_of(HostIndex index) const { return host(index).address; }
  // Gives the host an address that no host has had. Its old address answers no more.
  void move(HostIndex host);
  // Returns the host that has the address, or once had it.
  HostIndex owner_of(const Ip& address) const;
  std::optional<HostIndex> host_at(const Ip& address) const;
  // A host keeps the nodes that it has been.
  void add_node(HostIndex host, const NodeId& node);
  std::optional<HostIndex> host_of(const NodeId& node) const {
    return host_probed_at(worker::probe_mac(node));
  }
  std::optional<HostIndex> host_probed_at(const Mac& probe_mac) const;

  // Whether packets of that port can travel in this direction. Single packets may still be lost.
  bool passes(HostIndex from, HostIndex to, uint16_t port) const;
  // Returns the delay of one packet, or nothing if it is dropped or lost.
  std::optional<Duration> transit(HostIndex from, HostIndex to, uint16_t port, size_t bytes);

  void block(HostIndex from, HostIndex to) { blocked_links_.emplace(from, to); }
  // Drops the packets of one port in both directions.
  void block_port(HostIndex host, uint16_t port) { blocked_ports_.emplace(host, port); }
  void set_loss(double share);
  double loss() const { return net_.model().loss; }
  void heal();

 private:
  World& world_;
  gossip::sim::Net net_;
  std::vector<Sockets> hosts_;
  std::vector<HostIndex> owners_;  // of each address, from the first one
  std::map<Mac, HostIndex> by_probe_mac_;
  std::set<std::pair<HostIndex, HostIndex>> blocked_links_;
  std::set<std::pair<HostIndex, uint16_t>> blocked_ports_;
};

}  // namespace shoal::cluster_sim
