#include "node/address/addressing.h"

#include <algorithm>
#include <array>
#include <set>

#include "model/nat.h"
#include "node/address/addresses.h"

namespace shoal::node {
namespace {

using Candidates = std::vector<const AssignedAddress*>;

bool is_translated(const AddressOrigin& origin) { return origin.interface.empty(); }

template <typename Condition>
Candidates matching(Candidates candidates, const Condition& condition) {
  std::erase_if(candidates, [&](const AssignedAddress* each) { return !condition(*each); });
  return candidates;
}

template <typename Condition>
Candidates preferring(const Candidates& candidates, const Condition& condition) {
  const Candidates better = matching(candidates, condition);
  return better.empty() ? candidates : better;
}

Candidates eligible_in(const HostNetwork& network, Family family) {
  Candidates out;
  for (const AssignedAddress& each : network.addresses) {
    if (each.eligible && each.prefix.ip.family() == family) out.push_back(&each);
  }
  return out;
}

const AssignedAddress* routed_among(const Candidates& candidates, const HostNetwork& network) {
  for (const Ip& source : network.sources) {
    for (const AssignedAddress* each : candidates) {
      if (each->prefix.ip == source) return each;
    }
  }
  return nullptr;
}

const AssignedAddress* pick(const Candidates& candidates, const HostNetwork& network) {
  return candidates.size() == 1 ? candidates.front() : routed_among(candidates, network);
}

// Implements rules 1 and 2 of the header.
const AssignedAddress* successor_of(const Ip& ip, const AddressOrigin& origin,
                                    const HostNetwork& network) {
  // An address without a subnet is usually a floating one, which other hosts take over.
  const Candidates all = matching(eligible_in(network, ip.family()), [&](const auto& each) {
    return each.prefix.length < ip.bits() || origin.prefix_length == ip.bits();
  });
  const auto in_subnet = [&](const AssignedAddress& each) { return each.prefix.contains(ip); };
  const Candidates at_home =
      matching(all, [&](const auto& each) { return each.interface == origin.interface; });
  if (!at_home.empty()) return pick(preferring(at_home, in_subnet), network);
  return origin.fallback ? nullptr : pick(matching(all, in_subnet), network);
}

void note_location(AddressOrigin& origin, const AssignedAddress& at) {
  origin.interface = at.interface;
  origin.prefix_length = at.prefix.length;
  origin.fallback = false;
}

AddressOrigin origin_of(const Ip& ip, const HostNetwork& network, const std::string& setting) {
  AddressOrigin out{.known = true, .first = ip, .setting = setting};
  if (const AssignedAddress* at = network.find(ip)) note_location(out, *at);
  return out;
}

// Returns the address that a changed configuration key names, or nothing if it is unchanged.
std::optional<Ip> read_setting(const char* key, const std::string& setting, const Ip& current,
                               AddressOrigin& origin, const HostNetwork& network,
                               std::vector<HealthWarning>& warnings) {
  if (setting.empty()) origin.setting.clear();
  if (setting == origin.setting) return std::nullopt;
  std::vector<InterfaceAddress> addresses;
  for (const AssignedAddress* each : eligible_in(network, current.family())) {
    addresses.push_back({each->interface, each->prefix.ip});
  }
  if (const auto named = network.names.find(setting); named != network.names.end()) {
    const auto ip = std::ranges::find(named->second, current.family(), &Ip::family);
    if (ip != named->second.end()) addresses.push_back({setting, *ip});
  }
  Result<Ip> chosen = choose_address(addresses, setting, key);
  if (!chosen && is_dns_name(setting)) {
    chosen = invalid_argument(std::string(key) + " " + setting +
                              " has no usable address of the same family as " + current.str());
  }
  if (chosen && chosen->family() != current.family()) {
    chosen = invalid_argument(std::string(key) + " " + setting +
                              " is not of the same family as this node's address " + current.str());
  }
  if (!chosen) {
    warnings.push_back({Code::kAddressSettingInvalid, chosen.error().message,
                        "correct the key in shoald.toml and reload shoald"});
    return std::nullopt;
  }
  origin.setting = setting;
  return *chosen;
}

Ip local_side_of(const Ip& ip, const AddressOrigin& origin, const Addressing& addressing,
                 const HostNetwork& network) {
  if (!is_translated(origin)) return ip;
  const Ip& listen = addressing.listen.ip;
  if (ip == addressing.advertise.ip && !listen.is_unspecified() && listen.family() == ip.family()) {
    return listen;
  }
  const Candidates all = eligible_in(network, ip.family());
  if (const AssignedAddress* routed = routed_among(all, network)) return routed->prefix.ip;
  return all.empty() ? ip : all.front()->prefix.ip;
}

bool is_public_address(const Ip& ip) {
  const auto contains = [&ip](const char* range) { return Prefix::parse(range)->contains(ip); };
  constexpr std::array kPrivate = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10",
                                   "fc00::/7"};
  return std::ranges::none_of(kPrivate, contains);
}

std::vector<std::string> alternates_of(const Addressing& addressing,
                                       const AddressSettings& settings,
                                       const HostNetwork& network) {
  std::vector<std::string> out;
  const auto add = [&](const std::string& host, uint16_t port) {
    const Result<Ip> ip = Ip::parse(host);
    const std::string text = ip ? HostPort{*ip, port}.str() : host + ":" + std::to_string(port);
    const bool known = text == addressing.advertise.str() || std::ranges::count(out, text) != 0;
    if (!host.empty() && !known && out.size() < manager::kMaxAlternates) out.push_back(text);
  };
  add(settings.public_address, addressing.advertise.port);
  add(addressing.advertise_name, addressing.advertise.port);
  if (!addressing.listen.ip.is_unspecified()) return out;
  std::set<std::pair<bool, Ip>> own;
  for (const AssignedAddress& each : network.addresses) {
    if (!each.eligible || is_container_bridge(each.interface)) continue;
    own.emplace(!is_public_address(each.prefix.ip), each.prefix.ip);
  }
  for (const auto& [is_private, ip] : own) add(ip.str(), addressing.listen.port);
  return out;
}

void follow_name(Addressing& addressing, const HostNetwork& network) {
  const auto named = network.names.find(addressing.advertise_name);
  const HostPort current = addressing.advertise;
  if (named == network.names.end() || std::ranges::count(named->second, current.ip) != 0) return;
  const auto next = std::ranges::find(named->second, current.ip.family(), &Ip::family);
  if (next == named->second.end() || !choose_address({}, next->str(), "")) return;
  set_advertise(addressing, {*next, current.port}, network);
  addressing.advertise_name = named->first;
}

}  // namespace

