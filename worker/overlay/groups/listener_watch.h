// ListenerWatch finds the multicast listeners of this host's overlays, and reports them through
// DataPlaneOptions::on_groups. It is the shell around Listeners.
//
// A packet socket on each overlay's br0 receives IGMP and MLD reports and sends queries. With each
// check it also reads the groups from the endpoint's kernel, because a workload's firewall may drop
// queries. The bridge's own snooping stays off, so delivery within the host is unchanged.
//
// The Engine's thread calls ensure(). The sockets are served by a separate thread, which starts
// with the first overlay, so that a flood of reports cannot delay an attach.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "worker/kernel/handles.h"
#include "worker/overlay/attach/data_plane.h"

namespace shoal::worker {

class ListenerWatch {
 public:
  // `options` outlives this.
  explicit ListenerWatch(const DataPlaneOptions& options);
  ~ListenerWatch();

  // Watches the overlays that replicate, and no others. `changed` says whether an overlay's bridge
  // may have been recreated.
  void ensure(const WorkerState& state, std::map<NetworkId, OverlayHandle>& overlays,
              const std::function<bool(const NetworkId&)>& changed);

 private:
  struct Socket;
  struct Targets {
    std::map<NetworkId, std::shared_ptr<const Socket>> sockets;  // null: it cannot be opened
    SharedList<LocalEndpoint> endpoints;                         // of all networks
  };
  class Thread;

  static Result<std::shared_ptr<const Socket>> open(OverlayHandle& overlay,
                                                    const std::shared_ptr<const Socket>& old);

  const DataPlaneOptions& options_;
  Targets targets_;
  std::unique_ptr<Thread> thread_;
};

}  // namespace shoal::worker
