// Validation of the DNS settings of a container or endpoint: hostname, links, DNS servers, search
// domains, resolver options and extra hosts.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal {

struct LinkSpec {
  std::string endpoint;
  std::string alias;  // the endpoint's name when none is given

  friend bool operator==(const LinkSpec&, const LinkSpec&) = default;
};
// kInvalidArgument, with a sentence that repeats what was said; as those below.
Result<LinkSpec> parse_link(std::string_view text);
// Makes a link to the endpoint `from` refer to `to`, under the same alias. Returns whether it did.
bool redirect_link(std::string& link, std::string_view from, std::string_view to);
// Returns the endpoint's name if DNS can carry it, and its abbreviation otherwise (long_names.h).
std::string dns_name_of(std::string_view endpoint);

struct HostSpec {
  std::string name;
  std::optional<Ip> ip;  // none: host-gateway

  friend bool operator==(const HostSpec&, const HostSpec&) = default;
};
Result<HostSpec> parse_host(std::string_view text);

// Of each list. Three servers are asked and six search domains are read by anybody.
inline constexpr size_t kMostNameSettings = 64;

// What can stand in a hosts file and be asked for.
bool is_host_name(std::string_view text);
Status check_server(const Ip& ip);
Status check_search(const std::string& domain);
Status check_option(const std::string& option);

// `host_known`: "host-gateway" means something on the endpoint's network (has_host()) or anywhere
// (NameDefaults).
Status check_names(const manager::NameSettings& names, bool host_known);

}  // namespace shoal
