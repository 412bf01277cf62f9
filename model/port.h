// The port mapping of `-p`, and its only parser. Containers, endpoints and services all use it.
//
// The form is Docker's, [IP:][HOST[-HOST]:]PORT[-PORT][/tcp|udp|sctp]:
//
//     80                    an allocated port, on every address
//     8080:80               on every address, IPv4 and IPv6
//     127.0.0.1:8080:80     on that address; [::1]:8080:80
//     127.0.0.1::80         an allocated port on that address
//     0.0.0.0:8080:80       on those of IPv4; [::]:8080:80
//     8000-8009:9000-9009   one to one
//     8000-8009:80          an endpoint takes the first free port; a service takes all of them
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "model/services.h"

namespace shoal::manager {

std::string_view to_string(Protocol protocol);

}  // namespace shoal::manager

namespace shoal {

using PortProtocol = manager::Protocol;

struct PortRange {
  uint16_t first = 0;
  uint16_t last = 0;

  size_t size() const { return last - first + 1U; }
  std::string str() const;  // "8000-8009", or "80"

  friend auto operator<=>(const PortRange&, const PortRange&) = default;
};

struct PortSpec {
  std::optional<Ip> host_ip;      // not said: where the network publishes
  std::optional<PortRange> host;  // not said: any
  PortRange port;                 // of the endpoint
  PortProtocol protocol = PortProtocol::kTcp;

  friend bool operator==(const PortSpec&, const PortSpec&) = default;
};

// kInvalidArgument, with a sentence that repeats what was said.
Result<PortSpec> parse_port_spec(std::string_view text);

// The parts of a mapping as text. An empty `host_ip` or `host` means that it was not given.
struct PortFields {
  std::string_view host_ip;
  std::string_view host;
  std::string_view port;
  std::string_view protocol = "tcp";
};
// Parses a mapping that the caller has already split. Errors quote `text`.
Result<PortSpec> parse_port_fields(std::string_view text, const PortFields& fields);

// Returns the mapping in the form that parse_port_spec() reads.
std::string port_spec_text(const manager::ServicePort& port);
// Returns the mappings of all ports. In a long list, consecutive ports are merged into ranges,
// because a node stores and programs a range as one entry.
std::vector<std::string> port_spec_texts(const std::vector<manager::ServicePort>& ports);

// Returns the kInvalidArgument error for a mapping that cannot be published.
Error invalid_port(std::string_view spec, const std::string& why);

}  // namespace shoal
