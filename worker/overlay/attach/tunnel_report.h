// TunnelReport passes the tunnel's paths to DataPlaneOptions::on_tunnel_paths, with nodes in place
// of keys. Single-threaded; the Engine owns it.
#pragma once

#include "vxlan/crypt/node_tunnel.h"
#include "worker/overlay/attach/data_plane.h"

namespace shoal::worker {

class TunnelReport {
 public:
  // `options` outlives this.
  explicit TunnelReport(const DataPlaneOptions& options) : options_(options) {}

  // `status` is empty while the tunnel does not run.
  void send(const WorkerState& state, const vxlan::TunnelStatus& status);

 private:
  const DataPlaneOptions& options_;
  bool had_peers_ = false;
};

}  // namespace shoal::worker
