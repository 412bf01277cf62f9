// PublishedFlow stands for the connections of outside clients to one port of the routing mesh, at
// one address of this host.
#pragma once

#include <compare>
#include <cstdint>

#include "base/types/ip.h"

namespace shoal::worker {

struct PublishedFlow {
  Ip address;
  uint8_t protocol = 0;
  uint16_t published = 0;
  uint16_t target = 0;

  friend auto operator<=>(const PublishedFlow&, const PublishedFlow&) = default;
};

}  // namespace shoal::worker
