// The ports of a container, one by one, as Docker lists and filters them.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/containers.pb.h"

namespace shoal::cli {

struct ContainerPort {
  uint16_t port = 0;
  std::string protocol;    // "tcp", "udp" or "sctp"
  std::string host_ip;     // empty if the port is only exposed
  uint16_t host_port = 0;  // 0 if the port is only exposed

  friend auto operator<=>(const ContainerPort&, const ContainerPort&) = default;  // NOLINT
};

// Returns each binding of a published port, and each exposed port that has no binding, in ascending
// order. A container that is not on a network at present has no ports.
std::vector<ContainerPort> active_ports(const containers::Container& container);

}  // namespace shoal::cli
