#include "cli/client/containers/container_spec.h"

#include "base/types/number.h"
#include "cli/client/networks/endpoint_spec.h"
#include "model/settings/container_json.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

constexpr char kIfnameOption[] = "com.docker.network.endpoint.ifname";

// Returns the first of these flags that was given, or null. Each needs an endpoint of its own.
const char* given_endpoint_flag(const EndpointFlags& flags) {
  if (!flags.ip.empty()) return "--ip";
  if (!flags.aliases.empty()) return "--network-alias";
  if (!flags.mac.empty()) return "--mac-address";
  if (!flags.links.empty()) return "--link";
  if (!flags.ip6.empty()) return "--ip6";
  if (!flags.link_local.empty()) return "--link-local-ip";
  if (!flags.ifname.empty()) return "--ifname";
  if (flags.gateway_priority != 0) return "--gw-priority";
  return flags.driver_options.empty() ? nullptr : "--driver-opt";
}

Status add_endpoint(const EndpointFlags& flags, containers::ContainerSpec& spec) {
  common::EndpointSpec* const first = settings::first_endpoint(spec);
  if (first == nullptr) {
    const char* const flag = given_endpoint_flag(flags);
    if (flag == nullptr) return ok_status();
    return invalid_argument(std::string("conflicting options: ") + flag +
                            " has no effect with --network " + spec.network_mode() + ": remove it");
  }
  first->MergeFrom(endpoint_spec(flags));
  if (const std::string& ifname = flags.ifname; !ifname.empty()) {
    std::string& option = (*first->mutable_driver_options())[kIfnameOption];
    if (!option.empty() && option != ifname) {
      return invalid_argument("conflicting options: --ifname " + ifname + " and --driver-opt " +
                              kIfnameOption + "=" + option + ": remove one");
    }
    option = ifname;
  }
  return ok_status();
}

}  // namespace

Result<std::optional<uint64_t>> parse_tail(const std::string& text) {
  if (text == "all") return std::optional<uint64_t>();
  if (const auto lines = parse_number<uint64_t>(text)) return lines;
  return invalid_argument("invalid value \"" + text +
                          "\" for --tail: expected a number of lines, or all");
}

Result<containers::ContainerSpec> container_spec(const RunFlags& flags,
                                                 std::vector<std::string>& warnings) {
  containers::ContainerSpec spec;
  spec.set_image(flags.image);
  spec.mutable_command()->Assign(flags.command.begin(), flags.command.end());
  SHOAL_TRY(settings::container_table().apply_flags(flags.container, spec, warnings));
  SHOAL_TRY(add_endpoint(flags.endpoint, spec));
  settings::move_names_to_endpoint(spec);
  return spec;
}

}  // namespace shoal::cli
