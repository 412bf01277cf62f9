#include "model/container/name_rules.h"

#include <algorithm>

#include "base/types/strings.h"
#include "model/container/long_names.h"
#include "model/quote.h"

namespace shoal {
namespace {

constexpr std::string_view kHostGateway = "host-gateway";
constexpr size_t kMostHostname = 63;  // the kernel's is 64, with its end
constexpr size_t kMostOption = 64;
constexpr size_t kMaxDnsLabel = 63;  // RFC 1035, section 2.3.4
constexpr size_t kMaxDnsName = 253;  // as text, without the final dot

bool is_name_char(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

bool is_link_part(std::string_view name) { return is_host_name(name) || is_long_name(name); }

template <typename List>
Status check_count(const char* what, const List& list) {
  if (list.size() <= kMostNameSettings) return ok_status();
  return invalid_argument(std::string("too many ") + what + ": " + std::to_string(list.size()) +
                          " (the limit is " + std::to_string(kMostNameSettings) + ")");
}

}  // namespace

bool is_host_name(std::string_view text) {
  if (text.ends_with('.')) text.remove_suffix(1);
  if (text.size() > kMaxDnsName || text.starts_with('-')) return false;
  for (const std::string_view label : split(text, '.')) {
    if (label.empty() || label.size() > kMaxDnsLabel) return false;
  }
  return std::all_of(text.begin(), text.end(), is_name_char);
}

Status check_server(const Ip& ip) {
  if (ip == Ip::v4(0x7f00000b)) {
    return invalid_argument(
        "invalid DNS server 127.0.0.11: this is the embedded DNS server itself; choose another, or "
        "omit --dns to use the host's DNS servers");
  }
  if (!ip.is_unspecified() && !ip.is_multicast()) return ok_status();
  return invalid_argument("invalid DNS server " + ip.str() + ": expected a unicast address");
}

Status check_search(const std::string& domain) {
  if (domain == "." || is_host_name(domain)) return ok_status();
  return invalid_argument("invalid search domain " + quote_input(domain) +
                          ": expected dot-separated labels of letters, digits, \"_\" and \"-\", or "
                          "\".\" for no search domain");
}

Status check_option(const std::string& option) {
  const bool good =
      !option.empty() && option.size() <= kMostOption &&
      std::all_of(option.begin(), option.end(), [](char c) { return is_name_char(c) || c == ':'; });
  if (good) return ok_status();
  return invalid_argument("invalid DNS option " + quote_input(option) +
                          ": expected a resolv.conf(5) option such as \"ndots:1\" or \"rotate\"");
}

Result<LinkSpec> parse_link(std::string_view text) {
  const size_t colon = text.find(':');
  const std::string_view endpoint = text.substr(0, colon);
  const std::string_view alias =
      colon == std::string_view::npos ? endpoint : text.substr(colon + 1);
  if (is_link_part(endpoint) && is_link_part(alias)) {
    return LinkSpec{std::string(endpoint), std::string(alias)};
  }
  return invalid_argument("invalid link " + quote_input(text) +
                          ": expected ENDPOINT or ENDPOINT:ALIAS, such as \"db:sql\"");
}

bool redirect_link(std::string& link, std::string_view from, std::string_view to) {
  const Result<LinkSpec> parsed = parse_link(link);
  if (!parsed || parsed->endpoint != from) return false;
  link = (is_link_part(to) ? std::string(to) : abbreviate_name(to)) + ":" + parsed->alias;
  return true;
}

std::string dns_name_of(std::string_view endpoint) {
  return is_host_name(endpoint) ? std::string(endpoint) : abbreviate_name(endpoint);
}

Result<HostSpec> parse_host(std::string_view text) {
  const size_t equals = text.find('=');
  const size_t end = equals == std::string_view::npos ? text.find(':') : equals;
  const Error wrong = invalid_argument(
      "invalid extra host " + quote_input(text) +
      ": expected NAME:ADDRESS, such as \"db:10.0.0.9\", \"db:fd00::9\" or \"db:host-gateway\"");
  if (end == std::string_view::npos || !is_host_name(text.substr(0, end))) return wrong;
  HostSpec host{std::string(text.substr(0, end)), std::nullopt};
  std::string_view address = text.substr(end + 1);
  if (address == kHostGateway) return host;
  if (address.starts_with('[') && address.ends_with(']')) {
    address = address.substr(1, address.size() - 2);
  }
  const Result<Ip> ip = Ip::parse(address);
  if (!ip) return wrong;
  host.ip = *ip;
  return host;
}

Status check_names(const manager::NameSettings& names, bool host_known) {
  SHOAL_TRY(check_count("links", names.links));
  SHOAL_TRY(check_count("DNS servers", names.servers));
  SHOAL_TRY(check_count("search domains", names.search));
  SHOAL_TRY(check_count("DNS options", names.options));
  SHOAL_TRY(check_count("hosts", names.hosts));
  const std::string& hostname = names.hostname;
  if (!hostname.empty() && (hostname.size() > kMostHostname || !is_host_name(hostname))) {
    return invalid_argument("invalid hostname " + quote_input(hostname) +
                            ": expected 1 to 63 letters, digits, \"_\", \"-\" and dots");
  }
  for (const std::string& link : names.links) SHOAL_TRY(parse_link(link));
  for (const ZonedIp& server : names.servers) SHOAL_TRY(check_server(server.ip));
  for (const std::string& domain : names.search) SHOAL_TRY(check_search(domain));
  for (const std::string& option : names.options) SHOAL_TRY(check_option(option));
  for (const std::string& text : names.hosts) {
    const HostSpec host = SHOAL_TRY(parse_host(text));
    if (!host.ip && !host_known) {
      return invalid_argument(
          "cannot resolve host-gateway in " + quote_input(text) +
          ": this host has no address on that network; also attach the namespace to a bridge "
          "network and add the host there, or set host-gateway-ips in the configuration file");
    }
  }
  return ok_status();
}

}  // namespace shoal
