// Reads the address of a call's peer from gRPC's description of it. Pure.
#pragma once

#include <optional>
#include <string>

#include "base/types/ip.h"

namespace shoal::manager {

// `peer` is "ipv4:192.0.2.1:4711" or "ipv6:[2001:db8::1]:4711", whose brackets may be escaped.
inline std::optional<Ip> peer_address(std::string peer) {
  if (!peer.starts_with("ipv4:") && !peer.starts_with("ipv6:")) return std::nullopt;
  peer = peer.substr(0, peer.rfind(':'));
  peer.erase(0, sizeof "ipv4:" - 1);
  for (const std::string_view prefix : {"[", "%5B"}) {
    if (peer.starts_with(prefix)) peer.erase(0, prefix.size());
  }
  peer = peer.substr(0, peer.find_first_of("%]"));  // This also removes a zone.
  constexpr std::string_view kMapped = "::ffff:";
  if (peer.starts_with(kMapped) && peer.find('.') != std::string::npos) {
    peer.erase(0, kMapped.size());
  }
  const Result<Ip> ip = Ip::parse(peer);
  return ip ? std::optional(*ip) : std::nullopt;
}

}  // namespace shoal::manager
