// PluginDriver: networks that a program of somebody else makes (worker/host/plugins). It gives each
// endpoint an interface; of the network itself the host's namespace has nothing of ours.
#pragma once

#include "worker/host/drivers/driver.h"

namespace shoal::worker {

class PluginDriver final : public Driver {
 public:
  // What a plugin can have is its own business; this is what a host can.
  static constexpr size_t kMostEndpoints = 16384;

  std::string_view name() const override { return "plugin"; }
  size_t most_endpoints() const override { return kMostEndpoints; }
  Status validate(const manager::NetworkSpec& spec) const override;
  vxlan::DesiredHostNetwork network(const manager::Network& network) const override;
  // What the plugin answers to a join is added by worker/host/local.
  vxlan::DesiredEndpoint endpoint(const manager::Network& network,
                                  const Placement& placement) const override;
  Ip publishes_at(const manager::Network&) const override { return {}; }
  bool leads_out(const manager::Network& network) const override { return !network.spec.internal; }
  std::vector<std::string> explain(const manager::Network& network) const override;
};

}  // namespace shoal::worker
