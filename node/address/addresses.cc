#include "node/address/addresses.h"

#include <algorithm>
#include <cctype>
#include <optional>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::node {
namespace {

bool is_global(const Ip& ip) {
  return !ip.is_unspecified() && !ip.is_loopback() && !ip.is_link_local() && !ip.is_multicast();
}

// dockerd names the bridge of a user's network after the first 12 digits of the network's ID.
bool is_on_docker_bridge(const InterfaceAddress& item) {
  const std::string& name = item.interface;
  return name == "docker0" || name == "docker_gwbridge" ||
         (name.size() == 15 && name.starts_with("br-") &&
          name.find_first_not_of("0123456789abcdef", 3) == std::string::npos);
}

std::string list(const std::vector<InterfaceAddress>& addresses) {
  return join(addresses, ", ", [](const InterfaceAddress& item) {
    return format("{} ({})", item.address.str(), item.interface);
  });
}

// The only one of the best family, or the reason why there is none.
Result<Ip> only_one(std::vector<InterfaceAddress> candidates, const std::string& where,
                    std::string_view option) {
  std::erase_if(candidates, [](const InterfaceAddress& item) { return !is_global(item.address); });
  if (candidates.empty()) {
    return invalid_argument(where +
                            " has no address that other hosts can reach: specify one with " +
                            std::string(option));
  }
  std::vector<InterfaceAddress> best;
  for (const Family family : {Family::kV4, Family::kV6}) {
    for (const InterfaceAddress& item : candidates) {
      if (item.address.family() == family) best.push_back(item);
    }
    if (!best.empty()) break;
  }
  if (best.size() > 1) {
    return invalid_argument(where + " has more than one address: choose one with " +
                            std::string(option) + ": " + list(candidates));
  }
  return best.front().address;
}

Result<uint16_t> parse_port(std::string_view text) {
  uint32_t port = 0;
  for (const char c : text) {
    if (c < '0' || c > '9' || port > UINT16_MAX) port = UINT16_MAX + 1;
    port = port * 10 + static_cast<uint32_t>(c - '0');
  }
  if (text.empty() || port == 0 || port > UINT16_MAX) {
    return invalid_argument("invalid port \"" + std::string(text.substr(0, 64)) +
                            "\": expected 1 to 65535");
  }
  return static_cast<uint16_t>(port);
}

}  // namespace

Result<Ip> choose_address(const std::vector<InterfaceAddress>& addresses, std::string_view text,
                          std::string_view option) {
  if (text.empty()) {
    std::vector<InterfaceAddress> candidates = addresses;
    const auto is_better = [](const InterfaceAddress& item) {
      return is_global(item.address) && !is_on_docker_bridge(item);
    };
    if (std::ranges::any_of(addresses, is_better)) std::erase_if(candidates, is_on_docker_bridge);
    return only_one(std::move(candidates), "this host", option);
  }
  const Result<Ip> ip = Ip::parse(text);
  if (ip) {
    if (!is_global(*ip)) {
      return invalid_argument(std::string(option) + " " + ip->str() +
                              " is not an address that other hosts can reach: use a unicast "
                              "address that is not loopback or link-local");
    }
    return *ip;
  }
  std::vector<InterfaceAddress> of_interface;
  for (const InterfaceAddress& item : addresses) {
    if (item.interface == text) of_interface.push_back(item);
  }
  if (of_interface.empty()) {
    return invalid_argument(
        std::string(option) + " \"" + std::string(text.substr(0, 64)) +
        "\" is neither an IP address nor an interface that has one; this host has " +
        list(addresses));
  }
  return only_one(of_interface, "interface " + std::string(text), option);
}

Result<HostPort> choose_advertise(const std::vector<InterfaceAddress>& addresses,
                                  std::string_view text, uint16_t default_port) {
  constexpr std::string_view kOption = "--advertise-addr";
  if (text.empty() || Ip::parse(text).ok()) {
    return HostPort{SHOAL_TRY(choose_address(addresses, text, kOption)), default_port};
  }
  const Result<HostPort> both = HostPort::parse(text, default_port);
  if (both) {
    return HostPort{SHOAL_TRY(choose_address(addresses, both->ip.str(), kOption)), both->port};
  }
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    return HostPort{SHOAL_TRY(choose_address(addresses, text, kOption)), default_port};
  }
  const uint16_t port = SHOAL_TRY(parse_port(text.substr(colon + 1)));
  return HostPort{SHOAL_TRY(choose_address(addresses, text.substr(0, colon), kOption)), port};
}

Result<HostPort> choose_listen(std::string_view text, Family family, uint16_t default_port) {
  if (text.empty()) {
    return HostPort{family == Family::kV4 ? Ip() : Ip::v6({}), default_port};
  }
  if (const Result<Ip> ip = Ip::parse(text)) return HostPort{*ip, default_port};
  const Result<HostPort> both = HostPort::parse(text, default_port);
  if (!both) return both.error().wrap("--listen-addr");
  return *both;
}

bool is_dns_name(std::string_view text) {
  constexpr size_t kMaxDnsName = 253;
  const auto allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '.'; };
  const size_t dot = text.rfind('.');
  return dot != text.npos && text.size() <= kMaxDnsName && std::ranges::all_of(text, allowed) &&
         std::isalnum(text.front()) != 0 &&
         text.find_first_not_of("0123456789", dot + 1) != text.npos;
}

bool is_container_bridge(const std::string& interface) {
  return is_on_docker_bridge({interface, {}}) || interface.starts_with("podman") ||
         interface.starts_with("cni") || interface.starts_with("virbr");
}

std::optional<uint16_t> named_port(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || Ip::parse(text).ok()) return std::nullopt;
  const Result<uint16_t> port = parse_port(text.substr(colon + 1));
  return port ? std::optional(*port) : std::nullopt;
}

}  // namespace shoal::node
