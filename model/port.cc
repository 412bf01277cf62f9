#include "model/port.h"

#include <algorithm>
#include <array>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/quote.h"

namespace shoal::manager {

std::string_view to_string(Protocol protocol) {
  switch (protocol) {
    case Protocol::kTcp:
      return "tcp";
    case Protocol::kUdp:
      return "udp";
    case Protocol::kSctp:
      return "sctp";
  }
  return "tcp";
}

}  // namespace shoal::manager

namespace shoal {
namespace {

constexpr size_t kLongestSpec = 128;  // "[" 45 "]:" 11 ":" 11 "/sctp", and generously more

constexpr std::array<PortProtocol, 3> kProtocols = {PortProtocol::kTcp, PortProtocol::kUdp,
                                                    PortProtocol::kSctp};

// `what`: "the published" or "the target" port.
Result<PortRange> parse_range(std::string_view spec, std::string_view text, const char* what) {
  const size_t dash = text.find('-');
  const std::optional<uint32_t> first = parse_number<uint32_t>(text.substr(0, dash));
  const std::optional<uint32_t> last =
      dash == text.npos ? first : parse_number<uint32_t>(text.substr(dash + 1));
  if (!first || !last || *first == 0 || *last == 0 || *first > 65535 || *last > 65535) {
    return invalid_port(spec, std::string(what) + " port " + quote_input(text) +
                                  " must be a number from 1 to 65535, or a range of such numbers");
  }
  if (*last < *first) {
    return invalid_port(
        spec, std::string(what) + " port range " + quote_input(text) + " ends before it begins");
  }
  return PortRange{static_cast<uint16_t>(*first), static_cast<uint16_t>(*last)};
}

Result<PortProtocol> parse_protocol(std::string_view spec, std::string_view text) {
  for (const PortProtocol protocol : kProtocols) {
    if (to_lowercase(text) == to_string(protocol)) return protocol;
  }
  return invalid_port(spec,
                      "unknown protocol " + quote_input(text) + ": expected tcp, udp or sctp");
}

Result<std::optional<Ip>> parse_host_ip(std::string_view spec, std::string_view text) {
  if (text.empty()) return std::optional<Ip>();
  std::string_view inner = text;
  if (text.front() == '[' && text.back() == ']') inner = text.substr(1, text.size() - 2);
  const Result<Ip> ip = Ip::parse(inner);
  if (!ip || (inner.size() != text.size() && ip->is_v4())) {
    return invalid_port(
        spec,
        quote_input(text) +
            " is not a valid IP address: expected an IPv4 address, or an IPv6 address in brackets");
  }
  if (ip->is_multicast()) return invalid_port(spec, ip->str() + " is a multicast address");
  return std::optional(*ip);
}

// Returns the mapping of the consecutive ports from `first` to `last`.
std::string range_spec_text(const manager::ServicePort& first, const manager::ServicePort& last) {
  std::string out;
  if (first.address) {
    out = first.address->is_v6() ? "[" + first.address->str() + "]:" : first.address->str() + ":";
  }
  if (first.published != 0) out += PortRange{first.published, last.published}.str();
  if (!out.empty()) out += ":";
  return out + PortRange{first.target, last.target}.str() + "/" +
         std::string(to_string(first.protocol));
}

bool continues_range(const manager::ServicePort& last, const manager::ServicePort& next) {
  return next.protocol == last.protocol && next.address == last.address &&
         next.target == last.target + 1 &&
         next.published == (last.published == 0 ? 0 : last.published + 1);
}

}  // namespace

std::string PortRange::str() const {
  return std::to_string(first) + (first == last ? "" : "-" + std::to_string(last));
}

Error invalid_port(std::string_view spec, const std::string& why) {
  return invalid_argument("invalid port mapping " + quote_input(spec) + ": " + why);
}

Result<PortSpec> parse_port_fields(std::string_view text, const PortFields& fields) {
  PortSpec out;
  out.protocol = SHOAL_TRY(parse_protocol(text, fields.protocol));
  if (fields.port.empty()) return invalid_port(text, "the target port is missing");
  out.port = SHOAL_TRY(parse_range(text, fields.port, "the target"));
  if (!fields.host.empty() && fields.host != "0") {
    out.host = SHOAL_TRY(parse_range(text, fields.host, "the published"));
  }
  out.host_ip = SHOAL_TRY(parse_host_ip(text, fields.host_ip));
  if (out.host && out.host->size() != out.port.size() && out.port.size() != 1) {
    return invalid_port(text, "the published and target ranges must be the same size, but have " +
                                  std::to_string(out.host->size()) + " and " +
                                  std::to_string(out.port.size()) + " ports");
  }
  return out;
}

Result<PortSpec> parse_port_spec(std::string_view text) {
  if (text.empty()) {
    return invalid_argument("the port mapping is empty: expected PORT or HOST_PORT:PORT");
  }
  if (text.size() > kLongestSpec) {
    return invalid_port(text, "it is too long");
  }
  PortFields fields;
  const size_t slash = text.find('/');
  if (slash != text.npos) fields.protocol = text.substr(slash + 1);
  std::string_view rest = text.substr(0, slash);
  // The text is split from the right, because an IPv6 address contains colons too.
  for (std::string_view* field : {&fields.port, &fields.host}) {
    const size_t colon = rest.rfind(':');
    *field = colon == rest.npos ? rest : rest.substr(colon + 1);
    if (colon == rest.npos) return parse_port_fields(text, fields);
    rest = rest.substr(0, colon);
  }
  if (rest.empty()) {
    return invalid_port(text, "the IP address before the published port is missing");
  }
  fields.host_ip = rest;
  return parse_port_fields(text, fields);
}

std::string port_spec_text(const manager::ServicePort& port) { return range_spec_text(port, port); }

std::vector<std::string> port_spec_texts(const std::vector<manager::ServicePort>& ports) {
  constexpr size_t kMaxUnmerged = 256;  // `inspect` shows up to this many ports one by one
  const bool merge = ports.size() > kMaxUnmerged;
  std::vector<std::string> out;
  for (size_t first = 0; first < ports.size();) {
    size_t last = first;
    while (merge && last + 1 < ports.size() && continues_range(ports[last], ports[last + 1])) {
      ++last;
    }
    out.push_back(range_spec_text(ports[first], ports[last]));
    first = last + 1;
  }
  return out;
}

}  // namespace shoal
