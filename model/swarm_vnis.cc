#include "model/swarm_vnis.h"

#include <string>

namespace shoal::manager {

Status check_no_swarm_vnis(const Cluster& cluster, std::span<const Network* const> networks) {
  constexpr uint16_t kSwarmPort = 4789;
  constexpr Vni kFirstSwarmVni{4096};
  constexpr size_t kMaxNamed = 10;
  if (cluster.data_path_port != kSwarmPort) return ok_status();
  size_t count = 0;
  std::string names;
  for (const Network* network : networks) {
    if (network->is_removed() || network->vni < kFirstSwarmVni || network->vni >= kFirstUpperVni) {
      continue;
    }
    if (++count > kMaxNamed) continue;
    names += names.empty() ? "" : ", ";
    names += network->spec.name + " (" + std::to_string(network->vni.value) + ")";
  }
  if (count == 0) return ok_status();
  if (count > kMaxNamed) names += " and " + std::to_string(count - kMaxNamed) + " more";
  return conflict(
      "this host is in a Docker Swarm, which may use the same VXLAN IDs as these networks of the "
      "cluster: " +
      names +
      ". Both would lose traffic. New networks get other IDs. If Swarm uses other IDs or another "
      "port, pass --gossip-port 17946 to skip this check");
}

}  // namespace shoal::manager
