// The state of a host's kernel. It outlives the daemon, and the simulated clients' requests follow
// it. No query has a side effect.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "worker/types/state.h"

namespace shoal::cluster_sim {

struct KernelTables {
  struct Namespace {
    worker::NamespaceRef ref;
    std::map<Ip, std::vector<Ip>> vips;  // the backends of each virtual IP
  };

  // Creates the network namespace with this name, unless it exists.
  worker::NamespaceRef add_namespace(const std::string& name);
  // The namespace takes its interfaces along.
  void remove_namespace(const worker::NamespaceRef& space);
  bool has_namespace(const worker::NamespaceRef& space) const {
    return space.is_host() || namespaces.contains(space.inode);
  }
  // Forgets everything but the faults.
  void reboot();
  // Removes everything that belongs to a cluster.
  void clear_overlays();

  // These return where an overlay sends a remote IPv4 address to. The first may return null.
  const worker::RemoteEndpoint* route_to(const NetworkId& network, const Ip& address) const;
  std::optional<NodeId> node_of(const NetworkId& network, const Ip& address) const;
  std::optional<NodeId> node_of(const Ip& address) const {
    return node_of(ingress_network, address);
  }
  // Returns the IPv4 backends of a published port.
  std::vector<Ip> backends(uint16_t port) const;
  // Returns null if the address is no virtual IP in that namespace.
  const std::vector<Ip>* backends(const worker::NamespaceRef& space, const Ip& vip) const;
  bool has_interface(const NetworkId& network) const;
  // These three return false without the overlay. The first tells how the host sends. No simulated
  // host has ESP, so encrypted frames travel by the tunnel.
  bool is_encrypted(const NetworkId& network) const {
    const auto found = overlays.find(network);
    return found != overlays.end() && found->second.encrypted;
  }
  bool encrypts_probes(const NetworkId& network) const;
  bool accepts(const NetworkId& network, bool encrypted) const;
  // Whether the host has no interface on the network, or sends and accepts only such frames.
  bool uses_only(const NetworkId& network, bool encrypted) const {
    return !accepts(network, !encrypted) || !has_interface(network);
  }
  // Whether both hosts have the overlay, and one drops what the other sends.
  bool disagrees_with(const KernelTables& other, const NetworkId& network) const;

  // These two are faults.
  bool calls_fail = false;  // The kernel refuses every change, and keeps forwarding.
  // Another program binds these ports whenever no daemon holds them.
  std::set<uint16_t> taken_ports;

  std::map<uint64_t, Namespace> namespaces;  // by inode
  uint64_t last_inode = 0;
  std::function<void()> on_namespace_gone;  // The daemon that runs now sets it.
  std::function<void()> on_pass;            // The judge sets it, and it outlives a reboot.

  HostPort vtep;  // The overlays send from here.
  std::map<NetworkId, worker::OverlayNetwork> overlays;
  std::map<EndpointId, worker::LocalEndpoint> local;  // These have an interface.
  SharedList<worker::RemoteEndpoint> remote;          // sorted
  // An incomplete state lacks these remote addresses, but does not remove them.
  std::map<std::pair<NetworkId, Ip>, worker::RemoteEndpoint> leftovers;

  NetworkId ingress_network;
  std::optional<Ip> ingress_address;         // this node's own on the ingress network
  std::map<uint16_t, SharedList<Ip>> ports;  // the backends of each published port
  uint64_t sent_packets = 0;                 // The clients have sent these to other hosts.
};

}  // namespace shoal::cluster_sim
