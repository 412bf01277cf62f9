#include "api/view/container_ports.h"

#include <algorithm>
#include <set>
#include <utility>

#include "model/port.h"

namespace shoal::cli {
namespace {

// Calls `take` for each port of a mapping.
template <typename Take>
void for_each_port(const std::string& mapping, const Take& take) {
  const Result<PortSpec> spec = parse_port_spec(mapping);
  if (!spec) return;  // An image may expose anything.
  ContainerPort port;
  port.protocol = manager::to_string(spec->protocol);
  if (spec->host) port.host_ip = spec->host_ip ? spec->host_ip->str() : "0.0.0.0";
  for (size_t i = 0; i < spec->port.size(); ++i) {
    port.port = static_cast<uint16_t>(spec->port.first + i);
    if (spec->host) port.host_port = static_cast<uint16_t>(spec->host->first + i);
    take(port);
  }
}

}  // namespace

std::vector<ContainerPort> active_ports(const containers::Container& container) {
  std::vector<ContainerPort> out;
  if (container.status().endpoints().empty()) return out;
  std::set<std::pair<uint16_t, std::string>> seen;
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    for (const std::string& mapping : endpoint.ports()) {
      for_each_port(mapping, [&](const ContainerPort& port) {
        seen.emplace(port.port, port.protocol);
        out.push_back(port);
      });
    }
  }
  const auto expose = [&](const ContainerPort& port) {
    if (seen.emplace(port.port, port.protocol).second)
      out.push_back({port.port, port.protocol, "", 0});
  };
  for (const std::string& mapping : container.spec().exposed()) for_each_port(mapping, expose);
  for (const std::string& mapping : container.image_ports()) for_each_port(mapping, expose);
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace shoal::cli
