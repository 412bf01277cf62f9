#include "model/rules/rules.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/container/long_names.h"
#include "model/ipam/subnet_plan.h"
#include "model/policy/rules.h"

namespace shoal::manager {
namespace {

// Names that mean something else wherever a network is named.
constexpr std::string_view kReservedNetworkNames[] = {"bridge", "host", "none", "default"};

constexpr std::string_view kOverlay = "overlay";

bool is_alnum(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool is_name_char(char c) { return is_alnum(c) || c == '_' || c == '.' || c == '-'; }

std::string quote_printable(std::string_view text) { return "\"" + printable(text) + "\""; }

Status check_alias(std::string_view alias) {
  const auto is_label = [](std::string_view label) {
    return !label.empty() && label.size() <= kMaxNameLength;
  };
  if (!alias.empty() && alias.size() <= kMaxAliasLength && is_alnum(alias.front()) &&
      std::ranges::all_of(alias, is_name_char) &&
      std::ranges::all_of(split(alias, '.'), is_label)) {
    return ok_status();
  }
  return invalid_argument(
      "invalid alias " + quote_printable(alias) +
      ": expected dot-separated labels of at most 63 letters, digits, \"_\" and \"-\", at most 253 "
      "characters in total, starting with a letter or digit");
}

// Without IPv4 there must be IPv6.
Status check_families(const NetworkSpec& spec) {
  if (!spec.no_ipv4) return ok_status();
  if (spec.driver == kOverlay) {
    return invalid_argument(
        "IPv4 cannot be disabled on an overlay network: remove --ipv4=false, or use a local "
        "network driver");
  }
  const auto is_v4 = [](const SubnetSpec& subnet) {
    return !subnet.subnet || subnet.subnet->ip.is_v4();
  };
  if (std::any_of(spec.subnets.begin(), spec.subnets.end(), is_v4)) {
    return invalid_argument(
        "network \"" + spec.name +
        "\" has an IPv4 subnet but IPv4 is disabled: remove the subnet or --ipv4=false");
  }
  if (spec.ipv6 || !spec.subnets.empty()) return ok_status();
  return invalid_argument("network \"" + spec.name +
                          "\" has both IPv4 and IPv6 disabled: add --ipv6");
}

}  // namespace

std::string printable(std::string_view text) {
  return printable_text(text, kMaxNameLength, "\"") + (text.size() > kMaxNameLength ? "..." : "");
}

std::string folded(std::string_view name) { return to_lowercase(name); }

Status check_name(std::string_view noun, std::string_view name) {
  const bool good = !name.empty() && name.size() <= kMaxNameLength && is_alnum(name.front()) &&
                    std::all_of(name.begin(), name.end(), is_name_char);
  if (good) return ok_status();
  return invalid_argument("invalid " + std::string(noun) + " name " + quote_printable(name) +
                          ": expected 1 to 63 letters, digits, \"_\", \".\" and \"-\", starting "
                          "with a letter or digit");
}

bool is_long_policy_label(std::string_view key, std::string_view value) {
  return value.size() > kMaxTextLength &&
         (key == policy::kInLabel || key == policy::kOutLabel || key == policy::kPublishedLabel);
}

Status check_labels(std::string_view noun, const Labels& labels) {
  if (labels.size() > kMaxLabels) {
    return invalid_argument(std::string(noun) + " have " + std::to_string(labels.size()) +
                            " entries: the limit is " + std::to_string(kMaxLabels));
  }
  size_t total = 0;
  for (const auto& [key, value] : labels) {
    if (key.empty()) return invalid_argument(std::string(noun) + " have an entry without a key");
    if (key.size() > kMaxTextLength || value.size() > kMaxTextLength) {
      return invalid_argument(std::string(noun) + " entry " + quote_printable(key) +
                              " is too long: the limit is " + std::to_string(kMaxTextLength) +
                              " bytes");
    }
    total += key.size() + value.size();
  }
  if (total <= kMaxLabelsSize) return ok_status();
  return invalid_argument(std::string(noun) + " have " + std::to_string(total) +
                          " bytes: the limit is " + std::to_string(kMaxLabelsSize));
}

Status check_network_spec(const NetworkSpec& spec) {
  SHOAL_TRY(check_name("network", spec.name));
  if (spec.name == "docker_gwbridge" || spec.name == "shoal_gwbridge") {
    return invalid_argument(
        format("network name \"{}\" is reserved, because shoald creates the gateway bridge itself: "
               "choose its subnets with gwbridge-subnets in shoald.toml",
               spec.name));
  }
  const auto* end = std::end(kReservedNetworkNames);
  if (std::find(std::begin(kReservedNetworkNames), end, spec.name) != end) {
    return invalid_argument("network name \"" + spec.name + "\" is reserved: choose another name");
  }
  if (spec.name == "ingress" && !spec.ingress) {
    return invalid_argument(
        "network name \"ingress\" is reserved for the ingress network: choose another name");
  }
  SHOAL_TRY(check_name("driver", spec.driver));
  if (spec.ingress && (spec.attachable || spec.internal)) {
    return invalid_argument("network \"" + spec.name +
                            "\": an ingress network can be neither attachable nor internal");
  }
  SHOAL_TRY(check_families(spec));
  SHOAL_TRY(check_labels("network options", spec.options));
  if (spec.driver == kOverlay && !spec.ipam_driver.empty() && spec.ipam_driver != "default") {
    return invalid_argument(
        "an overlay network supports only the default IPAM driver: remove --ipam-driver, or use a "
        "local network driver");
  }
  SHOAL_TRY(check_labels("network labels", spec.labels));
  SHOAL_TRY(requested_vni(spec));
  for (const SubnetSpec& subnet : spec.subnets) {
    for (const auto& [name, ip] : subnet.aux_addresses) {
      SHOAL_TRY(check_name("auxiliary address", name));
    }
  }
  return check_subnet_specs(spec);
}

Error not_attachable_error(const NetworkSpec& spec) {
  std::string remedy = format("run `shoal network update --attachable {}` on a manager", spec.name);
  if (spec.ingress) remedy = "use another network";
  if (spec.swarm_scope) remedy = "create it with --attachable";
  return permission_denied(format("network \"{}\" is not attachable: {}", spec.name, remedy));
}

Status check_endpoint_name(std::string_view name) {
  if (name.size() <= kMaxShortName) return check_name("endpoint", name);
  if (is_long_name(name)) return ok_status();
  return invalid_argument("invalid endpoint name " + quote_printable(name) +
                          ": expected 1 to 255 letters, digits, \"_\", \".\" and \"-\", starting "
                          "with a letter or digit");
}

Status check_endpoint_spec(const EndpointSpec& spec) {
  SHOAL_TRY(check_endpoint_name(spec.name));
  if (spec.aliases.size() > kMaxAliases) {
    return invalid_argument("endpoint \"" + spec.name + "\" has " +
                            std::to_string(spec.aliases.size()) + " aliases: the limit is " +
                            std::to_string(kMaxAliases));
  }
  for (const std::string& alias : spec.aliases) SHOAL_TRY(check_alias(alias));
  SHOAL_TRY(check_labels("endpoint options", spec.driver_options));
  const size_t v4 = std::count_if(spec.addresses.begin(), spec.addresses.end(),
                                  [](const Ip& ip) { return ip.is_v4(); });
  if (v4 > 1 || spec.addresses.size() - v4 > 1) {
    return invalid_argument("endpoint \"" + spec.name +
                            "\" requests more than one address of the same family: specify at most "
                            "one IPv4 and one IPv6 address");
  }
  return ok_status();
}

Result<std::optional<Vni>> requested_vni(const NetworkSpec& spec) {
  const auto option = spec.options.find(std::string(kVniOption));
  if (option == spec.options.end()) return std::optional<Vni>();
  const std::string& text = option->second;
  const uint32_t value = parse_number<uint32_t>(text).value_or(0);
  if (value == 0 || value > Vni::kMax) {
    return invalid_argument("invalid option " + std::string(kVniOption) + "=" +
                            quote_printable(text) +
                            ": expected a single VXLAN ID from 1 to 16777215");
  }
  return std::optional(Vni{value});
}

Status check_heartbeat(Duration period) {
  if (period >= kLeastHeartbeat && period <= kMostHeartbeat) return ok_status();
  return invalid_argument("invalid --dispatcher-heartbeat: expected a period from 100ms to 1m");
}

}  // namespace shoal::manager
