// The address of an upstream DNS server.
#pragma once

#include <string>

#include "base/types/zoned_ip.h"

namespace shoal::worker::dns {

struct UpstreamAddress {
  static constexpr uint16_t kDnsPort = 53;

  HostPort socket;
  std::string zone;  // the interface of an IPv6 link-local address

  // Implicit, because most upstreams have no zone.
  UpstreamAddress(const HostPort& address = {}) : socket(address) {}
  explicit UpstreamAddress(const ZonedIp& server)
      : socket{server.ip, kDnsPort}, zone(server.zone) {}

  friend bool operator==(const UpstreamAddress&, const UpstreamAddress&) = default;
};

}  // namespace shoal::worker::dns
