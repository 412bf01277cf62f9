#include "worker/host/local/ipv4_servers.h"

#include <algorithm>

namespace shoal::worker {
namespace {

// The kernel has no notification for a new listening socket.
constexpr Duration kServerCheckInterval = std::chrono::seconds(1);

bool has_only_ipv4_servers(const PortSpec& mapping, const vxlan::ServerPorts& servers) {
  const auto protocol = static_cast<uint8_t>(mapping.protocol);
  const auto begin = servers.lower_bound({protocol, mapping.port.first});
  const auto end = servers.upper_bound({protocol, mapping.port.last});
  return begin != end && std::none_of(begin, end, [](const auto& each) { return each.second; });
}

bool is_forward_of(const PortSpec& mapping, const vxlan::PortForward& forward) {
  const PortRange host = mapping.host.value_or(PortRange{1, UINT16_MAX});
  return forward.host == mapping.host_ip &&
         forward.protocol == static_cast<uint8_t>(mapping.protocol) &&
         forward.to_first >= mapping.port.first && forward.to_first <= mapping.port.last &&
         forward.first >= host.first && forward.last <= host.last;
}

}  // namespace

std::vector<PortSpec> relayable_mappings(const manager::Endpoint& endpoint) {
  std::vector<PortSpec> out;
  for (const std::string& text : endpoint.spec.ports) {
    const Result<PortSpec> mapping = parse_port_spec(text);
    const Ip address = mapping ? mapping->host_ip.value_or(Ip()) : Ip();
    if (address.is_v6() && !address.is_loopback()) out.push_back(*mapping);
  }
  return out;
}

Ipv4Servers::Ipv4Servers(LocalPorts& ports, std::function<void(const NamespaceRef&)> changed)
    : ports_(ports), changed_(std::move(changed)), timer_(ports.make_timer()) {}

void Ipv4Servers::watch(const NamespaceRef& space, std::vector<PortSpec> mappings) {
  if (mappings.empty()) {
    watched_.erase(space_key(space));
    return;
  }
  Watched& watched = watched_[space_key(space)];
  if (watched.mappings == mappings) return;
  watched.space = space;
  watched.mappings = std::move(mappings);
  timer_->wake_at(ports_.clock.now(), lifetime_.guard([this] { examine_all(); }));
}

std::vector<vxlan::PortForward> Ipv4Servers::kernel_forwards(
    const NamespaceRef& space, std::vector<vxlan::PortForward> forwards) const {
  const auto found = watched_.find(space_key(space));
  if (found == watched_.end()) return forwards;
  for (const PortSpec& mapping : found->second.relayed) {
    std::erase_if(forwards, [&](const auto& each) { return is_forward_of(mapping, each); });
  }
  return forwards;
}

void Ipv4Servers::examine_all() {
  if (watched_.empty()) return;
  for (auto& [key, watched] : watched_) {
    if (std::exchange(watched.asking, true)) continue;
    ports_.kernel.server_ports(
        watched.space, lifetime_.guard([this, key = key](const Result<vxlan::ServerPorts>& found) {
          examined(key, found);
        }));
  }
  timer_->wake_at(ports_.clock.now() + kServerCheckInterval,
                  lifetime_.guard([this] { examine_all(); }));
}

void Ipv4Servers::examined(const std::string& key, const Result<vxlan::ServerPorts>& servers) {
  const auto found = watched_.find(key);
  if (found == watched_.end()) return;
  Watched& watched = found->second;
  watched.asking = false;
  if (!servers) return;
  std::vector<PortSpec> relayed;
  for (const PortSpec& mapping : watched.mappings) {
    if (has_only_ipv4_servers(mapping, *servers)) relayed.push_back(mapping);
  }
  if (std::exchange(watched.relayed, relayed) != relayed) changed_(NamespaceRef(watched.space));
}

}  // namespace shoal::worker
