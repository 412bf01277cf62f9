#include "worker/host/publish/publish.h"

#include <algorithm>

#include "base/types/id.h"
#include "model/quote.h"
#include "worker/host/publish/port_index.h"

namespace shoal::worker {
namespace {

bool overlap(const PortRange& a, const PortRange& b) {
  return a.first <= b.last && b.first <= a.last;
}

bool is_on_every_address(const PortSpec& spec, const PublishGround& ground) {
  return !spec.host_ip && ground.default_ip == Ip();
}

// The addresses that one spec means.
Result<std::vector<Ip>> host_ips(const std::string& text, const PortSpec& spec,
                                 const PublishGround& ground) {
  const Ip all_v6 = Ip::v6({});
  std::vector<Ip> out;
  if (is_on_every_address(spec, ground)) {
    if (ground.has_v4) out.emplace_back();
    if (ground.has_v6) out.push_back(all_v6);
    return out;
  }
  const Ip ip = spec.host_ip.value_or(ground.default_ip);
  const bool relayed = ground.may_relay && ground.has_v4 && spec.protocol != PortProtocol::kSctp;
  if (ip.is_v4() ? !ground.has_v4 : !ground.has_v6 && !relayed) {
    const std::string family = ip.is_v4() ? "IPv4" : "IPv6";
    return invalid_port(text, "the host address is " + ip.str() + ", but the endpoint has no " +
                                  family + " address on network " + quote_input(ground.network) +
                                  (ip.is_v6() ? ": create the network with --ipv6" : ""));
  }
  return std::vector<Ip>{ip};
}

// Adds a request for fixed host ports to `taken`, unless it conflicts with an earlier one.
Status claim_fixed(PortIndex& taken, const PortRequest& next, const std::string& text) {
  if (!next.host || next.host->size() != next.port.size()) return ok_status();
  for (const Ip& ip : next.host_ips) {
    const PortBinding binding{next.protocol, ip, *next.host, next.port};
    if (const PortIndex::Claim* const other = taken.find_conflict(binding)) {
      return invalid_port(text,
                          "it conflicts with this endpoint's port mapping " + other->binding.str());
    }
    taken.add({binding, nullptr});
  }
  return ok_status();
}

}  // namespace

std::string PortBinding::str() const {
  const std::string ip = host_ip.is_v6() ? "[" + host_ip.str() + "]" : host_ip.str();
  return ip + ":" + (is_routed() ? "" : host.str()) + ":" + port.str() + "/" +
         std::string(to_string(protocol));
}

Result<PortBinding> parse_port_binding(std::string_view text) {
  const PortSpec spec = SHOAL_TRY(parse_port_spec(text));
  if (!spec.host_ip || (spec.host && spec.host->size() != spec.port.size())) {
    return invalid_port(
        text, "expected a host address, and published and target ranges of the same size");
  }
  return PortBinding{spec.protocol, *spec.host_ip, spec.host.value_or(PortRange()), spec.port};
}

bool in_the_way(const PortBinding& a, const PortBinding& b) {
  return a.protocol == b.protocol && a.host_ip.family() == b.host_ip.family() &&
         (a.host_ip == b.host_ip || a.host_ip.is_unspecified() || b.host_ip.is_unspecified()) &&
         overlap(a.host, b.host);
}

Result<std::vector<PortRequest>> plan_ports(const std::vector<std::string>& specs,
                                            const PublishGround& ground) {
  std::vector<PortRequest> out;
  PortIndex taken;
  size_t ports = 0;
  for (const std::string& text : specs) {
    const PortSpec spec = SHOAL_TRY(parse_port_spec(text));
    if (ground.internal) {
      return invalid_port(text, "network " + quote_input(ground.network) +
                                    " is internal and has no external connectivity");
    }
    ports += spec.port.size();
    if (ports > kMostPortsOfEndpoint) {
      return resource_exhausted(
          "an endpoint can publish at most " + std::to_string(kMostPortsOfEndpoint) +
          " ports, but " + quote_input(text) + " brings the total to " + std::to_string(ports));
    }
    std::vector<Ip> ips = SHOAL_TRY(host_ips(text, spec, ground));
    PortRequest request{spec.protocol, std::move(ips), spec.host, spec.port};
    // A wide range of UDP ports, as media servers have, would need too many more descriptors.
    constexpr size_t kMaxRelayedUdpPorts = 32;
    const bool few_udp =
        spec.protocol == PortProtocol::kUdp && spec.port.size() <= kMaxRelayedUdpPorts;
    request.also_loopback6 = (spec.protocol == PortProtocol::kTcp || few_udp) &&
                             is_on_every_address(spec, ground) && !ground.has_v6;
    if (request.host) {
      SHOAL_TRY(claim_fixed(taken, request, text));
      out.push_back(std::move(request));
      continue;
    }
    // Any port for each: they need not be neighbours.
    for (uint32_t port = spec.port.first; port <= spec.port.last; ++port) {
      request.port = {static_cast<uint16_t>(port), static_cast<uint16_t>(port)};
      out.push_back(request);
    }
  }
  // What leaves no choice comes first, so that no choice is in its way.
  std::stable_partition(out.begin(), out.end(), [](const PortRequest& request) {
    return request.host && request.host->size() == request.port.size();
  });
  return out;
}

std::vector<PortBinding> take_routed(std::vector<PortRequest>& requests, bool routed_v4,
                                     bool routed_v6) {
  std::vector<PortBinding> out;
  for (PortRequest& request : requests) {
    std::erase_if(request.host_ips, [&](const Ip& ip) {
      if (ip.is_v4() ? !routed_v4 : !routed_v6) return false;
      out.push_back({request.protocol, ip.is_v4() ? Ip() : Ip::v6({}), {}, request.port});
      return true;
    });
  }
  std::erase_if(requests, [](const PortRequest& request) { return request.host_ips.empty(); });
  return out;
}

PortRequest request_of(const PortBinding& binding) {
  return {binding.protocol, {binding.host_ip}, binding.host, binding.port};
}

std::string owner_text(const std::string& endpoint, const std::string& network) {
  // On a local network only the name shows that it is a task: SERVICE.SLOT.ID or SERVICE.NODE.ID.
  const size_t first_dot = endpoint.find('.');
  const size_t last_dot = endpoint.rfind('.');
  if (first_dot != last_dot && is_id(std::string_view(endpoint).substr(last_dot + 1))) {
    return "service \"" + endpoint.substr(0, first_dot) + "\" (task " + endpoint + ")";
  }
  return "endpoint \"" + endpoint + "\" on network \"" + network + "\"";
}

}  // namespace shoal::worker
