#include "model/network_protections.h"

#include <algorithm>
#include <optional>

#include "model/container/ipv6_option.h"
#include "model/ipam/ipam_driver.h"
#include "model/lan_options.h"
#include "model/near_miss.h"
#include "model/policy/label_text.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

struct ProtectiveOption {
  std::string_view key;
  std::string_view drivers;  // These drivers apply it.
  std::string_view stem;     // A key whose name begins like this means the option.
  // With another driver, the option raises a warning unless it has this value. Empty: never.
  std::string_view harmless = {};
};

constexpr ProtectiveOption kProtectiveOptions[] = {
    {kEncryptedOption, "overlay", "encrypt"},
    {"encryption", "overlay", "encryption"},
    {kSpoofCheckOption, "bridge or overlay", "spoof"},
    {kMulticastRateOption, "overlay", "multicastrate"},
    {kMulticastOption, "overlay", "multicast"},
    {"com.docker.network.bridge.enable_icc", "bridge", "icc", "true"},
    {"com.docker.network.bridge.enable_ip_masquerade", "bridge", "masquerade", "true"},
    {"com.docker.network.bridge.host_binding_ipv4", "bridge", "hostbind", "0.0.0.0"},
    {"com.docker.network.bridge.inhibit_ipv4", "bridge", "inhibit"},
    {"com.docker.network.bridge.gateway_mode_ipv4", "bridge", "gatewaymode"},
    {"com.docker.network.bridge.gateway_mode_ipv6", "bridge", "gatewaymodeipv6"},
    {"macvlan_mode", "macvlan", "macvlanmode"},
    {"ipvlan_flag", "ipvlan", "ipvlanflag"},
};

// Joins the words after Docker's or Shoal's namespace. A key of anybody else keeps its namespace,
// and so resembles no option.
std::string bare_option_name(std::string_view key) {
  constexpr std::string_view kFillers[] = {"com",     "docker", "network", "driver", "bridge",
                                           "overlay", "shoal",  "opt",     "enable", "disable"};
  std::string out;
  for (const std::string& word : key_words(key)) {
    const auto is_meant = [&word](std::string_view filler) { return is_typo_of(word, filler); };
    if (!out.empty() || std::ranges::none_of(kFillers, is_meant)) out += word;
  }
  return out;
}

const ProtectiveOption* option_meant_by(const std::string& key, const std::string& name) {
  static const std::vector<std::string> names = [] {
    std::vector<std::string> all;
    for (const ProtectiveOption& each : kProtectiveOptions) {
      all.push_back(bare_option_name(each.key));
    }
    return all;
  }();
  const auto same = std::ranges::find(names, name == "secure" || name == "ipsec" ? names[0] : name);
  if (same != names.end()) return &kProtectiveOptions[same - names.begin()];
  for (size_t i = 0; i < names.size(); ++i) {
    const ProtectiveOption& option = kProtectiveOptions[i];
    if (name.starts_with(option.stem) || is_typo_of(name, option.stem) ||
        is_typo_of(name, names[i]) || is_typo_of(key, option.key)) {
      return &option;
    }
  }
  return nullptr;
}

bool option_is(const std::string& value, bool wanted) {
  const Result<bool> parsed = parse_boolean_option("", value);
  return parsed && *parsed == wanted;
}

std::optional<MissedProtection> missed_option(const NetworkSpec& spec, const std::string& key,
                                              const std::string& value) {
  const std::string name = bare_option_name(key);
  const std::string cause = "option " + quote_input(key) + " has no effect";
  if (is_typo_of(name, "internal") && name != "external") {
    if (spec.internal || option_is(value, false)) return std::nullopt;
    return MissedProtection{key, cause,
                            "replace it with --internal, or with \"internal: true\" outside "
                            "driver_opts in a stack file"};
  }
  const ProtectiveOption* const meant = option_meant_by(key, name);
  // A config-only network may be for a plugin that encrypts, but is never for an overlay.
  if (meant == nullptr || (spec.config_only && meant->drivers == "overlay")) return std::nullopt;
  const bool encrypts = meant->stem.starts_with("encrypt");
  if (spec.config_only || meant->drivers.find(spec.driver) != std::string_view::npos) {
    if (key == meant->key || (encrypts && is_encrypted(spec))) return std::nullopt;
    return MissedProtection{key, cause + (encrypts ? ", so the traffic is not encrypted" : ""),
                            "write \"" + std::string(meant->key) + "\", or remove the option"};
  }
  // A bridge's traffic stays on its host, and Compose reads the same files as `stack deploy`.
  const bool harmless =
      encrypts ? option_is(value, false) || (spec.driver == "bridge" && key == meant->key)
               : meant->harmless.empty() || value == meant->harmless || option_is(value, true);
  if (harmless) return std::nullopt;
  return MissedProtection{key, cause + " with the driver " + spec.driver,
                          "use the driver " + std::string(meant->drivers) + " with the option \"" +
                              std::string(meant->key) + "\", or remove the option",
                          encrypts};
}

