// Translates between the membership core and the worker, for the daemon and the cluster simulator.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "node/membership/member.h"
#include "worker/assembly/assembly.h"

namespace shoal::node {

inline worker::NodeLocation location_of(const Identity& identity, const Underlay& underlay) {
  return {.is_manager = identity.is_manager(),
          .advertise = identity.advertise,
          .listen = identity.listen,
          .gossip_port = identity.gossip_port,
          .data_path = identity.data_path,
          .alternates = identity.alternates,
          .source = underlay.source,
          .mtu = underlay.mtu,
          .vtep = underlay.vtep};
}

// Returns the addresses that this node reports to the managers.
inline manager::NodeAddresses addresses_of(const Identity& identity) {
  return location_of(identity, {}).addresses();
}

// Returns the managers to call, with the leader first.
inline std::vector<HostPort> known_managers(const worker::Assembly& assembly) {
  std::vector<HostPort> out;
  const auto add = [&](std::optional<HostPort> address) {
    if (address) address = assembly.session().addresses().likeliest(*address);
    if (address && std::ranges::count(out, *address) == 0) out.push_back(*address);
  };
  add(assembly.session().manager());
  for (const HostPort& address : assembly.session().dialed_managers()) add(address);
  if (const auto& cluster = assembly.worker().cluster()) {
    for (const manager::Node& node : cluster->managers) add(node.addresses.control);
  }
  return out;
}

inline membership::SessionView session_view(const worker::Assembly& assembly) {
  const worker::SessionClient& client = assembly.session();
  membership::SessionView out{client.reachable(), assembly.session_status().error(),
                              client.dialed_managers(), known_managers(assembly),
                              client.fence().confirmed()};
  const worker::IdentityGuard& guard = client.identity_guard();
  const std::optional<HealthWarning> warning = guard.warning();
  if (guard.refused() && warning) out.refused_as_clone = conflict(warning->text());
  if (const auto& cluster = assembly.worker().cluster(); cluster && out.reachable) {
    const manager::Node& self = cluster->node;
    if (self.spec.role == manager::Role::kManager && self.raft_id == 0) {
      out.outside_raft_at = self.version;
    }
  }
  return out;
}

// The caller adds `health` and `own_manager`.
inline worker::AssemblyHooks hooks_for(membership::Member& member) {
  worker::AssemblyHooks hooks;
  hooks.on_cluster = [&member](const worker::ClusterInfo& cluster) {
    member.roles().want(cluster.node.spec.role);
  };
  hooks.on_standing = [&member](const worker::Standing& now) {
    member.steps().daemon.queue(
        [&member, now] { member.on_standing(now.accepted, now.may_manage); });
  };
  return hooks;
}

}  // namespace shoal::node
