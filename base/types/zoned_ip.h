// ZonedIp is an IP address with the zone that an IPv6 link-local address needs: "fe80::1%eth0"
// (RFC 4007 section 11). The zone stays text, because the interface may not exist yet, and its
// index differs between network namespaces.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/types/ip.h"

namespace shoal {

struct ZonedIp {
  Ip ip;
  std::string zone;  // an interface's name or index; empty for none

  ZonedIp() = default;
  // Implicit, because every address is a zoned address without a zone.
  ZonedIp(const Ip& address, std::string interface = {})
      : ip(address), zone(std::move(interface)) {}

  // Only an IPv6 link-local address may have a zone.
  static Result<ZonedIp> parse(std::string_view text);
  std::string str() const { return zone.empty() ? ip.str() : ip.str() + "%" + zone; }

  friend bool operator==(const ZonedIp&, const ZonedIp&) = default;
};

}  // namespace shoal
