#include "model/network_protections.h"

#include <algorithm>
#include <optional>

#include "base/types/format.h"
#include "base/types/number.h"
#include "model/container/ipv6_option.h"
#include "model/ipam/ipam_driver.h"
#include "model/lan_options.h"
#include "model/near_miss.h"
#include "model/policy/label_text.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

// The values of an option that protect something.
enum class Protects : uint8_t { kWhenOn, kWhenOff, kByAddress, kByLimit, kByMode };

struct ProtectiveOption {
  std::string_view key;
  std::string_view drivers;  // These drivers apply it.
  std::string_view stem;     // A key whose name begins like this means the option.
  Protects protects;
  std::string_view unset;  // the value that applies without the option
  bool missed = false;     // With another driver, a network lacks this protection.
};

constexpr ProtectiveOption kProtectiveOptions[] = {
    {kEncryptedOption, "overlay", "encrypt", Protects::kWhenOn, "false"},
    {"encryption", "overlay", "encryption", Protects::kWhenOn, "false"},
    {kSpoofCheckOption, "bridge or overlay", "spoof", Protects::kWhenOn, "true"},
    {kMulticastRateOption, "overlay", "multicastrate", Protects::kByLimit, ""},
    {kMulticastOption, "overlay", "multicast", Protects::kWhenOff, "true"},
    {"com.docker.network.bridge.enable_icc", "bridge", "icc", Protects::kWhenOff, "true", true},
    {"com.docker.network.bridge.enable_ip_masquerade", "bridge", "masquerade", Protects::kWhenOff,
     "true", true},
    {"com.docker.network.bridge.host_binding_ipv4", "bridge", "hostbind", Protects::kByAddress,
     "0.0.0.0", true},
    {"com.docker.network.bridge.inhibit_ipv4", "bridge", "inhibit", Protects::kWhenOn, "false"},
    {"com.docker.network.bridge.gateway_mode_ipv4", "bridge", "gatewaymode", Protects::kByMode,
     "nat"},
    {"com.docker.network.bridge.gateway_mode_ipv6", "bridge", "gatewaymodeipv6", Protects::kByMode,
     "nat"},
    {"macvlan_mode", "macvlan", "macvlanmode", Protects::kByMode, "bridge"},
    {"ipvlan_flag", "ipvlan", "ipvlanflag", Protects::kByMode, "bridge"},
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

// Returns whether a word of a key or of a value turns something off.
bool is_negation(const std::string& word) {
  constexpr std::string_view kWords[] = {"0",         "block", "deny", "f",  "false",
                                         "isolation", "no",    "none", "off"};
  return std::ranges::count(kWords, word) != 0 || is_typo_of(word, "disable") ||
         word.find("disable") != std::string::npos;
}

// No driver parses a stray option, so its value may have any spelling.
bool option_is(const std::string& value, bool wanted) {
  constexpr std::string_view kOn[] = {"1", "enabled", "on", "t", "true", "yes"};
  const std::vector<std::string> words = key_words(value);
  if (words.size() != 1) return wanted && value.empty();
  return wanted ? std::ranges::count(kOn, words[0]) != 0 : is_negation(words[0]);
}

// As option_is(), but "disable_icc=true" counts as "enable_icc=false".
bool switches_to(const std::string& key, const std::string& value, bool wanted) {
  return option_is(value, wanted != std::ranges::any_of(key_words(key), is_negation));
}

bool driver_applies(const NetworkSpec& spec, const ProtectiveOption& option) {
  return spec.config_only || option.drivers.find(spec.driver) != std::string_view::npos;
}

// A bridge that publishes on one address publishes on none of the other family.
bool binding_is_met(const std::string& asked, const std::string& present) {
  const auto is_any = [](const std::string& ip) {
    return ip.empty() || ip == "0.0.0.0" || ip == "::";
  };
  const auto is_ipv6 = [](const std::string& ip) { return ip.find(':') != std::string::npos; };
  return is_any(asked) || asked == present ||
         (!is_any(present) && is_ipv6(asked) != is_ipv6(present));
}

bool multicast_limit_is_met(const NetworkSpec& spec, const std::string& asked) {
  const Result<LanOptions> present = parse_lan_options(spec.options);
  const uint32_t limit = leading_number<uint32_t>(asked).value_or(0);
  return present && (!present->multicast || limit >= present->multicast_rate);
}

// Returns true if the ignored `key` asks for no protection, or for one that the network has anyway.
bool loses_nothing(const NetworkSpec& spec, const ProtectiveOption& meant, const std::string& key,
                   const std::string& value) {
  const bool applies = driver_applies(spec, meant);
  if (applies && meant.stem.starts_with("encrypt") && is_encrypted(spec)) return true;
  if (meant.stem == "masquerade" && spec.internal) return true;
  const auto set = applies ? spec.options.find(std::string(meant.key)) : spec.options.end();
  const std::string present = set == spec.options.end() ? std::string(meant.unset) : set->second;
  switch (meant.protects) {
    case Protects::kWhenOn:
      return option_is(present, true) || switches_to(key, value, false);
    case Protects::kWhenOff:
      return option_is(present, false) || switches_to(key, value, true);
    case Protects::kByAddress:
      return binding_is_met(value, present);
    case Protects::kByLimit:
      return multicast_limit_is_met(spec, value);
    case Protects::kByMode:
      return value == present || value == "nat-unprotected" ||
             (value == meant.unset && present != "nat-unprotected");
  }
  return false;
}

std::optional<MissedProtection> missed_option(const NetworkSpec& spec, const std::string& key,
                                              const std::string& value) {
  const std::string name = bare_option_name(key);
  const std::string cause = "option " + quote_input(key) + " has no effect";
  if (is_typo_of(name, "internal") && name != "external") {
    if (spec.internal || switches_to(key, value, false)) return std::nullopt;
    return MissedProtection{key, cause,
                            "replace it with --internal, or with \"internal: true\" outside "
                            "driver_opts in a stack file"};
  }
  const ProtectiveOption* const meant = option_meant_by(key, name);
  // A config-only network may be for a plugin that encrypts, but is never for an overlay.
  if (meant == nullptr || (spec.config_only && meant->drivers == "overlay")) return std::nullopt;
  if (loses_nothing(spec, *meant, key, value)) return std::nullopt;
  const bool encrypts = meant->stem.starts_with("encrypt");
  if (driver_applies(spec, *meant)) {
    if (key == meant->key) return std::nullopt;
    return MissedProtection{key, cause + (encrypts ? ", so the traffic is not encrypted" : ""),
                            "write \"" + std::string(meant->key) + "\", or remove the option"};
  }
  // A bridge's traffic stays on its host, and Compose reads the same files as `stack deploy`.
  const bool isolates = meant->protects == Protects::kByMode &&
                        (value == "private" || value == "vepa" || value == "routed" ||
                         (value == "isolated" && !spec.internal));
  const bool harmless =
      encrypts ? spec.driver == "bridge" && key == meant->key : !meant->missed && !isolates;
  if (harmless) return std::nullopt;
  return MissedProtection{key, cause + " with the driver " + spec.driver,
                          "use the driver " + std::string(meant->drivers) + " with the option \"" +
                              std::string(meant->key) + "\", or remove the option"};
}

// `place` names the list of options in which the key stands, and which does not apply it.
std::optional<MissedProtection> misplaced_option(const NetworkSpec& spec, const std::string& place,
                                                 const std::string& key, const std::string& value) {
  const std::string name = bare_option_name(key);
  const std::string cause = place + " " + quote_input(key) + " has no effect";
  if (name == "internal") {
    if (spec.internal || switches_to(key, value, false)) return std::nullopt;
    return MissedProtection{key, cause, "create the network with --internal instead"};
  }
  const ProtectiveOption* const meant = option_meant_by(key, name);
  // A plugin may read an endpoint option with a name such as "multicast".
  if (meant == nullptr || (key != meant->key && meant->stem != "encrypt")) return std::nullopt;
  if (loses_nothing(spec, *meant, key, value)) return std::nullopt;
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

bool sysctl_is_met(const Labels& options, const std::string& key, const std::string& value) {
  if (key.ends_with("disable_ipv6"))
    return option_is(value, false) || options_disable_ipv6(options);
  const auto applied = options.find(kEndpointSysctlsOption);
  return applied != options.end() && applied->second == value;
}

std::string stored_network_remedy(const NetworkSpec& spec, const MissedProtection& missed) {
  const auto is_missed = [&missed](const NetworkSpec& updated) {
    return std::ranges::contains(find_missed_protections(updated), missed.key,
                                 &MissedProtection::key);
  };
  std::string recreate = "remove the network and create it again; " + missed.remedy;
  if (spec.driver == "overlay") {
    NetworkSpec updated = spec;
    updated.labels.erase(missed.key);
    if (!is_missed(updated)) {
      return format("{}, and run `shoal network update --label-rm KEY {}`", missed.remedy,
                    spec.name);
    }
    updated.options.try_emplace(kEncryptedOption);
    if (!is_missed(updated)) {
      // The update is refused until all nodes are upgraded.
      return format("run `shoal network update --opt encrypted {}`, or {}", spec.name, recreate);
    }
  }
  return recreate;
}

}  // namespace

std::vector<MissedProtection> find_missed_endpoint_protections(const Labels& options) {
  std::vector<MissedProtection> out;
  for (const auto& [key, value] : options) {
    if (key == kEndpointSysctlsOption) continue;
    if (means_endpoint_sysctls(key)) {
      if (sysctl_is_met(options, key, value)) continue;
      out.push_back({key, "endpoint option " + quote_input(key) + " has no effect",
                     "write \"" + std::string(kEndpointSysctlsOption) +
                         "=net.FAMILY.conf.IFNAME.NAME=VALUE\", or remove the option"});
    } else if (auto missed = misplaced_option(NetworkSpec(), "endpoint option", key, value)) {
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
    if (auto missed = misplaced_option(spec, "IPAM option", key, value))
      out.push_back(*std::move(missed));
  }
  for (const auto& [key, value] : spec.options) {
    // Every health report checks every network, and most have one of these.
    if (key.ends_with(".mtu") || key.ends_with(".vxlanid_list")) continue;
    if (auto missed = missed_option(spec, key, value)) out.push_back(*std::move(missed));
  }
  return out;
}

Status check_protections(const NetworkSpec& spec) {
  const std::vector<MissedProtection> missed = find_missed_protections(spec);
  if (missed.empty()) return ok_status();
  return invalid_argument(missed.front().cause + ": " + missed.front().remedy);
}

std::vector<HealthWarning> protection_warnings(std::span<const Network* const> networks) {
  constexpr size_t kMaxNamed = 3;
  std::vector<HealthWarning> out;
  size_t count = 0;
  for (const Network* network : networks) {
    if (network->is_removed()) continue;
    const std::vector<MissedProtection> missed = find_missed_protections(network->spec);
    if (missed.empty() || ++count > kMaxNamed) continue;
    out.push_back({Code::kSettingIgnored,
                   "network " + quote_input(network->spec.name) + ": " + missed.front().cause,
                   stored_network_remedy(network->spec, missed.front())});
  }
  if (count > kMaxNamed) {
    out.back().cause += " (one of " + std::to_string(count) + " networks with such a setting)";
  }
  return out;
}

}  // namespace shoal::manager
