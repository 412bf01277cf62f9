// Chooses the MTU of an endpoint's interface. A workload may lower it, and keeps that value.
//
// The kernel holds the state that this needs, so it survives a restart. The port, which the
// workload cannot reach, has the MTU that Shoal applied last. An interface below that was lowered
// by its workload. While the network's MTU is at or below the workload's value, the port's alias
// holds that value: "shoal:<endpoint id> mtu=1300".
//
// A plan lowers the port before the interface and raises it afterwards, so that an interrupted plan
// never looks like a change by the workload.
#pragma once

#include <algorithm>
#include <string>

#include "base/types/number.h"
#include "vxlan/model/model.h"

namespace shoal::vxlan {

// RFC 8200, section 5. The kernel removes IPv6 from a link with a smaller MTU.
inline constexpr uint32_t kMinLinkMtuV6 = 1280;

struct MtuChoice {
  uint32_t inside = 0;  // 0: the interface is left alone
  std::string port_alias;
};

// `previous` is the network's MTU that was applied last, and `inside` is the interface's MTU.
// `port_alias` is the observed alias, which is empty for an endpoint without a port.
inline MtuChoice choose_mtu(const DesiredEndpoint& desired, uint32_t previous, uint32_t inside,
                            const std::string& port_alias) {
  const std::string plain = endpoint_alias(desired.id);
  const std::string noted = plain + " mtu=";
  uint32_t own = 0;
  if (port_alias.starts_with(noted)) {
    own = leading_number<uint32_t>(port_alias.substr(noted.size())).value_or(0);
  }
  // The note changes only with the network's MTU, so a workload's change causes no operation.
  if (previous == desired.mtu) {
    return {std::min(inside, desired.mtu), own == 0 ? plain : port_alias};
  }
  if (inside < previous) own = inside;
  if (own == 0) return {desired.mtu, plain};
  if (own < desired.mtu) return {own, plain};
  return {desired.mtu, noted + std::to_string(own)};
}

}  // namespace shoal::vxlan
