#include "diagnose/why/arguments.h"

#include <algorithm>

#include "base/types/number.h"
#include "model/quote.h"

namespace shoal::diagnose::why {
namespace {

constexpr size_t kMaxArgumentName = 255;

bool is_argument_name(std::string_view name) {
  return !name.empty() && name.size() <= kMaxArgumentName &&
         std::ranges::none_of(name, [](unsigned char c) {
           return c <= ' ' || c == 0x7f ||
                  std::string_view("/@:[]").find(static_cast<char>(c)) != std::string::npos;
         });
}

std::optional<Reference> parse_reference(std::string_view text) {
  using Kind = Reference::Kind;
  Reference out;
  const bool bracketed = text.starts_with('[') && text.ends_with(']');
  if (const Result<Ip> ip = Ip::parse(bracketed ? text.substr(1, text.size() - 2) : text)) {
    out.address = *ip;
    out.name = ip->str();
    return ip->is_unspecified() || ip->is_multicast() ? std::nullopt : std::optional(out);
  }
  constexpr std::pair<std::string_view, Kind> kKinds[] = {{"container/", Kind::kContainer},
                                                          {"endpoint/", Kind::kContainer},
                                                          {"service/", Kind::kService},
                                                          {"task/", Kind::kTask},
                                                          {"node/", Kind::kNode}};
  for (const auto& [prefix, kind] : kKinds) {
    if (out.kind != Kind::kAny || !text.starts_with(prefix)) continue;
    out.kind = kind;
    text.remove_prefix(prefix.size());
  }
  const size_t at = text.find('@');
  out.name = text.substr(0, at);
  if (at != std::string_view::npos) {
    out.node = text.substr(at + 1);
    if (!is_argument_name(out.node)) return std::nullopt;
  }
  return is_argument_name(out.name) ? std::optional(out) : std::nullopt;
}

}  // namespace

Result<Reference> parse_source(std::string_view text) {
  const std::optional<Reference> source = parse_reference(text);
  if (source && source->kind != Reference::Kind::kNode) return *source;
  return invalid_argument("invalid source " + quote_input(text) +
                          ": expected a container, an endpoint, a service, a task, a unicast "
                          "address or \"outside\", without a port");
}

Result<Destination> parse_destination(std::string_view text) {
  if (const std::optional<Reference> whole = parse_reference(text)) return Destination{*whole};
  const std::string invalid = "invalid destination " + quote_input(text) + ": ";
  const size_t colon = text.rfind(':');
  const std::string_view host = text.substr(0, colon);
  const std::optional<Reference> reference = parse_reference(host);
  const bool bare_ipv6 = host.find(':') != std::string_view::npos && !host.starts_with('[');
  if (colon == std::string_view::npos || !reference || bare_ipv6 ||
      text.find("://") != std::string_view::npos) {
    return invalid_argument(invalid +
                            "expected a name or a unicast address with an optional port, such as "
                            "web:80, 10.0.1.5:53/udp or [fd00::5]:80");
  }
  Destination out{*reference};
  const std::string_view rest = text.substr(colon + 1);
  const std::string_view port = rest.substr(0, rest.find('/'));
  out.port = parse_number<decltype(out.port)>(port).value_or(0);
  if (out.port == 0) {
    return invalid_argument(invalid + "the port must be a number from 1 to 65535");
  }
  const std::string_view protocol = rest.substr(port.size());
  out.udp = protocol == "/udp";
  if (!out.udp && !protocol.empty() && protocol != "/tcp") {
    return invalid_argument(invalid + "the protocol must be tcp or udp");
  }
  return out;
}

}  // namespace shoal::diagnose::why