// `place` names the list of options in which the key stands, and which does not apply it.
std::optional<MissedProtection> misplaced_option(const std::string& place, const std::string& key) {
  const std::string name = bare_option_name(key);
  const std::string cause = place + " " + quote_input(key) + " has no effect";
  if (name == "internal") {
    return MissedProtection{key, cause, "create the network with --internal instead"};
  }
  const ProtectiveOption* const meant = option_meant_by(key, name);
  // A plugin may read an endpoint option with a name such as "multicast".
  if (meant == nullptr || (key != meant->key && meant->stem != "encrypt")) return std::nullopt;
  return MissedProtection{
      key, cause, "create the network with the option \"" + std::string(meant->key) + "\" instead"};
}

bool means_endpoint_sysctls(const std::string& key) {
  std::string name = bare_option_name(key);
  if (name.starts_with("endpoint")) name.erase(0, std::string_view("endpoint").size());
  return is_typo_of(name, "sysctls") || is_typo_of(key, kEndpointSysctlsOption) ||
         name.starts_with("netipv4") || name.starts_with("netipv6") ||
         key.ends_with("disable_ipv6");
}

}  // namespace

std::vector<MissedProtection> find_missed_endpoint_protections(const Labels& options) {
  std::vector<MissedProtection> out;
  for (const auto& [key, value] : options) {
    if (key == kEndpointSysctlsOption) continue;
    if (means_endpoint_sysctls(key)) {
      out.push_back({key, "endpoint option " + quote_input(key) + " has no effect",
                     "write \"" + std::string(kEndpointSysctlsOption) +
                         "=net.FAMILY.conf.IFNAME.NAME=VALUE\", or remove the option"});
    } else if (auto missed = misplaced_option("endpoint option", key)) {
      out.push_back(*std::move(missed));
    }
  }
  return out;
}

std::vector<MissedProtection> find_missed_protections(const NetworkSpec& spec) {
  constexpr std::string_view kBuiltIn[] = {"bridge", "ipvlan", "macvlan", "overlay"};
  std::vector<MissedProtection> out;
  for (const auto* keys : {&spec.labels, &spec.options}) {
    for (const auto& [key, value] : *keys) {
      if (!policy::is_like_policy_key(key)) continue;
      out.push_back({key, quote_input(key) + " has no effect on a network",
                     "set policy labels on the services or containers instead"});
    }
  }
  if (!spec.config_only && std::ranges::count(kBuiltIn, spec.driver) == 0) return out;
  for (const auto& [key, value] : spec.ipam_options) {
    if (has_ipam_plugin(spec)) break;
    if (auto missed = misplaced_option("IPAM option", key)) out.push_back(*std::move(missed));
  }
  for (const auto& [key, value] : spec.options) {
    // Every health report checks every network, and most have one of these.
    if (key.ends_with(".mtu") || key.ends_with(".vxlanid_list")) continue;
    if (auto missed = missed_option(spec, key, value)) out.push_back(*std::move(missed));
  }
  return out;
}

Status check_protections(const NetworkSpec& spec) {
  for (const MissedProtection& missed : find_missed_protections(spec)) {
    if (missed.refused) return invalid_argument(missed.cause + ": " + missed.remedy);
  }
  return ok_status();
}

std::vector<HealthWarning> protection_warnings(std::span<const Network* const> networks) {
  constexpr size_t kMaxNamed = 3;
  std::vector<HealthWarning> out;
  size_t count = 0;
  for (const Network* network : networks) {
    if (network->is_removed()) continue;
    const std::vector<MissedProtection> missed = find_missed_protections(network->spec);
    if (missed.empty() || ++count > kMaxNamed) continue;
    out.push_back({"setting-ignored",
                   "network " + quote_input(network->spec.name) + ": " + missed.front().cause,
                   "remove the network and create it again; " + missed.front().remedy});
  }
  if (count > kMaxNamed) {
    out.back().cause += " (one of " + std::to_string(count) + " networks with such a setting)";
  }
  return out;
}

}  // namespace shoal::manager
