// The names and keys that a host's shoal-dataplane holds. They outlive the daemon by the hold time.
// No query has a side effect.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "worker/dns/policy/resolver.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::cluster_sim {

struct DataPlaneTables {
  // Returns the IPv4 addresses that DNS answers in that namespace.
  std::vector<Ip> resolve(const worker::NamespaceRef& space, std::string_view name) const;
  // The process has died, or its hold time has passed. A daemon that runs fills the tables again.
  void lose();

  worker::dns::NameTable names;
  std::map<std::string, worker::dns::View> views;  // by worker::space_key()
  // The tunnel talks only to these. It has none while no overlay of the host accepts its frames.
  std::map<NodeId, worker::TunnelHost> tunnel_peers;
  bool lost = false;  // No daemon has worked since the tables were lost.

  // The daemon that runs now sets these two.
  std::function<void()> on_names_lost;
  std::function<void()> on_tunnel_lost;
};

}  // namespace shoal::cluster_sim
