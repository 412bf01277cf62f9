#include "worker/host/drivers/parent_options.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>
#include <vector>

#include "base/codec/nearest.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "worker/host/drivers/option_values.h"

namespace shoal::worker {
namespace {

using vxlan::LinkKind;

constexpr uint32_t kLargestVlan = 4094;  // IEEE 802.1Q; 0 and 4095 are no VLANs

template <typename T>
struct Choice {
  std::string_view name;
  T value;
};
constexpr std::array<Choice<MacvlanMode>, 4> kMacvlanModes = {
    {{"bridge", MacvlanMode::kBridge},
     {"private", MacvlanMode::kPrivate},
     {"vepa", MacvlanMode::kVepa},
     {"passthru", MacvlanMode::kPassthru}}};
constexpr std::array<Choice<IpvlanMode>, 3> kIpvlanModes = {
    {{"l2", IpvlanMode::kL2}, {"l3", IpvlanMode::kL3}, {"l3s", IpvlanMode::kL3s}}};
constexpr std::array<Choice<IpvlanFlag>, 3> kIpvlanFlags = {{{"bridge", IpvlanFlag::kBridge},
                                                             {"private", IpvlanFlag::kPrivate},
                                                             {"vepa", IpvlanFlag::kVepa}}};

template <typename T, size_t kCount>
Status choose(std::string_view key, std::string_view value,
              const std::array<Choice<T>, kCount>& choices, T& out) {
  std::array<std::string_view, kCount> names;
  for (size_t i = 0; i < kCount; ++i) {
    if (choices[i].name == value) {
      out = choices[i].value;
      return ok_status();
    }
    names[i] = choices[i].name;
  }
  const std::string meant(likely_meant(value, names));
  return bad_option(key, value,
                    (meant.empty() ? "valid" : "did you mean \"" + meant + "\"? Valid") +
                        " values: " + shoal::join(names, ", "));
}

// What ends in a point and digits names an 802.1q link. Whether it is there already is the kernel's
// to know.
Status parse_parent(std::string_view key, std::string_view value, ParentOptions& out) {
  out.parent = SHOAL_TRY(parse_ifname_option(key, value, kLongestIfname));
  const size_t point = value.rfind('.');
  if (point == std::string_view::npos || point == 0 || point + 1 == value.size())
    return ok_status();
  const std::string_view id = value.substr(point + 1);
  if (id.find_first_not_of("0123456789") != std::string_view::npos) return ok_status();
  const uint32_t number = parse_number<uint32_t>(id).value_or(0);
  if (number == 0 || number > kLargestVlan || id.front() == '0') {
    return bad_option(
        key, value,
        "expected a VLAN ID from 1 to " + std::to_string(kLargestVlan) + ", as in eth0.100");
  }
  out.base = value.substr(0, point);
  out.vlan = static_cast<uint16_t>(number);
  return ok_status();
}

struct Known {
  std::string_view key;
  LinkKind kind;  // kOther: of both
  Status (*parse)(std::string_view key, std::string_view value, ParentOptions& out);
};

constexpr std::array<Known, 7> kKnown = {{
    {"parent", LinkKind::kOther, parse_parent},
    {"macvlan_mode", LinkKind::kMacvlan,
     [](std::string_view key, std::string_view value, ParentOptions& out) {
       return choose(key, value, kMacvlanModes, out.macvlan);
     }},
    {"ipvlan_mode", LinkKind::kIpvlan,
     [](std::string_view key, std::string_view value, ParentOptions& out) {
       return choose(key, value, kIpvlanModes, out.ipvlan);
     }},
    {"ipvlan_flag", LinkKind::kIpvlan,
     [](std::string_view key, std::string_view value, ParentOptions& out) {
       return choose(key, value, kIpvlanFlags, out.flag);
     }},
    {"shoal.host_shim", LinkKind::kOther,
     [](std::string_view key, std::string_view value, ParentOptions& out) -> Status {
       out.host_shim = SHOAL_TRY(parse_bool_option(key, value));
       return ok_status();
     }},
    {"com.docker.network.driver.mtu", LinkKind::kOther,
     [](std::string_view key, std::string_view value, ParentOptions& out) -> Status {
       out.mtu = SHOAL_TRY(parse_mtu_option(key, value));
       return ok_status();
     }},
    {"com.docker.network.container_iface_prefix", LinkKind::kOther,
     [](std::string_view key, std::string_view value, ParentOptions& out) -> Status {
       out.ifname_prefix = SHOAL_TRY(parse_ifname_option(key, value, kLongestIfnamePrefix));
       return ok_status();
     }},
}};

}  // namespace

std::vector<std::string_view> parent_option_names(LinkKind kind) {
  std::vector<std::string_view> names;
  for (const Known& known : kKnown) {
    if (known.kind == kind || known.kind == LinkKind::kOther) names.push_back(known.key);
  }
  return names;
}

Result<ParentOptions> parse_parent_options(LinkKind kind,
                                           const std::map<std::string, std::string>& options) {
  ParentOptions out;
  for (const Known& known : kKnown) {
    if (known.kind != kind && known.kind != LinkKind::kOther) continue;
    const auto given = options.find(std::string(known.key));
    if (given != options.end()) SHOAL_TRY(known.parse(known.key, given->second, out));
  }
  return out;
}

}  // namespace shoal::worker
