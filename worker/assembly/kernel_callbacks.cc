#include "worker/assembly/kernel_callbacks.h"

#include <utility>

#include "base/runtime/log.h"
#include "worker/assembly/assembly.h"
#include "worker/assembly/path_monitor.h"

namespace shoal::worker {

KernelCallbacks kernel_callbacks(Assembly& assembly,
                                 const std::function<void(std::function<void()>)>& deliver) {
  const auto while_running = [&assembly, &deliver](auto handler) {
    return [&assembly, deliver, handler](auto... values) {
      deliver([&assembly, handler, ... values = std::move(values)]() mutable {
        if (assembly.running()) handler(assembly, std::move(values)...);
      });
    };
  };
  using Problems = std::vector<std::string>;
  KernelCallbacks out;
  out.overlays.on_endpoint_gone =
      while_running([](Assembly& to, const EndpointId& id, const std::string& reason) {
        to.worker().on_endpoint_gone(id, reason);
      });
  out.overlays.on_problems = while_running(
      [](Assembly& to, Problems found) { to.worker().kernel().set_problems(std::move(found)); });
  out.overlays.on_drops = while_running([](Assembly& to, std::map<std::string, uint64_t> drops) {
    to.worker().kernel().set_drops(std::move(drops));
  });
  out.overlays.on_groups =
      while_running([](Assembly& to, const NetworkId& network, const GroupSet& groups) {
        to.worker().lan().on_groups(network, groups);
      });
  out.overlays.on_sightings = while_running([](Assembly& to, const std::vector<Sighting>& seen) {
    to.worker().lan().on_sightings(seen);
  });
  out.overlays.on_tunnel_paths = while_running([](Assembly& to, TunnelPaths tunnel) {
    to.session().report_tunnel(tunnel.paths);
    to.worker().sites().set_tunnel_paths(std::move(tunnel));
  });
  out.overlays.on_probe_targets = while_running(
      [](Assembly& to, const ProbeTargets& targets) { to.paths()->set_targets(targets); });
  out.overlays.on_repair = [](size_t repairs) {
    log::warn("data_plane", "repaired kernel state changed by another process changes={}", repairs);
  };
  out.vips.on_problems = while_running(
      [](Assembly& to, Problems found) { to.worker().services().set_problems(std::move(found)); });
  out.mesh.on_problems =
      while_running([](Assembly& to, Problems found) { to.mesh().on_problems(std::move(found)); });
  out.mesh.on_faults = [&assembly, deliver](MeshFaults faults) {
    deliver([&assembly, faults = std::move(faults)] { assembly.mesh().on_faults(faults); });
  };
  return out;
}

}  // namespace shoal::worker
