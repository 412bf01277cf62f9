// Which of a host's addresses a node uses. Pure: the list comes from the caller.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/interface_address.h"

namespace shoal::node {

// An address of this host named by itself or by its interface; empty: the only global one (IPv4
// before IPv6). kInvalidArgument listing the candidates when that is not clear. `option` is what
// the user would say, for the message: "--advertise-addr". Docker's bridges are candidates only if
// the host has no other.
Result<Ip> choose_address(const std::vector<InterfaceAddress>& addresses, std::string_view text,
                          std::string_view option);

// The same with an optional port: "ADDRESS", "ADDRESS:PORT", "[ADDRESS6]:PORT", "INTERFACE:PORT".
// An address may be one that this host does not have (behind NAT).
Result<HostPort> choose_advertise(const std::vector<InterfaceAddress>& addresses,
                                  std::string_view text, uint16_t default_port);

// Where to listen: "", "ADDRESS", "ADDRESS:PORT". Default: any address of `family`, `default_port`.
Result<HostPort> choose_listen(std::string_view text, Family family, uint16_t default_port);

// Returns whether the text is a DNS name with a dot. An interface such as "eth0.100" is none.
bool is_dns_name(std::string_view text);
// Returns whether Docker or a similar program names its bridges so.
bool is_container_bridge(const std::string& interface);

// Returns the port of "ADDRESS:PORT" or "INTERFACE:PORT", and nothing for any other text.
std::optional<uint16_t> named_port(std::string_view text);

}  // namespace shoal::node