const AssignedAddress* HostNetwork::find(const Ip& ip) const {
  const auto found =
      std::ranges::find_if(addresses, [&](const auto& each) { return each.prefix.ip == ip; });
  return found == addresses.end() ? nullptr : &*found;
}

void record_origins(Addressing& addressing, bool automatic, const AddressSettings& settings,
                    const HostNetwork& network) {
  const auto record = [&](const Ip& ip, const std::string& setting) {
    AddressOrigin origin = origin_of(ip, network, setting);
    origin.automatic = automatic && ip == addressing.advertise.ip;
    return origin;
  };
  addressing.advertise_origin = record(addressing.advertise.ip, settings.advertise);
  addressing.data_path_origin = record(addressing.data_path, settings.data_path);
  addressing.listen_origin = record(addressing.listen.ip, "");
  addressing.alternates = alternates_of(addressing, settings, network);
}

void set_advertise(Addressing& addressing, const HostPort& advertise, const HostNetwork& network) {
  const HostPort old = addressing.advertise;
  addressing.advertise = advertise;
  addressing.advertise_name.clear();
  addressing.advertise_origin =
      origin_of(advertise.ip, network, addressing.advertise_origin.setting);
  if (addressing.data_path == old.ip && addressing.data_path_origin.setting.empty()) {
    addressing.data_path = advertise.ip;
    addressing.data_path_origin = origin_of(advertise.ip, network, "");
  }
  if (addressing.listen.port == old.port) addressing.listen.port = advertise.port;
  if (addressing.listen.ip == old.ip && network.find(advertise.ip) != nullptr) {
    addressing.listen.ip = advertise.ip;
    addressing.listen_origin = origin_of(advertise.ip, network, "");
  }
}

Underlay underlay_of(const Addressing& addressing, const HostNetwork& network) {
  Underlay out;
  out.source =
      local_side_of(addressing.advertise.ip, addressing.advertise_origin, addressing, network);
  out.vtep = local_side_of(addressing.data_path, addressing.data_path_origin, addressing, network);
  if (const AssignedAddress* at = network.find(out.source)) out.mtu = at->mtu;
  return out;
}

