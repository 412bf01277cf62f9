// Connects the reports of the three reconcile loops to the parts of an Assembly. The daemon and the
// cluster simulator both start their loops with these options.
#pragma once

#include <functional>

#include "worker/overlay/attach/data_plane.h"
#include "worker/service/balance/balancer.h"
#include "worker/service/ingress/ingress_plane.h"

namespace shoal::worker {

class Assembly;

// Only the callbacks are set. The caller adds the settings.
struct KernelCallbacks {
  DataPlaneOptions overlays;
  BalancerOptions vips;
  IngressPlaneOptions mesh;
};

// `deliver` runs its argument on the strand. The callbacks may run before the assembly starts and
// after it stops, but the assembly must outlive what they delivered.
KernelCallbacks kernel_callbacks(Assembly& assembly,
                                 const std::function<void(std::function<void()>)>& deliver);

}  // namespace shoal::worker
