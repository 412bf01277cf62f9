#include "node/config/registries.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/types/ip.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/rules/rules.h"
#include "node/config/value_errors.h"

namespace shoal::node {
namespace {

// Removes "http://" or "https://" from the start of `text` and returns it in lower case.
std::string take_scheme(std::string_view& text) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (to_lowercase(text.substr(0, scheme.size())) != scheme) continue;
    text.remove_prefix(scheme.size());
    return std::string(scheme);
  }
  return "";
}

bool is_registry_host(std::string_view host) {
  if (host.starts_with('[') && host.ends_with(']')) {
    const Result<Ip> ip = Ip::parse(host.substr(1, host.size() - 2));
    return ip && ip->is_v6();
  }
  return !host.empty() && !host.starts_with('-') && !host.ends_with('-') &&
         host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") == host.npos;
}

// Returns HOST[:PORT] in lower case, or nothing if `text` has another form.
std::optional<std::string> registry_address(std::string_view text) {
  std::string address = to_lowercase(text);
  std::string_view host = address;
  if (const size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    if (!parse_number<uint16_t>(host.substr(colon + 1))) return std::nullopt;
    host = host.substr(0, colon);
  }
  if (!is_registry_host(host)) return std::nullopt;
  return address;
}

Result<std::string> insecure_registry(std::string_view text) {
  std::string_view rest = text;
  take_scheme(rest);
  if (const Result<Prefix> subnet = Prefix::parse(rest)) return subnet->network().str();
  if (const Result<Ip> ip = Ip::parse(rest); ip && ip->is_v6()) return "[" + ip->str() + "]";
  // Like dockerd, ignore a path: the setting applies to the whole registry.
  if (auto address = registry_address(rest.substr(0, rest.find('/')));
      address && rest.find("://") == rest.npos) {
    const bool bad_subnet = Ip::parse(*address).ok() && rest.size() > address->size() + 1;
    if (!bad_subnet) return std::move(*address);
  }
  return invalid_argument(
      told(text) + " is not a registry: expected HOST, HOST:PORT or a subnet such as 10.0.0.0/8");
}

Result<std::string> registry_mirror(std::string_view text) {
  if (text.find('@') != text.npos) {
    return invalid_argument(
        "a mirror's URL must not contain a user name or password: use `shoal login` instead");
  }
  std::string_view rest = text;
  const std::string scheme = take_scheme(rest);
  while (rest.ends_with('/')) rest.remove_suffix(1);
  const size_t slash = std::min(rest.find('/'), rest.size());
  const std::optional<std::string> address = registry_address(rest.substr(0, slash));
  const std::string_view path = rest.substr(slash);
  const bool plain_path =
      std::ranges::all_of(path, [](char c) { return c > ' ' && c < 0x7f && c != '?' && c != '#'; });
  if (!scheme.empty() && address && plain_path) return scheme + *address + std::string(path);
  return invalid_argument(
      told(text) + " is not a mirror's URL: expected https://HOST[:PORT][/PATH] or http://...");
}

Result<std::vector<std::string>> registry_list(const Value& value, std::string_view key,
                                               Result<std::string> (*read)(std::string_view)) {
  std::vector<std::string> out;
  std::set<std::string> seen;
  const List list = SHOAL_TRY(as<List>(value, key, "a list of strings"));
  for (const Value& each : list) {
    const auto text = SHOAL_TRY(as<std::string>(each, key, "a list of strings"));
    const Result<std::string> entry = read(text);
    if (!entry) return wrong(each, key, entry.error().message);
    if (seen.insert(*entry).second) out.push_back(*entry);
  }
  return out;
}

}  // namespace

Result<std::vector<std::string>> insecure_registries_of(const Value& value, std::string_view key) {
  return registry_list(value, key, insecure_registry);
}

Result<std::vector<std::string>> registry_mirrors_of(const Value& value, std::string_view key) {
  return registry_list(value, key, registry_mirror);
}

}  // namespace shoal::node
