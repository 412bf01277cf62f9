// VpnLink is the TUN device of `shoal vpn`, with its addresses and routes. The kernel removes all
// three when the process ends.
#pragma once

#include <string>
#include <vector>

#include "base/codec/vpn_messages.h"
#include "base/runtime/unique_fd.h"

namespace shoal::cli {

class VpnLink {
 public:
  static Result<VpnLink> create(const std::string& name);

  int device() const { return device_.get(); }
  // Fails if the machine has another use for one of the overlay's subnets.
  Status check(const VpnState& state) const;
  // Sets the MTU and the routes. It leaves out IPv6 if the machine has that off.
  Status configure(const VpnState& state);
  const std::vector<Prefix>& routes() const { return routes_; }

 private:
  VpnLink(UniqueFd device, uint32_t index) : device_(std::move(device)), index_(index) {}

  UniqueFd device_;
  uint32_t index_;
  std::vector<Prefix> routes_;
};

}  // namespace shoal::cli
