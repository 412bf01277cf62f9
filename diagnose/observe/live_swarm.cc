#include "diagnose/observe/live_swarm.h"

#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "vxlan/crypt/node_tunnel.h"
#include "worker/host/hostnet/port_owner.h"

namespace shoal::diagnose {

bool is_swarm_running() {
  const auto has_port = [](const Ip& any) {
    return worker::find_port_owner(PortProtocol::kUdp, any, kStandardPorts.gossip)
        .starts_with("dockerd");
  };
  return has_port(Ip()) || has_port(Ip::v6({}));
}

bool has_hosted_swarm(const std::string& state_dir, uint16_t own_gossip_port) {
  const std::string marker = state_dir + "/docker-swarm-seen";
  if (std::error_code error; std::filesystem::exists(marker, error)) return true;
  if (own_gossip_port == kStandardPorts.gossip || !is_swarm_running()) return false;
  log::info("node", "found a Docker Swarm on this host");
  if (const Status written = write_file_atomic(marker, "", 0600); !written) {
    log::warn("node", "cannot record that this host has run Swarm error={}",
              written.error().message);
  }
  return true;
}

std::string port_notice(NodePorts ports) {
  if (ports.gossip == kStandardPorts.gossip || !is_swarm_running()) return {};
  return "This host is also in a Docker Swarm, which keeps its ports. Shoal uses these instead:\n"
         "\n    " +
         std::to_string(ports.cluster) + "/tcp for cluster management\n    " +
         std::to_string(ports.gossip) + "/tcp and " + std::to_string(ports.gossip) +
         "/udp for gossip\n\nFirewalls between the nodes must let them pass, and " +
         std::to_string(vxlan::kTunnelPort) + "/udp for encrypted networks.\n";
}

}  // namespace shoal::diagnose
