#include "worker/host/local/predefined.h"

#include <algorithm>

#include "model/ipam/ipam_driver.h"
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
                            "\" is reserved: it is predefined, and every host has it already");
  }
  // A config-only network was checked when it was created, possibly by an older version.
  if (spec.config_from.empty()) SHOAL_TRY(manager::check_ipam_settings(spec));
  if (spec.config_only) return ok_status();
  if (manager::has_null_ipam(spec) && !is_plugin(spec.driver)) {
    return invalid_argument("driver \"" + spec.driver +
                            "\" needs a subnet, and the null IPAM driver allocates none: remove "
                            "--ipam-driver, or use a network plugin that assigns addresses");
  }
  for (const std::string_view driver : {"host", "null", "none"}) {
    if (spec.driver != driver) continue;
    return invalid_argument("only one network of driver \"" + spec.driver +
                            "\" is possible: it is predefined, attach to \"" +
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
    return refuse("--ip and --ip6 are not possible", "its driver chooses the addresses");
  }
  if (!is_predefined(network.name)) return ok_status();
  if (!endpoint.addresses.empty()) {
    return refuse("an address cannot be asked for", "only user-defined networks give one");
  }
  if (!endpoint.aliases.empty()) {
    return refuse("aliases are not possible", "only user-defined networks have names");
  }
  if (network.name == kDefaultBridge) return ok_status();
  if (!endpoint.driver_options.empty()) {
    return refuse("--driver-opt is not possible", "its endpoints get no interface");
  }
  if (!endpoint.link_local.empty()) {
    return refuse("--link-local-ip is not possible", "its endpoints get no interface");
  }
  if (endpoint.gateway_priority != 0) {
    return refuse("--gw-priority is not possible", "its endpoints get no default route");
  }
  if (endpoint.ports.empty()) return ok_status();
  return refuse("ports cannot be published", network.name == kHostNetwork
                                                 ? "what listens there listens on this host already"
                                                 : "nobody reaches its endpoints");
}

}  // namespace shoal::worker
