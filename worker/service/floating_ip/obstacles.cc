#include "worker/service/floating_ip/obstacles.h"

#include <algorithm>
#include <optional>

#include "worker/service/backends.h"

namespace shoal::worker {
namespace {

// Returns an empty string if nothing blocks all ports of the service alike.
std::string_view service_obstacle(const Ip& address, const ServiceView& service,
                                  const MeshCondition& mesh, const std::set<NodeId>& missing,
                                  const PeerReach& reach) {
  if (mesh.faults.unconfigured) return "the routing mesh cannot be configured";
  if (mesh.faults.ipv4_only && address.is_v6()) return "the routing mesh has no IPv6";
  if (mesh.faults.unfiltered && service.policy.published && !service.policy.audit) {
    return "the filter for shoal.allow.published cannot be installed";
  }
  if (mesh.unforwarded.contains(address)) return "IP forwarding is off";
  const bool reaches = std::ranges::any_of(service.backends, [&](const auto& backend) {
    return !backend.withdrawn && !missing.contains(backend.node) &&
           reach.of(backend.node, mesh.network) != Reachability::kUnreachable;
  });
  return reaches ? "" : "the paths to all tasks are broken";
}

std::optional<FloatingIpObstacle> port_obstacle(const Ip& address, const ServiceView& service,
                                                const MeshCondition& mesh) {
  FloatingIpObstacle out;
  for (const PublishedFlow& flow : flows_at(address, service)) {
    if (mesh.faults.taken.contains({address.family(), flow.protocol, flow.published}) ||
        mesh.faults.taken.contains({address.family(), flow.protocol, flow.published, address})) {
      out.reason = "another program has a published port";
    } else if (mesh.firewalled.contains(flow)) {
      out.reason = "the host firewall drops a published port";
    } else {
      out.all_ports = false;
    }
  }
  return out.reason.empty() ? std::nullopt : std::optional(out);
}

}  // namespace

std::vector<PublishedFlow> flows_at(const Ip& address, const ServiceView& service) {
  std::vector<PublishedFlow> out;
  for (const manager::ServicePort& port : service.ports) {
    const Ip bound = port.address.value_or(address);
    if (bound == address || (bound.is_unspecified() && bound.family() == address.family())) {
      out.push_back({address, static_cast<uint8_t>(port.protocol), port.published, port.target});
    }
  }
  return out;
}

FloatingIpObstacles find_obstacles(const std::vector<const ServiceView*>& services,
                                   const MeshCondition& mesh, const std::set<NodeId>& missing,
                                   const PeerReach& reach) {
  FloatingIpObstacles out;
  for (const ServiceView* service : services) {
    if (!has_reachable_backend(*service, missing)) continue;
    for (const Ip& address : service->floating) {
      const std::string_view reason = service_obstacle(address, *service, mesh, missing, reach);
      const std::optional<FloatingIpObstacle> obstacle =
          reason.empty() ? port_obstacle(address, *service, mesh) : FloatingIpObstacle{reason};
      if (obstacle) out[{address, service->id}] = *obstacle;
    }
  }
  return out;
}

FloatingIpObstacles ObstacleDamper::update(const FloatingIpObstacles& found,
                                           const std::set<Ip>& held, Instant now) {
  std::erase_if(entries_, [&](const auto& item) {
    return !found.contains(item.first) &&
           (held.contains(item.first.first) || now >= item.second.last_seen + kStandbyRecovery);
  });
  for (const auto& [key, obstacle] : found) {
    Entry& entry = entries_.try_emplace(key, Entry{.first_seen = now}).first->second;
    entry.obstacle = obstacle;
    entry.last_seen = now;
  }
  FloatingIpObstacles out;
  for (auto& [key, entry] : entries_) {
    if (!held.contains(key.first) || now >= entry.first_seen + kHolderGrace) entry.reported = true;
    if (entry.reported) out.emplace(key, entry.obstacle);
  }
  return out;
}

}  // namespace shoal::worker