// An address that is missing at the start may have been gone for long, so nothing waits for it.
Duration AddressTracker::missing_for(const Ip& ip, Instant now) {
  return now - missing_since_.try_emplace(ip, started_ ? now : now - kSettle).first->second;
}

void AddressTracker::follow_one(Ip& ip, AddressOrigin& origin, const HostNetwork& network,
                                Instant now) {
  const AssignedAddress* next = origin.known ? network.find(origin.first) : nullptr;
  if (next == nullptr && origin.fallback) next = successor_of(ip, origin, network);
  if (next == nullptr) {
    next = network.find(ip);
    if (next != nullptr && origin.fallback) return;
  }
  const bool may_move = !is_translated(origin) || !origin.known;
  if (next == nullptr && missing_for(ip, now) >= kSettle && may_move) {
    next = successor_of(ip, origin, network);
  }
  if (next != nullptr) {
    if (!origin.known) origin.first = ip;
    origin.known = true;
    note_location(origin, *next);
    ip = next->prefix.ip;
  } else if (origin.automatic && missing_for(ip, now) >= kFallback) {
    const AssignedAddress* routed = routed_among(eligible_in(network, ip.family()), network);
    if (routed == nullptr) return;
    origin.fallback = true;
    ip = routed->prefix.ip;
  }
}

void AddressTracker::check(const char* name, const char* key, const Ip& ip,
                           const AddressOrigin& origin, Instant now,
                           std::vector<HealthWarning>& warnings) {
  if (ip.is_loopback()) return;  // HostNetwork never lists it.
  const auto missing = missing_since_.find(ip);
  if (missing == missing_since_.end() || now - missing->second < kSettle) return;
  const std::string subject = "the " + std::string(name) + " address " + ip.str();
  const std::string replace = key == nullptr
                                  ? "leave the cluster and join it again with another --listen-addr"
                                  : "set " + std::string(key) + " in shoald.toml and reload shoald";
  if (!is_translated(origin)) {
    warnings.push_back({Code::kAddressMissing,
                        subject + " is no longer on interface " + origin.interface +
                            ", and no other address clearly replaces it",
                        "give " + origin.interface + " one address, or " + replace});
  } else if (!reached_ || reached_->first != ip || now - reached_->second > kReachedLately) {
    warnings.push_back({Code::kAddressNotLocal,
                        subject + " is not an address of this host, and no other node is known " +
                            "to reach this host there",
                        "if NAT translates the address, check the NAT and its firewall; if the "
                        "address is wrong, " +
                            replace});
  }
}

std::vector<HealthWarning> AddressTracker::follow(Addressing& addressing,
                                                  const AddressSettings& settings,
                                                  const HostNetwork& network, Instant now) {
  std::vector<HealthWarning> warnings;
  Ip& advertise = addressing.advertise.ip;
  Ip& data_path = addressing.data_path;
  Ip& listen = addressing.listen.ip;
  if (const auto ip = read_setting("advertise-addr", settings.advertise, advertise,
                                   addressing.advertise_origin, network, warnings)) {
    set_advertise(addressing, {*ip, addressing.advertise.port}, network);
    if (network.names.contains(settings.advertise)) addressing.advertise_name = settings.advertise;
  }
  follow_name(addressing, network);
  if (const auto ip = read_setting("data-path-addr", settings.data_path, data_path,
                                   addressing.data_path_origin, network, warnings)) {
    data_path = *ip;
    addressing.data_path_origin = origin_of(*ip, network, settings.data_path);
  }
  follow_one(advertise, addressing.advertise_origin, network, now);
  follow_one(data_path, addressing.data_path_origin, network, now);
  const bool bound = !listen.is_unspecified() && !listen.is_loopback();
  if (bound) follow_one(listen, addressing.listen_origin, network, now);
  std::erase_if(missing_since_, [&](const auto& item) {
    const Ip& ip = item.first;
    return network.find(ip) != nullptr || (ip != advertise && ip != data_path && ip != listen);
  });
  addressing.alternates = alternates_of(addressing, settings, network);
  started_ = true;
  check("advertised", "advertise-addr", advertise, addressing.advertise_origin, now, warnings);
  if (data_path != advertise) {
    check("data path", "data-path-addr", data_path, addressing.data_path_origin, now, warnings);
  }
  if (bound && listen != advertise) {
    check("listen", nullptr, listen, addressing.listen_origin, now, warnings);
  }
  return warnings;
}

}  // namespace shoal::node
