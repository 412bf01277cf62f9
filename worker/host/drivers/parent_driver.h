// ParentDriver: macvlan and ipvlan. Endpoints are links upon an interface of the host and so on its
// own physical network, with addresses of that; the host's packet filter has no part in it, nor has
// the host itself unless a shim is asked for.
//
// Without a parent endpoints reach each other alone, by the rules of the mode. Docker takes a dummy
// link for that, which not every kernel has; here it is a bridge that the host is deaf on.
#pragma once

#include "worker/host/drivers/driver.h"
#include "worker/host/drivers/parent_options.h"

namespace shoal::worker {

class ParentDriver final : public Driver {
 public:
  // The auxiliary address that is the shim's; chosen when none is given.
  static constexpr std::string_view kHostAddress = "host";

  explicit ParentDriver(vxlan::LinkKind kind) : kind_(kind) {}

  std::string_view name() const override { return vxlan::child_kind(kind_); }
  // Of one parent: far below the kernel's 65,534 of ipvlan.
  size_t most_endpoints() const override { return 4096; }
  Status validate(const manager::NetworkSpec& spec) const override;
  Status complete(manager::Network& network) const override;
  Status beside(const manager::Network& network, const manager::Network& other) const override;
  vxlan::DesiredHostNetwork network(const manager::Network& network) const override;
  vxlan::DesiredEndpoint endpoint(const manager::Network& network,
                                  const Placement& placement) const override;
  Ip publishes_at(const manager::Network&) const override { return {}; }
  Status may_publish(const manager::Network& network) const override;
  bool leads_out(const manager::Network& network) const override { return !network.spec.internal; }
  bool has_macs(const manager::Network& network) const override;
  std::vector<std::string> explain(const manager::Network& network) const override;

 private:
  ParentOptions options_of(const manager::Network& network) const;
  vxlan::ParentConfig config_of(const ParentOptions& options) const;
  // Whether endpoints reach each other without the world's help.
  bool keeps_apart(const ParentOptions& options) const;
  bool routes(const ParentOptions& options) const;  // ipvlan's l3 and l3s
  Status check_shim(const manager::NetworkSpec& spec, const ParentOptions& options) const;

  const vxlan::LinkKind kind_;
};

}  // namespace shoal::worker
