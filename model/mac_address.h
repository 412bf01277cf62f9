// Parses the MAC address that a user requests for an endpoint.
#pragma once

#include <algorithm>
#include <string>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "model/quote.h"

namespace shoal {

// Accepts colons or hyphens between the bytes. Refuses addresses that no interface can have.
inline Result<Mac> parse_endpoint_mac(const std::string& text) {
  std::string with_colons = text;
  std::replace(with_colons.begin(), with_colons.end(), '-', ':');
  Result<Mac> mac = Mac::parse(with_colons);
  if (mac && !mac->is_zero() && (mac->bytes()[0] & 1U) == 0) return mac;
  return invalid_argument("invalid MAC address " + quote_input(text) +
                          ": expected a unicast address such as 02:42:ac:11:00:02");
}

}  // namespace shoal
