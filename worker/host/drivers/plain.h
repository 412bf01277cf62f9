// PlainDriver: the kinds of network that make nothing. Of two every host has one each: "host", this
// host's own namespace, and "null", a namespace with its loopback alone. Templates, the
// configuration of other networks, are called "null" too, as by Docker, and have no endpoints.
#pragma once

#include "worker/host/drivers/driver.h"

namespace shoal::worker {

class PlainDriver final : public Driver {
 public:
  enum class Kind { kHost, kNull, kTemplate };
  explicit PlainDriver(Kind kind) : kind_(kind) {}

  std::string_view name() const override { return kind_ == Kind::kHost ? "host" : "null"; }
  size_t most_endpoints() const override { return SIZE_MAX; }
  bool gives_addresses() const override { return false; }
  Status validate(const manager::NetworkSpec&) const override { return ok_status(); }
  vxlan::DesiredHostNetwork network(const manager::Network& network) const override;
  vxlan::DesiredEndpoint endpoint(const manager::Network& network,
                                  const Placement& placement) const override;
  Ip publishes_at(const manager::Network&) const override { return {}; }
  bool leads_out(const manager::Network&) const override { return false; }
  std::vector<std::string> explain(const manager::Network& network) const override;

 private:
  const Kind kind_;
};

}  // namespace shoal::worker
