// Sends the probes of proto/agent_ports.proto, and looks for firewall rules that drop them. The
// functions block, and work in the daemon's network namespace.
//
// A probe leaves from an ephemeral port. From the real source port, it could pass a stateful
// firewall as a reply to the other node's traffic, although the port is closed.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/agent_ports.pb.h"

namespace shoal::diagnose {

struct PortProbe {
  agent::ProbeKind kind = agent::CONTROL_TCP;
  HostPort to;
  std::optional<Ip> source;  // Without it, the route decides, as it does for the real traffic.
  uint16_t own_port = 0;     // The same port on this host. FROM_CONTROL_PORT leaves from it.
  std::vector<uint32_t> sizes;
  agent::SentProbe* result = nullptr;
  uint32_t datagrams = 0;  // See SendProbesRequest.Target.
  uint32_t connections = 0;

  bool is_udp() const {
    return kind == agent::GOSSIP_UDP || kind == agent::DATA_PATH_UDP || kind == agent::TUNNEL_UDP;
  }
};

void send_probe_datagrams(const PortProbe& probe, uint64_t nonce, uint32_t sender);
// Opens all connections concurrently.
void probe_connections(std::span<const PortProbe> probes, Duration timeout);
Status find_dropping_rules(std::span<const PortProbe> probes);

}  // namespace shoal::diagnose
