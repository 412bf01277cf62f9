#include "worker/host/local/predefined.h"

#include <algorithm>

#include "model/ipam/ipam_driver.h"
#include "model/network_options.h"
#include "worker/host/drivers/driver.h"

namespace shoal::worker {

bool is_predefined(std::string_view network) {
  return std::find(kPredefined.begin(), kPredefined.end(), network) != kPredefined.end();
}

manager::NetworkSpec predefined_spec(std::string_view network) {
  manager::NetworkSpec out;
  out.name = network;
  out.driver = network == kNoNetwork ? "null" : network;
  if (network == kDefaultBridge) {
    out.options["com.docker.network.bridge.name"] = kDefaultBridgeInterface;
  }
  return out;
}

Status check_creation(const manager::NetworkSpec& spec) {
  if (is_predefined(spec.name)) {
    return invalid_argument("network name \"" + spec.name +
                            "\" is reserved for a predefined network: choose another name");
  }
  // A config-only network was checked when it was created, possibly by an older version.
  if (spec.config_from.empty()) SHOAL_TRY(manager::check_ipam_settings(spec));
  if (spec.config_only) return ok_status();
  if (!is_plugin(spec.driver)) SHOAL_TRY(manager::check_supported_options(spec.options));
  if (manager::has_null_ipam(spec) && !is_plugin(spec.driver)) {
    return invalid_argument("driver \"" + spec.driver +
                            "\" needs a subnet, and the null IPAM driver allocates none: remove "
                            "--ipam-driver, or use a network plugin that assigns addresses");
  }
  for (const std::string_view driver : {"host", "null", "none"}) {
    if (spec.driver != driver) continue;
    return invalid_argument("only one instance of \"" + spec.driver +
                            "\" network is allowed: attach to the predefined network \"" +
                            std::string(driver == "host" ? kHostNetwork : kNoNetwork) + "\"");
  }
  return ok_status();
}

Status check_removal(const manager::NetworkSpec& spec) {
  if (!is_predefined(spec.name)) return ok_status();
  const std::string hint = spec.name == kDefaultBridge
                               ? ": \"bridge = none\" in the configuration file turns it off"
                               : "";
  return permission_denied(spec.name + " is a predefined network and cannot be removed" + hint);
}

Status check_joining(const manager::NetworkSpec& network, const manager::EndpointSpec& endpoint) {
  const auto refuse = [&](const std::string& what, const std::string& why) {
    return invalid_argument(what + " on network \"" + network.name + "\": " + why);
  };
  if (manager::has_null_ipam(network) && !endpoint.addresses.empty()) {
    return refuse("cannot use --ip or --ip6", "its driver chooses the addresses");
  }
  if (!is_predefined(network.name)) return ok_status();
  if (!endpoint.addresses.empty()) {
    return refuse("cannot use --ip or --ip6",
                  "a user-specified IP address is supported on user-defined networks only");
  }
  if (!endpoint.aliases.empty()) {
    return refuse("cannot use aliases",
                  "network-scoped aliases are supported on user-defined networks only");
  }
  if (network.name == kDefaultBridge) return ok_status();
  if (!endpoint.driver_options.empty()) {
    return refuse("cannot use --driver-opt", "its endpoints get no interface");
  }
  if (!endpoint.link_local.empty()) {
    return refuse("cannot use --link-local-ip", "its endpoints get no interface");
  }
  if (endpoint.gateway_priority != 0) {
    return refuse("cannot use --gw-priority", "its endpoints get no default route");
  }
  if (endpoint.ports.empty()) return ok_status();
  return refuse("cannot publish ports", network.name == kHostNetwork
                                            ? "its endpoints already listen on the host's ports"
                                            : "its endpoints have no connectivity");
}

}  // namespace shoal::worker
