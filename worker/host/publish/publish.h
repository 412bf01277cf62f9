// Publishing: ports of this host that lead to ports of an endpoint.
//
// model/port.h parses the requests, which have the form of Docker's `-p`.
//
// What is published is told in the same form, with everything said: 0.0.0.0:8080:80/tcp. Of a
// routed network, which needs no port of the host: 0.0.0.0::80/tcp.
//
// Pure values and decisions; whether a port is free is known by the kernel (hostnet/reserve.h).
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "model/port.h"

namespace shoal::worker {

// This is as many as a service can have (model/wire/common_wire.h).
inline constexpr size_t kMostPortsOfEndpoint = 32'768;

// One range of the host's ports, of one address, that leads to as many of an endpoint's.
struct PortBinding {
  PortProtocol protocol = PortProtocol::kTcp;
  Ip host_ip;      // unspecified: every address of its family
  PortRange host;  // none (0): of a routed network, the endpoint is asked at its own address
  PortRange port;

  bool is_routed() const { return host.first == 0; }

  std::string str() const;  // what parse_port_binding() reads
  friend auto operator<=>(const PortBinding&, const PortBinding&) = default;
};
Result<PortBinding> parse_port_binding(std::string_view text);

// Whether the kernel would not have both bound: as it does, an address is in the way of the
// unspecified one of its family, and a family never in the other's.
bool in_the_way(const PortBinding& a, const PortBinding& b);

// What must be found for one publication: the same ports on each of the addresses.
struct PortRequest {
  PortProtocol protocol = PortProtocol::kTcp;
  std::vector<Ip> host_ips;
  std::optional<PortRange> host;  // as many as `port` has; more: the first that is free; none: any
  PortRange port;
  // On [::1] too, unless that is somebody else's or the host has no IPv6: "localhost" is to answer
  // by either family, also for an endpoint that has IPv4 alone.
  bool also_loopback6 = false;

  friend bool operator==(const PortRequest&, const PortRequest&) = default;
};

// Where an endpoint's ports can be published.
struct PublishGround {
  std::string network;  // its name, for refusals
  bool internal = false;
  Ip default_ip;  // 0.0.0.0: both families
  bool has_v4 = false;
  bool has_v6 = false;
  bool may_relay = false;  // An IPv6 address that a mapping names may be relayed to IPv4.
};

// Says where the relay passes on what the kernel cannot forward (hostnet/loopback_relay.h).
struct RelayTarget {
  std::vector<Ip> addresses;  // They are tried in turn, because a server may use one family only.
  bool any_address = false;   // If false, only clients of [::1] are relayed.

  friend bool operator==(const RelayTarget&, const RelayTarget&) = default;
};

// kInvalidArgument: the network leads nowhere, an address whose family the endpoint lacks, two
// publications in each other's way; kResourceExhausted: too many.
Result<std::vector<PortRequest>> plan_ports(const std::vector<std::string>& specs,
                                            const PublishGround& ground);
// Takes those out of `requests` that no port of the host is needed for: of the families whose
// network is routed.
std::vector<PortBinding> take_routed(std::vector<PortRequest>& requests, bool routed_v4,
                                     bool routed_v6);
// What holds again what was held before.
PortRequest request_of(const PortBinding& binding);

// Names the holder of a published port in errors: `endpoint "web" on network "front"`, or, for the
// endpoint of a task, `service "web" (task web.1.ID)`. A container's endpoint has its name.
std::string owner_text(const std::string& endpoint, const std::string& network);

}  // namespace shoal::worker
