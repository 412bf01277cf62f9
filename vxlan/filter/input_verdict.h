// InputVerdict says which new connections the host's firewall would refuse for a plain server. It
// covers every port, so publishing a port needs no new look at the rules. foreign_check.h computes
// it, and firewall_table.h applies it to the published ports. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"

namespace shoal::vxlan {

// Consecutive ports of the host.
struct PortSpan {
  uint8_t protocol = 0;  // IPPROTO_TCP, _UDP, _SCTP
  Ip address;            // unspecified: every address of its family
  uint16_t first = 0;
  uint16_t last = 0;

  friend auto operator<=>(const PortSpan&, const PortSpan&) = default;
};
using PortSpans = std::vector<PortSpan>;

// Sorts the ranges, and joins those that touch.
PortSpans merged_spans(PortSpans ports);
// Removes the port numbers of `numbers`, at whatever address.
PortSpans without_numbers(PortSpans ports, std::span<const PortSpan> numbers);

// The firewall refuses the connections whose protocol, addresses and port lie in these ranges.
struct ClosedRange {
  uint8_t protocol = 0;
  Ip first_destination;
  Ip last_destination;
  uint16_t first_port = 0;
  uint16_t last_port = 0;
  Ip first_source;
  Ip last_source;
  size_t cause = 0;  // an index into InputVerdict::causes

  friend bool operator==(const ClosedRange&, const ClosedRange&) = default;
};

struct ClosingCause {
  std::string rule;  // see describe_rule()
  // Opens the ports. "%-" and "%:" stand for them, and name the separator of a range.
  std::string command;

  friend bool operator==(const ClosingCause&, const ClosingCause&) = default;
};

// An address of the host, and the interface at which its clients arrive.
struct HostInlet {
  std::string link;
  Ip address;

  friend bool operator==(const HostInlet&, const HostInlet&) = default;
};

struct ClosedPort {
  PortSpan ports;
  std::string name;  // such as "5432/tcp"
  std::string rule;
  std::string command;

  // Both begin in lower case, and have no period.
  std::string cause(std::string_view host) const;
  std::string remedy() const;
};

struct InputVerdict {
  // The keys are interfaces, and "" stands for all others. The ranges of one key do not overlap.
  std::map<std::string, std::vector<ClosedRange>> closed;
  std::vector<ClosingCause> causes;
  std::vector<HostInlet> inlets;  // Those of the default routes come first.

  // Returns the verdict for a firewall whose rules were never read.
  static InputVerdict closing_all(std::vector<HostInlet> inlets);
  // Returns nothing if the text is damaged.
  static std::optional<InputVerdict> parse(std::string_view text);
  std::string str() const;

  bool is_open() const;
  // Returns whether any client is refused at any of these ports.
  bool restricts(const PortSpan& ports) const;
  bool refuses_everyone(const std::string& link, const PortSpan& port) const;

  enum class Inlets : uint8_t { kMain, kAll };
  // Returns the parts of `ports` at which an arbitrary host of the internet is refused.
  std::vector<ClosedPort> closed_ports(const PortSpans& ports, Inlets where) const;
  std::optional<ClosedPort> closed_to(const Ip& client, const std::string& link,
                                      const PortSpan& port) const;

  friend bool operator==(const InputVerdict&, const InputVerdict&) = default;
};

}  // namespace shoal::vxlan
