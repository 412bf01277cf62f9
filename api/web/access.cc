#include "api/web/access.h"

#include <algorithm>
#include <cctype>
#include <optional>

#include "api/http/text.h"

namespace shoal::api::web {
namespace {

// The command line is a static program, so it cannot call the shared libsodium for this.
bool equal_in_constant_time(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  volatile int difference = 0;
  for (size_t i = 0; i < a.size(); ++i) difference = difference | (a[i] ^ b[i]);
  return difference == 0;
}

// Returns the name or the canonical address in "HOST[:PORT]", or nothing if that is malformed.
std::optional<std::string> host_of(std::string_view text) {
  if (const Result<HostPort> address = HostPort::parse(text, 1)) return address->ip.str();
  const std::string_view name = http::take_until(text, ':');
  const auto is_name_character = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
  };
  const bool valid = !name.empty() && std::ranges::all_of(name, is_name_character) &&
                     text.find_first_not_of("0123456789") == std::string_view::npos;
  return valid ? std::optional<std::string>(name) : std::nullopt;
}

bool is_own_host(const Access& access, const std::string& host) {
  // Rebinding needs a name, so any address by which the server can be reached is safe.
  if (const Result<Ip> ip = Ip::parse(host);
      ip && (ip->is_loopback() || *ip == access.listen_ip || access.listen_ip.is_unspecified())) {
    return true;
  }
  const auto matches = [&](std::string_view name) { return equal_ignoring_case(name, host); };
  return matches("localhost") || std::ranges::any_of(access.allowed_hosts, matches);
}

}  // namespace

Status Access::check_site(const http::RequestHead& head) const {
  const auto is_host = [](const auto& header) { return equal_ignoring_case(header.first, "Host"); };
  const std::string authority(head.header("Host"));
  const std::optional<std::string> host = host_of(authority);
  if (!host || std::ranges::count_if(head.headers, is_host) != 1) {
    return permission_denied("the request needs exactly one valid Host header");
  }
  if (!is_own_host(*this, *host)) {
    return permission_denied("the host \"" + excerpt(*host) +
                             "\" is not allowed: open the URL that `shoal ui` printed, or start it "
                             "with --allow-host if this name is yours");
  }
  for (const auto& [name, value] : head.headers) {
    // A reverse proxy may add TLS.
    if (equal_ignoring_case(name, "Origin") && !equal_ignoring_case(value, "http://" + authority) &&
        !equal_ignoring_case(value, "https://" + authority)) {
      return permission_denied("requests from the origin \"" + excerpt(value) +
                               "\" are not allowed");
    }
  }
  return ok_status();
}

Status Access::check_token(const http::RequestHead& head) const {
  std::string_view given = head.header("Authorization");
  const bool is_bearer = equal_ignoring_case(http::take_until(given, ' '), "Bearer");
  if (is_bearer && !token.empty() && equal_in_constant_time(given, token)) return ok_status();
  return unauthenticated("the token is missing or wrong: open the URL that `shoal ui` printed");
}

Result<std::string> parse_allowed_host(std::string_view text) {
  if (std::optional<std::string> host = host_of(text)) return std::move(*host);
  return invalid_argument("invalid --allow-host \"" + excerpt(text) +
                          "\": expected a name such as shoal.example.com, or an IP address");
}

}  // namespace shoal::api::web
