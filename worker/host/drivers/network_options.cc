#include "worker/host/drivers/network_options.h"

#include "model/network_options.h"
#include "worker/host/drivers/bridge_options.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/drivers/option_values.h"
#include "worker/host/drivers/parent_options.h"

namespace shoal::worker {

Status read_family_options(manager::NetworkSpec& spec) {
  for (const auto& [key, value] : spec.options) {
    if (key != kEnableIpv4Option && key != kEnableIpv6Option) continue;
    const bool enabled = SHOAL_TRY(parse_bool_option(key, value));
    if (key == kEnableIpv4Option && !enabled) spec.no_ipv4 = true;
    if (key == kEnableIpv6Option && enabled && !spec.no_ipv6) spec.ipv6 = true;
  }
  return ok_status();
}

std::vector<std::string> creation_warnings(const manager::NetworkSpec& spec) {
  // A plugin has its own options, and those of a config-only network are for any driver.
  if (spec.config_only || is_plugin(spec.driver)) return manager::ipam_warnings(spec);
  const auto kind = spec.driver == "ipvlan" ? vxlan::LinkKind::kIpvlan : vxlan::LinkKind::kMacvlan;
  const bool bridge = spec.driver == "bridge";
  std::vector<std::string_view> known = bridge ? bridge_option_names() : parent_option_names(kind);
  known.insert(known.end(), {kEnableIpv4Option, kEnableIpv6Option});
  std::vector<std::string> out = manager::ignored_options(spec, known);
  if (spec.swarm_scope && !bridge && spec.options.contains("parent")) {
    out.emplace_back(
        "each node allocates addresses by itself, so containers on different nodes can get the "
        "same address: give each node its own --ip-range with --config-only and --config-from");
  }
  return out;
}

}  // namespace shoal::worker
