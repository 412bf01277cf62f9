#include "model/container/driver_options.h"

#include <algorithm>

#include "model/container/ipv6_option.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

// What Docker's users write where the interface's name belongs: they do not know it yet.
constexpr std::string_view kPlaceholder = "IFNAME";
// Docker's client turns the value of --network into lower case.
constexpr std::string_view kLowerPlaceholder = "ifname";
constexpr size_t kMaxSysctls = 64;  // an interface has some ninety in all
constexpr size_t kLongestWord = 64;
constexpr size_t kMaxIfname = 15;  // the kernel's IFNAMSIZ, without the terminator

// Up to `end`, which is taken off too.
std::string_view cut(std::string_view& text, char end) {
  const std::string_view part = text.substr(0, text.find(end));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// Each becomes part of a path below /proc/sys, or what is written there.
bool is_word(std::string_view text, std::string_view others) {
  return !text.empty() && text.size() <= kLongestWord &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
                  others.find(c) != std::string_view::npos;
         });
}

Result<InterfaceSysctl> parse_sysctl(std::string_view text) {
  std::string_view rest = text;
  std::string_view key = cut(rest, '=');
  const bool net = cut(key, '.') == "net";
  const std::string_view family = cut(key, '.');
  const std::string_view table = cut(key, '.');
  const std::string_view link = cut(key, '.');
  const bool known = net && (family == "ipv4" || family == "ipv6" || family == "mpls") &&
                     (table == "conf" || table == "neigh") &&
                     (link == kPlaceholder || link == kLowerPlaceholder);
  if (!known || !is_word(key, "_")) {
    return invalid_argument(
        "invalid endpoint sysctl " + quote_input(text) +
        ": expected a comma-separated list of net.(ipv4|ipv6|mpls).(conf|neigh).IFNAME.NAME=VALUE");
  }
  // "stable_secret" is an address.
  if (!is_word(rest, ":-")) {
    return invalid_argument("sysctl " + quote_input(text) + " has an invalid value");
  }
  return InterfaceSysctl{std::string(family), std::string(table), std::string(key),
                         std::string(rest)};
}

}  // namespace

Result<DriverOptions> parse_driver_options(const std::map<std::string, std::string>& options) {
  DriverOptions out;
  for (const auto& [key, value] : options) {
    if (key == kIfnameOption) {
      if (value.empty()) return invalid_argument("option " + key + " needs an interface name");
      out.ifname = value;  // what an interface can be called is checked with its namespace
    } else if (key == kEndpointSysctlsOption) {
      for (std::string_view rest = value; !rest.empty();) {
        if (out.sysctls.size() == kMaxSysctls) {
          return invalid_argument("an endpoint can have at most " + std::to_string(kMaxSysctls) +
                                  " sysctls");
        }
        out.sysctls.push_back(SHOAL_TRY(parse_sysctl(cut(rest, ','))));
      }
    }
  }
  return out;
}

Status check_driver_options(const std::map<std::string, std::string>& options) {
  const std::string name = SHOAL_TRY(parse_driver_options(options)).ifname;
  if (name.size() <= kMaxIfname && name.find_first_of(" /:\t\n%") == std::string::npos &&
      name != "." && name != "..") {
    return ok_status();
  }
  return invalid_argument("invalid interface name " + quote_input(name) +
                          ": expected 1 to 15 characters without space, '/', ':' and '%'");
}

}  // namespace shoal::manager
