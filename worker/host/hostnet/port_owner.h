// Who has a port of this host: looked for in /proc, where every process's descriptors are. Slow on
// a busy host (tens of milliseconds), so asked on refusals alone.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "worker/host/publish/publish.h"

namespace shoal::worker {

// "nginx (pid 4242)", or empty when it cannot be told. A socket on the unspecified address has the
// port of all its family's; one of IPv6 may have IPv4's too.
std::string find_port_owner(PortProtocol protocol, const Ip& ip, uint16_t port);

// Records who holds ports that this process has bound for publishing. The routing mesh and the
// endpoints bind theirs on different threads, and /proc would only name the daemon for both.
//
// Thread rule: any thread. Claims belong to the network namespace of the thread that makes them.
class PortClaim {
 public:
  PortClaim(std::string holder, std::vector<PortBinding> bindings);
  ~PortClaim();
  PortClaim(const PortClaim&) = delete;
  PortClaim& operator=(const PortClaim&) = delete;

  void rename(std::string holder);
  // Returns the holder of a claim in this namespace that conflicts with `binding`, or "".
  static std::string find_holder(const PortBinding& binding);

 private:
  std::string holder_;  // guarded by the mutex of all claims
  const std::vector<PortBinding> bindings_;
  const uint64_t netns_;
};

// These two describe the calling thread's network namespace.
// Returns the range from which the kernel picks the local ports of outgoing connections.
PortRange ephemeral_ports();
// Returns the local ports that connected sockets have and no server has.
std::set<uint16_t> client_ports(PortProtocol protocol);

}  // namespace shoal::worker
