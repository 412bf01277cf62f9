// The options of macvlan and ipvlan networks, under Docker's names, and one of Shoal's own:
//
//     parent                               eth0, or eth0.100: the 802.1q link of that id upon eth0
//     macvlan_mode                         bridge, private, vepa, passthru
//     ipvlan_mode, ipvlan_flag             l2, l3, l3s; bridge, private, vepa
//     shoal.host_shim                      the host has a link beside the endpoints'
//     com.docker.network.driver.mtu        of the endpoints; without: the parent's
//     com.docker.network.container_iface_prefix
//
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "vxlan/model/model.h"

namespace shoal::worker {

// The kernel's numbers (linux/if_link.h).
enum class MacvlanMode : uint32_t { kPrivate = 1, kVepa = 2, kBridge = 4, kPassthru = 8 };
enum class IpvlanMode : uint32_t { kL2 = 0, kL3 = 1, kL3s = 2 };
enum class IpvlanFlag : uint16_t { kBridge = 0, kPrivate = 1, kVepa = 2 };

struct ParentOptions {
  std::string parent;  // empty: none, endpoints reach each other alone
  std::string base;    // what `parent` would be upon as the 802.1q link `vlan`; 0: it is none
  uint16_t vlan = 0;
  MacvlanMode macvlan = MacvlanMode::kBridge;
  IpvlanMode ipvlan = IpvlanMode::kL2;
  IpvlanFlag flag = IpvlanFlag::kBridge;
  bool host_shim = false;
  uint32_t mtu = 0;  // in bytes; 0: the parent's
  std::string ifname_prefix = "eth";

  friend bool operator==(const ParentOptions&, const ParentOptions&) = default;
};

// `kind`: kMacvlan or kIpvlan. kInvalidArgument for a bad value. Other keys are ignored.
Result<ParentOptions> parse_parent_options(vxlan::LinkKind kind,
                                           const std::map<std::string, std::string>& options);
std::vector<std::string_view> parent_option_names(vxlan::LinkKind kind);

}  // namespace shoal::worker
