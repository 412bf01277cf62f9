// Says which of the overlays' two ports a cluster needs. A cluster without an overlay needs the
// port that its first overlay will use.
#pragma once

#include "worker/assembly/worker.h"

namespace shoal::diagnose {

struct OverlayPorts {
  bool vxlan = false;
  bool tunnel = false;
};

inline OverlayPorts needed_overlay_ports(const worker::Worker& worker) {
  const OverlayPorts used{worker.catalogue().has_clear_overlay(),
                          worker.catalogue().has_encrypted_network()};
  const auto& cluster = worker.cluster();
  if (used.vxlan || used.tunnel || !cluster) return used;
  return {!cluster->encrypt_by_default, cluster->encrypt_by_default};
}

}  // namespace shoal::diagnose
