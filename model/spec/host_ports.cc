#include "model/spec/host_ports.h"

#include <set>

#include "model/port.h"

namespace shoal {

std::vector<manager::ServicePort> host_ports_of(const containers::ContainerStatus& container) {
  // A port on all addresses has one entry for each address family.
  std::set<manager::ServicePort> unique;
  for (const common::Endpoint& endpoint : container.endpoints()) {
    for (const std::string& text : endpoint.ports()) {
      const Result<PortSpec> spec = parse_port_spec(text);
      if (!spec || !spec->host) continue;
      manager::ServicePort port;
      port.protocol = spec->protocol;
      port.mode = manager::PublishMode::kHost;
      if (spec->host_ip && !spec->host_ip->is_unspecified()) port.address = spec->host_ip;
      for (size_t i = 0; i < spec->port.size(); ++i) {
        port.target = static_cast<uint16_t>(spec->port.first + i);
        port.published = static_cast<uint16_t>(spec->host->first + i);
        unique.insert(port);
      }
    }
  }
  return {unique.begin(), unique.end()};
}

}  // namespace shoal
