#include "model/policy/rules.h"

#include <algorithm>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/container/long_names.h"
#include "model/quote.h"

namespace shoal::policy {
namespace {

constexpr size_t kNowhere = std::string_view::npos;
constexpr std::string_view kBlanks = " \t\r\n";
constexpr std::string_view kContainerPrefix = "container:";

std::optional<uint16_t> parse_rule_port(std::string_view text) {
  const auto port = parse_number<uint16_t>(text);
  return port == 0 ? std::nullopt : port;
}

// `text` is what follows the peer: nothing, or ":PORT[-PORT][/PROTOCOL]".
Result<std::optional<Ports>> parse_rule_ports(std::string_view text) {
  if (text.empty()) return std::optional<Ports>();
  if (!text.starts_with(':')) return invalid_argument("expected a colon and a port");
  text.remove_prefix(1);
  Ports out;
  if (const size_t slash = text.find('/'); slash != kNowhere) {
    const std::string_view protocol = text.substr(slash + 1);
    if (protocol != "tcp" && protocol != "udp") {
      return invalid_argument("the protocol " + quote_input(protocol) + " must be tcp or udp");
    }
    if (protocol == "udp") out.protocol = PortProtocol::kUdp;
    text = text.substr(0, slash);
  }
  const size_t dash = text.find('-');
  const std::optional<uint16_t> first = parse_rule_port(text.substr(0, dash));
  const auto last = dash == kNowhere ? first : parse_rule_port(text.substr(dash + 1));
  if (!first || !last || *first > *last) {
    return invalid_argument("the port " + quote_input(text) +
                            " must be a number from 1 to 65535, or a range such as 8000-8009");
  }
  out.range = {*first, *last};
  return std::optional(out);
}

bool is_name_pattern(std::string_view text) {
  std::string name(text);
  std::ranges::replace(name, '*', 'x');
  return is_endpoint_name(name);
}

Result<PeerRule> parse_peer_rule(std::string_view text) {
  if (text.starts_with('[') || Ip::parse(text.substr(0, text.find_first_of(":/"))).ok()) {
    return invalid_argument("expected the name of a service, not an address");
  }
  PeerRule out;
  if (text.starts_with(kContainerPrefix)) {
    out.kind = PeerKind::kContainer;
    text.remove_prefix(kContainerPrefix.size());
  }
  const std::string_view name = text.substr(0, text.find(':'));
  if (name.ends_with("/udp") || name.ends_with("/tcp")) {
    return invalid_argument("a protocol needs a peer and a port, as in api:53/udp");
  }
  if (!is_name_pattern(name)) {
    return invalid_argument(
        "expected a service name, a pattern with *, self or container:NAME, and an optional port");
  }
  out.ports = SHOAL_TRY(parse_rule_ports(text.substr(name.size())));
  if (out.kind == PeerKind::kService && name == "self") {
    out.kind = PeerKind::kSelf;
  } else {
    out.name = name;
  }
  return out;
}

// Splits off the address or subnet, without its brackets, and leaves the ports in `text`.
Result<std::string> take_rule_address(std::string_view& text) {
  std::string address;
  if (text.starts_with('[')) {
    const size_t close = text.find(']');
    if (close == kNowhere) return invalid_argument("the closing bracket is missing");
    address = text.substr(1, close - 1);
    text.remove_prefix(close + 1);
    if (!text.starts_with('/')) return address;
  }
  size_t end = text.find(':');
  if (address.empty() && std::ranges::count(text, ':') > 1) {
    // Only a prefix length shows where an IPv6 address without brackets ends.
    const size_t slash = text.find('/');
    if (slash == kNowhere || text.substr(slash + 1).find_first_of("0123456789") != 0) {
      return invalid_argument(
          "expected one port, and an IPv6 address in brackets, as in [2001:db8::1]:443");
    }
    end = text.find(':', slash);
  }
  const std::string_view rest = text.substr(0, end);
  text.remove_prefix(rest.size());
  return address.append(rest);
}

Result<Prefix> parse_rule_prefix(const std::string& text) {
  if (const Result<Ip> ip = Ip::parse(text)) return Prefix{*ip, static_cast<uint8_t>(ip->bits())};
  Result<Prefix> prefix = Prefix::parse(text);
  if (!prefix) {
    return invalid_argument(quote_input(text) +
                            " is not an IP address or a subnet in CIDR notation");
  }
  if (prefix->network() == *prefix) return prefix;
  return invalid_argument("the subnet has host bits set; write " + prefix->network().str() +
                          " for the subnet, or " + prefix->ip.str() + " for the address");
}

Result<AddressRule> parse_out_rule(std::string_view text) {
  const bool bracketed = text.starts_with('[');
  const std::string address = SHOAL_TRY(take_rule_address(text));
  AddressRule out;
  if (bracketed || address != "internet") out.prefix = SHOAL_TRY(parse_rule_prefix(address));
  out.ports = SHOAL_TRY(parse_rule_ports(text));
  return out;
}

Result<AddressRule> parse_published_rule(std::string_view text) {
  const AddressRule out = SHOAL_TRY(parse_out_rule(text));
  if (out.prefix) return out;
  return invalid_argument(
      "internet applies only to shoal.allow.out; 0.0.0.0/0 and [::/0] match all clients");
}

template <typename Rule>
Result<std::vector<Rule>> parse_rule_list(std::string_view text,
                                          Result<Rule> (*parse)(std::string_view)) {
  if (text.size() > manager::kMaxPolicyText) {
    return invalid_argument("the list has " + std::to_string(text.size()) +
                            " bytes, and the limit is " + std::to_string(manager::kMaxPolicyText));
  }
  std::vector<Rule> out;
  if (trim(text, kBlanks) == "none") return out;
  // An empty value is usually an unset variable in a stack file, so it has no meaning of its own.
  if (trim(text, kBlanks).empty()) {
    return invalid_argument("the list is empty; the word none allows nothing");
  }
  for (const std::string_view typed : split(text, ',')) {
    const std::string_view item = trim(typed, kBlanks);
    if (item.empty()) return invalid_argument("the list has a comma without a rule");
    if (out.size() == kMaxRules) {
      return invalid_argument("the list has more than " + std::to_string(kMaxRules) + " rules");
    }
    const auto failure = [&](const std::string& why) {
      return invalid_argument("rule " + quote_input(item) + ": " + why);
    };
    if (item == "none" || item.starts_with("none:")) return failure("none must be the whole list");
    if (item.find_first_of(kBlanks) != kNowhere) {
      return failure("a rule has no spaces, and commas separate rules");
    }
    Result<Rule> rule = parse(item);
    if (!rule) return failure(rule.error().message);
    out.push_back(*std::move(rule));
  }
  return out;
}

// Stores the rules, or an empty list if the text is invalid.
template <typename Rule>
Status parse_direction(const char* label, const std::optional<std::string>& text,
                       Result<std::vector<Rule>> (*parse)(std::string_view),
                       std::optional<std::vector<Rule>>& out) {
  if (!text) return ok_status();
  Result<std::vector<Rule>> rules = parse(*text);
  out.emplace();
  if (!rules) return rules.error().wrap(std::string("invalid label ") + label);
  out = *std::move(rules);
  return ok_status();
}

Status parse_directions(const manager::PolicyText& text, Policy& out) {
  out.audit = text.audit;
  const Status in = parse_direction(kInLabel, text.in, parse_in_rules, out.in);
  const Status outbound = parse_direction(kOutLabel, text.out, parse_out_rules, out.out);
  Status published =
      parse_direction(kPublishedLabel, text.published, parse_published_rules, out.published);
  SHOAL_TRY(in);
  SHOAL_TRY(outbound);
  return published;
}

std::string port_suffix(const std::optional<Ports>& ports) {
  return ports ? ':' + to_string(*ports) : std::string();
}

template <typename Rule>
std::string rule_list_text(std::span<const Rule> rules) {
  if (rules.empty()) return "none";
  return join(rules, ", ", [](const Rule& rule) { return to_string(rule); });
}

}  // namespace

Result<std::vector<PeerRule>> parse_in_rules(std::string_view text) {
  return parse_rule_list(text, parse_peer_rule);
}

Result<std::vector<AddressRule>> parse_out_rules(std::string_view text) {
  return parse_rule_list(text, parse_out_rule);
}

Result<std::vector<AddressRule>> parse_published_rules(std::string_view text) {
  return parse_rule_list(text, parse_published_rule);
}

Result<Policy> parse_policy(const manager::PolicyText& text) {
  Policy out;
  SHOAL_TRY(parse_directions(text, out));
  return out;
}

Policy parse_policy_or_deny(const manager::PolicyText& text) {
  Policy out;
  (void)parse_directions(text, out);
  return out;
}

std::string to_string(const Ports& ports) {
  return ports.range.str() + (ports.protocol == PortProtocol::kUdp ? "/udp" : "");
}

std::string to_string(const PeerRule& rule) {
  if (rule.kind == PeerKind::kSelf) return "self" + port_suffix(rule.ports);
  const std::string prefix(rule.kind == PeerKind::kContainer ? kContainerPrefix : "");
  return prefix + rule.name + port_suffix(rule.ports);
}

std::string to_string(const AddressRule& rule) {
  if (!rule.prefix) return "internet" + port_suffix(rule.ports);
  const Ip& ip = rule.prefix->ip;
  const std::string address = rule.prefix->length == ip.bits() ? ip.str() : rule.prefix->str();
  return (ip.is_v6() ? '[' + address + ']' : address) + port_suffix(rule.ports);
}

std::string to_string(std::span<const PeerRule> rules) { return rule_list_text(rules); }

std::string to_string(std::span<const AddressRule> rules) { return rule_list_text(rules); }

}  // namespace shoal::policy
