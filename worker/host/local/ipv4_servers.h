// Finds the servers on overlays that listen only on IPv4, although a mapping publishes their port
// on an IPv6 address. The relay serves such a port. For any other server the kernel forwards it,
// which keeps the client's address.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/types/lifetime.h"
#include "worker/host/local/ports.h"

namespace shoal::worker {

// Returns the endpoint's mappings that name an IPv6 address.
std::vector<PortSpec> relayable_mappings(const manager::Endpoint& endpoint);

class Ipv4Servers {
 public:
  // `changed` is called when kernel_forwards() has another result for a namespace.
  Ipv4Servers(LocalPorts& ports, std::function<void(const NamespaceRef&)> changed);

  // Replaces the mappings of a namespace. Without any, the namespace is no longer examined.
  void watch(const NamespaceRef& space, std::vector<PortSpec> mappings);
  // Returns `forwards` without those that the relay serves.
  std::vector<vxlan::PortForward> kernel_forwards(const NamespaceRef& space,
                                                  std::vector<vxlan::PortForward> forwards) const;

 private:
  struct Watched {
    NamespaceRef space;
    std::vector<PortSpec> mappings;
    std::vector<PortSpec> relayed;
    bool asking = false;
  };

  void examine_all();
  void examined(const std::string& key, const Result<vxlan::ServerPorts>& servers);

  LocalPorts& ports_;
  const std::function<void(const NamespaceRef&)> changed_;
  std::map<std::string, Watched> watched_;  // by space_key()
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace shoal::worker
