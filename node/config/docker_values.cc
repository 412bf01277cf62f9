#include "node/config/docker_values.h"

#include <algorithm>
#include <utility>

#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "model/container/name_rules.h"
#include "model/network_protections.h"
#include "model/rules/rules.h"
#include "node/config/address_pools.h"
#include "node/config/value_errors.h"
#include "worker/host/drivers/bridge_options.h"

namespace shoal::node {
namespace {

// Returns the value of `key` if it is a T.
template <typename T>
T* find_value(Table& table, std::string_view key) {
  const auto found = table.find(key);
  return found == table.end() ? nullptr : std::get_if<T>(&found->second.held);
}

bool is_given(const Table& table, std::string_view key) {
  const auto found = table.find(key);
  return found != table.end() && !is_empty_text(found->second);
}

std::optional<Prefix> find_prefix(Table& table, std::string_view key) {
  const auto* text = find_value<std::string>(table, key);
  const Result<Prefix> prefix = Prefix::parse(text == nullptr ? "" : *text);
  return prefix ? std::optional(*prefix) : std::nullopt;
}

// Notes a setting that dockerd would apply.
void note_unapplied(const std::string& warning, Config& out) {
  out.notes.push_back(warning);
  out.health_warnings.push_back(warning);
}

void ignore_key(Table& root, const std::string& key, const std::string& reason, Config& out) {
  if (!is_given(root, key)) return;
  root.erase(key);
  out.notes.push_back("option \"" + key + "\" is ignored: " + reason);
}

void adapt_log_level(Table& root, Config& out) {
  auto* level = find_value<std::string>(root, "log-level");
  if (level == nullptr) return;
  constexpr std::pair<const char*, const char*> kLevels[] = {
      {"trace", "debug"}, {"warning", "warn"}, {"fatal", "error"}, {"panic", "error"}};
  for (const auto& [theirs, ours] : kLevels) {
    if (to_lowercase(*level) != theirs) continue;
    out.notes.push_back("log-level " + told(*level) + " is treated as " + told(ours));
    *level = ours;
  }
}

// `suffix` is empty for the IPv4 keys and "-v6" for the IPv6 keys.
void adapt_bridge_subnet(Table& root, const std::string& bip_key, const std::string& suffix,
                         Config& out) {
  const std::string range_key = "fixed-cidr" + suffix;
  const std::optional<Prefix> bip = find_prefix(root, bip_key);
  if (const std::optional<Prefix> range = find_prefix(root, range_key)) {
    root.at(range_key).held = range->network().str();
    if (bip && range->length < bip->length && range->network().contains(bip->ip)) {
      ignore_key(root, range_key, "it is larger than the subnet of " + bip_key, out);
    }
  }
  if (is_given(root, bip_key) || is_given(root, range_key)) return;
  ignore_key(root, "default-gateway" + suffix, "it needs " + bip_key + " or " + range_key, out);
}

void adapt_default_bridge(Table& root, Config& out) {
  const auto* bridge = find_value<std::string>(root, "bridge");
  if (bridge != nullptr && *bridge == "none") {
    // dockerd refuses bip and bip6 in this case, so they stay.
    for (const char* key : {"icc", "ip-masq", "ipv6", "mtu", "default-gateway",
                            "default-gateway-v6", "fixed-cidr", "fixed-cidr-v6"}) {
      ignore_key(root, key, "there is no default bridge", out);
    }
    return;
  }
  if (bridge != nullptr && !bridge->empty() && to_lowercase(*bridge) != "none") {
    note_unapplied(
        "option \"bridge\" is ignored: Shoal creates its own default bridge instead of " +
            told(*bridge),
        out);
    root.erase("bridge");
  }
  const bool* ipv6 = find_value<bool>(root, "ipv6");
  if (ipv6 == nullptr || !*ipv6) {
    for (const char* key : {"bip6", "default-gateway-v6", "fixed-cidr-v6"}) {
      ignore_key(root, key, "it needs \"ipv6\": true", out);
    }
  }
  adapt_bridge_subnet(root, "bip", "", out);
  adapt_bridge_subnet(root, "bip6", "-v6", out);
}

void adapt_dns(Table& root, Config& out) {
  if (auto* servers = find_value<List>(root, "dns")) {
    std::erase_if(*servers, [&](const Value& each) {
      const auto* text = std::get_if<std::string>(&each.held);
      const Result<Ip> ip = Ip::parse(text == nullptr ? "" : *text);
      if (!ip || !ip->is_unspecified()) return false;
      out.notes.push_back("dns server " + ip->str() + " is ignored: it is not a host's address");
      return true;
    });
    if (servers->size() > kMaxUpstreams) servers->resize(kMaxUpstreams);
  }
  if (auto* options = find_value<List>(root, "dns-opts")) {
    std::erase_if(*options, [&](const Value& each) {
      const auto* text = std::get_if<std::string>(&each.held);
      if (text == nullptr || check_option(*text)) return false;
      out.notes.push_back("dns-opts entry " + told(*text) +
                          " is ignored: expected one word such as \"ndots:1\"");
      return true;
    });
  }
}

// Go's JSON decoder ignores the case of field names, and it ignores unknown fields.
void adapt_pool_fields(Table& pool, Config& out) {
  Table fields;
  for (auto& [name, value] : pool) {
    const std::string lower = to_lowercase(name);
    if (lower == "base" || lower == "size") {
      fields[lower] = std::move(value);
    } else {
      out.notes.push_back("field " + told(name) + " of an address pool is ignored");
    }
  }
  pool = std::move(fields);
}

// Unlike in shoald.toml, pools may overlap. A subnet is still allocated only once.
Status take_address_pools(Table& root, Config& out) {
  constexpr char kKey[] = "default-address-pools";
  auto* pools = find_value<List>(root, kKey);
  if (pools == nullptr || pools->size() > kMaxPools) return ok_status();
  out.default_address_pools.emplace();
  for (Value& each : *pools) {
    bool dockerd_accepts = false;
    if (auto* fields = std::get_if<Table>(&each.held)) {
      adapt_pool_fields(*fields, out);
      const std::optional<Prefix> base = find_prefix(*fields, "base");
      const auto* size = find_value<int64_t>(*fields, "size");
      dockerd_accepts =
          base && size != nullptr && *size >= base->length && *size <= base->ip.bits();
      if (base && *base != base->network()) {
        fields->at("base").held = base->network().str();
        out.notes.push_back("address pool " + base->str() +
                            " has host bits set and is treated as " + base->network().str());
      }
    }
    const Result<worker::LocalPool> pool = pool_of(each, kKey);
    if (!pool && !dockerd_accepts) return pool.error();
    if (pool) {
      out.default_address_pools->push_back(*pool);
    } else {
      out.notes.push_back("an address pool is ignored: " + pool.error().message);
    }
  }
  root.erase(kKey);
  return ok_status();
}

manager::Labels option_texts(const Table& options) {
  manager::Labels out;
  for (const auto& [key, value] : options) {
    // A value of another type might ask for anything.
    const auto* text = std::get_if<std::string>(&value.held);
    out[key] = text == nullptr ? "?" : *text;
  }
  return out;
}

Status drop_unknown_bridge_options(Table& options, Config& out) {
  const auto missed =
      manager::find_missed_protections({.driver = "bridge", .options = option_texts(options)});
  if (!missed.empty()) {
    return invalid_argument("default-network-opts: " + missed[0].cause + ": " + missed[0].remedy);
  }
  std::erase_if(options, [&](const auto& option) {
    const auto parsed = worker::parse_bridge_options({{option.first, ""}});
    const bool unknown = !parsed && (parsed.error().code == ErrorClass::kUnimplemented ||
                                     parsed.error().reason == ErrorReason::kUnknownBridgeOption);
    if (unknown) {
      out.notes.push_back("unsupported bridge option " + told(option.first) +
                          " in default-network-opts is ignored");
    }
    return unknown;
  });
  return ok_status();
}

Status adapt_network_options(Table& root, Config& out) {
  constexpr char kKey[] = "default-network-opts";
  auto* drivers = find_value<Table>(root, kKey);
  if (drivers == nullptr) return ok_status();
  std::erase_if(*drivers, [](const auto& item) { return is_empty_text(item.second); });
  for (const auto& [driver, given] : *drivers) {
    if (driver == "bridge") continue;
    const Table options = SHOAL_TRY(as<Table>(given, kKey, "a table for each driver"));
    if (options.contains(manager::kEncryptedOption)) {
      return wrong(given, kKey,
                   "a single host cannot decide which networks are encrypted: remove the option, "
                   "and see `shoal update --encrypt-by-default` for the cluster's setting");
    }
    // Like the options of an endpoint, these never reach a network's driver.
    const auto missed = manager::find_missed_endpoint_protections(option_texts(options));
    if (!missed.empty()) {
      return wrong(given, kKey,
                   "Shoal does not apply the protection " + told(missed[0].key) + " for driver " +
                       told(driver) + ": remove it, and pass it to `network create` with -o");
    }
    note_unapplied("default-network-opts for driver " + told(driver) +
                       " are ignored: pass them to `network create` with -o",
                   out);
  }
  std::erase_if(*drivers, [](const auto& item) { return item.first != "bridge"; });
  auto* bridge = find_value<Table>(*drivers, "bridge");
  return bridge == nullptr ? ok_status() : drop_unknown_bridge_options(*bridge, out);
}

}  // namespace

Status adapt_docker_values(Table& root, Config& out) {
  adapt_log_level(root, out);
  adapt_default_bridge(root, out);
  adapt_dns(root, out);
  SHOAL_TRY(take_address_pools(root, out));
  return adapt_network_options(root, out);
}

}  // namespace shoal::node
