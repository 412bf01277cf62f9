// FastPath installs the eBPF fast path (docs/adr/0019-the-ebpf-fast-path.md) on the host's clear
// overlays, except for the ingress network and those whose transport is changing. If it is
// disabled, it removes what an earlier process installed.
//
// The overlays work without it, so a failure is no problem of the pass: FastPath logs it once,
// removes everything, and tries again later. It follows notifications on its own sockets, and sends
// requests only about links that have changed. It needs nothing about remote endpoints.
//
// Only the data plane's thread uses this class.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "worker/kernel/handles.h"
#include "worker/overlay/attach/data_plane.h"

namespace shoal::worker {

class FastPath {
 public:
  // Both arguments must outlive this object. Its destruction leaves the kernel as it is.
  FastPath(const DataPlaneOptions& options, const vxlan::NamespaceFd& host);
  ~FastPath();

  // Call this at the end of every pass. It adds to `result` only if it cannot remove something.
  void ensure(const WorkerState& state, std::map<NetworkId, OverlayHandle>& overlays,
              PassResult& result);

 private:
  struct Installed;

  Status install(const WorkerState& state);
  Status follow_host(const WorkerState& state);
  Status follow_overlays(const WorkerState& state, const std::vector<const OverlayNetwork*>& wanted,
                         std::map<NetworkId, OverlayHandle>& overlays);
  Status withdraw(const NetworkId& network, OverlayHandle& overlay);
  Status remove_all();

  const DataPlaneOptions& options_;
  const vxlan::NamespaceFd& host_;
  std::unique_ptr<Installed> installed_;
  std::set<NetworkId> withdrawn_;  // These overlays are known to hold no part of it.
  bool removed_ = false;           // The kernel is known to hold no part of the fast path.
  std::string failure_;            // This was logged last.
  Instant retry_at_;
  Duration retry_delay_{};
};

}  // namespace shoal::worker
