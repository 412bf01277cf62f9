// For tests: all that OverlayModels wants, as plain values.
#pragma once

#include <map>
#include <vector>

#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {

struct ModelSnapshot {
  std::vector<vxlan::DesiredOverlay> overlays;  // in the order of network IDs
  std::map<NetworkId, TunnelNetwork> tunnels;
  std::map<NetworkId, std::vector<vxlan::GuardMember>> guarded;
  EspNetworks esp;
  ProbeTargets probes;
  std::map<EndpointId, Error> endpoint_errors;
  std::vector<Error> problems;
};

inline ModelSnapshot snapshot_of(const OverlayModels& models) {
  ModelSnapshot out{.esp = models.wanted().esp, .probes = models.wanted().probes};
  models.report(out.endpoint_errors, out.problems);
  for (const auto& [id, model] : models.all()) {
    if (!model.used()) continue;
    out.overlays.push_back(model.whole());
    if (models.wanted().tunnels.contains(id)) out.tunnels.emplace(id, model.tunnel());
    for (const auto& [member, references] : model.guarded().all()) {
      out.guarded[id].push_back(member);
    }
  }
  return out;
}

// The result for a first state.
inline ModelSnapshot reconcile(const WorkerState& state, uint32_t link_mtu,
                               const std::map<Ip, uint32_t>& path_mtus = {}) {
  OverlayModels models;
  models.set_state(state);
  models.update(link_mtu, path_mtus);
  return snapshot_of(models);
}

}  // namespace shoal::worker
