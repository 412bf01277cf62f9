#include "model/rules/service_rules.h"

#include <set>

#include "model/rules/file_rules.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

Status check_ports(const ServiceSpec& spec) {
  if (spec.client_affinity && spec.endpoint_mode == EndpointMode::kDnsRoundRobin) {
    return invalid_argument(
        "client affinity cannot be used with endpoint mode dnsrr, in which clients choose a task "
        "themselves: remove client affinity, or use endpoint mode vip");
  }
  std::set<std::pair<Protocol, uint16_t>> published;
  for (const ServicePort& port : spec.ports) {
    if (port.target == 0) return invalid_argument("a published port needs a target port");
    if (port.mode == PublishMode::kIngress && spec.endpoint_mode == EndpointMode::kDnsRoundRobin) {
      return invalid_argument(
          "a port published with ingress mode cannot be used with endpoint mode dnsrr: publish "
          "with mode=host, or use endpoint mode vip");
    }
    // It is reached by way of 127.0.0.1 (worker/service/ingress/port_leads.cc).
    const bool at_loopback6 = port.address && port.address->is_v6() && port.address->is_loopback();
    if (port.mode == PublishMode::kIngress && at_loopback6) {
      return invalid_argument("port " + text_of(port) +
                              " cannot be published on ::1 with ingress mode: use 127.0.0.1, or "
                              "publish with mode=host");
    }
    if (port.mode == PublishMode::kHost && port.prefer_local) {
      return invalid_argument("port " + text_of(port) +
                              " has mode=host, which always forwards to the local task: remove "
                              "traffic=local, or publish with mode=ingress");
    }
    if (port.published != 0 && !published.emplace(port.protocol, port.published).second) {
      return invalid_argument("port " + text_of(port) + " is published twice");
    }
  }
  return ok_status();
}

Status check_time(std::string_view what, Duration time) {
  if (time >= Duration() && time <= kLongestDelay) return ok_status();
  return invalid_argument("the " + std::string(what) + " must be between 0 and one year");
}

Status check_update(const std::string& what, const UpdateConfig& config) {
  SHOAL_TRY(check_time(what + " delay", config.delay));
  SHOAL_TRY(check_time(what + " monitor", config.monitor));
  if (config.most_failures >= 0 && config.most_failures <= 1) return ok_status();
  return invalid_argument("the " + what + " failure ratio must be from 0 to 1");
}

}  // namespace

std::string text_of(const ServicePort& port) {
  const char* protocol = port.protocol == Protocol::kUdp    ? "/udp"
                         : port.protocol == Protocol::kSctp ? "/sctp"
                                                            : "/tcp";
  return std::to_string(port.published) + protocol;
}

Status check_service_spec(const ServiceSpec& spec) {
  SHOAL_TRY(check_name("service", spec.name));
  Labels bounded;
  for (const auto& [key, value] : spec.labels) {
    bounded.emplace(key, is_long_policy_label(key, value) ? std::string() : value);
  }
  SHOAL_TRY(check_labels("service labels", bounded));
  if (spec.replicas > kMostReplicas) {
    return invalid_argument("a service can have at most " + std::to_string(kMostReplicas) +
                            " replicas");
  }
  const Placement& placement = spec.task.placement;
  if (placement.constraints.size() + placement.spread.size() > kMostConstraints) {
    return invalid_argument("a service can have at most " + std::to_string(kMostConstraints) +
                            " constraints and placement preferences");
  }
  SHOAL_TRY(check_time("restart delay", spec.task.restart.delay));
  SHOAL_TRY(check_time("restart window", spec.task.restart.window));
  SHOAL_TRY(check_update("update", spec.update));
  SHOAL_TRY(check_update("rollback", spec.rollback));
  if (spec.task.image.empty()) return invalid_argument("a service needs an image");
  SHOAL_TRY(check_file_uses(spec.task.files));
  std::set<NetworkId> networks;
  for (const NetworkUse& use : spec.task.networks) {
    if (!networks.insert(use.network).second) {
      return invalid_argument("network " + use.network.str() + " is specified twice");
    }
    // Its tasks' endpoints are made of it.
    EndpointSpec endpoint;
    endpoint.name = spec.name;
    endpoint.aliases = use.aliases;
    endpoint.driver_options = use.driver_options;
    SHOAL_TRY(check_endpoint_spec(endpoint));
  }
  return check_ports(spec);
}

}  // namespace shoal::manager
