// ProbePorts prepares overlays for the path checks, and publishes the paths that are ready.
//
// In an overlay that carries probes, this node's probe MAC is a local address of br0, so that no
// probe reaches a workload. Probes leave directly by vxlan0 or tunnel0. Bridged frames never pass
// br0 itself, so a socket there costs the workloads nothing. The routing mesh does pass br0 of the
// ingress network, where the socket therefore listens on a macvlan interface.
//
// A failure here leaves the paths unchecked, and never affects the overlay. Single-threaded; the
// Engine owns it.
#pragma once

#include <map>
#include <set>

#include "worker/kernel/handles.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/attach/path_mtu.h"
#include "worker/overlay/paths/ready_probes.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {

class ProbePorts {
 public:
  // `options` and `paths` outlive this.
  ProbePorts(const DataPlaneOptions& options, const PathMtu& paths)
      : options_(options), paths_(paths) {}

  // Updates the paths to check. `link_mtu` is 0 if it is not known.
  void follow(const OverlayModels& models, uint32_t link_mtu, bool paths_changed);
  // Call this after the overlays' own state was applied. `changed` says whether another process
  // may have changed an overlay.
  void ensure(const NodeId& self, std::map<NetworkId, OverlayHandle>& overlays,
              const std::function<bool(const NetworkId&)>& changed);
  // Closes the socket of an overlay that is about to be removed.
  void release(const NetworkId& network);

 private:
  void complete(ProbeTarget& target) const;
  Status open(const Mac& mac, const ProbeTarget& target, OverlayHandle& overlay) const;

  const DataPlaneOptions& options_;
  const PathMtu& paths_;
  uint32_t link_mtu_ = 0;
  Ip local_;  // the data path address
  ReadyProbes probes_;
  std::map<NetworkId, bool> ports_;  // whether each works
};

}  // namespace shoal::worker
