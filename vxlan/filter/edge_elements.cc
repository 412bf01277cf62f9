// The set elements of the edge tables; see edge_table.h.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "vxlan/filter/edge_sets.h"
#include "vxlan/filter/edge_table.h"

namespace shoal::vxlan {
namespace edge {
namespace {

// Two prefixes are disjoint, or one contains the other. In sorted order, that one comes first.
template <typename Prefixes>
std::vector<Prefix> outermost(const Prefixes& sorted) {
  std::vector<Prefix> out;
  for (const Prefix& prefix : sorted) {
    if (out.empty() || !out.back().contains(prefix)) out.push_back(prefix);
  }
  return out;
}

bool is_single(const Prefix& prefix) { return prefix.length == prefix.ip.bits(); }

// The kernel refuses ranges that overlap, so this class writes each address and port only once.
class ListWriter {
 public:
  explicit ListWriter(uint32_t list) : list_(list) {}

  void add_all_ports(const std::set<Prefix>& peers) {
    for (const Prefix& prefix : outermost(peers)) {
      const Family family = prefix.ip.family();
      const auto key = [&](const Ip& ip) { return Fields().ip(ip).mark(list_); };
      if (is_single(prefix)) {
        elements_.push_back(MapElement::make(kHost(family), key(prefix.ip)));
      } else {
        add_range(kSubnets(family), key(prefix.first()), key(prefix.last()));
      }
    }
  }

  void add_exact(const Ip& peer, uint8_t protocol, uint16_t port) {
    elements_.push_back(MapElement::make(
        kExact(peer.family()), Fields().ip(peer).protocol(protocol).port(port).mark(list_)));
  }

  // Splits the ports wherever a rule begins or ends. Returns false if the elements are too many.
  bool add_port_ranges(uint8_t protocol, std::span<const EdgeRule> rules) {
    std::map<uint32_t, std::vector<const EdgeRule*>> bounds;
    for (const EdgeRule& rule : rules) {
      bounds[rule.first_port].push_back(&rule);
      bounds[rule.last_port + 1U].push_back(&rule);
    }
    std::multiset<Prefix> peers;
    int internet = 0;
    uint32_t first = 0;
    for (const auto& [port, changed] : bounds) {
      const std::pair ports{static_cast<uint16_t>(first), static_cast<uint16_t>(port - 1)};
      add_ports(protocol, ports, outermost(peers), internet > 0);
      if (elements_.size() > kMaxListElements) return false;
      first = port;
      for (const EdgeRule* rule : changed) {
        const bool begins = rule->first_port == port;
        if (!rule->peers) {
          internet += begins ? 1 : -1;
        } else if (begins) {
          peers.insert(rule->peers->network());
        } else {
          peers.erase(peers.find(rule->peers->network()));
        }
      }
    }
    return true;
  }

  void add_flag(std::string_view set) {
    elements_.push_back(MapElement::make(set, Fields().mark(list_)));
  }

  std::vector<MapElement> take() {
    std::ranges::sort(elements_);
    elements_.erase(std::unique(elements_.begin(), elements_.end()), elements_.end());
    return std::move(elements_);
  }

 private:
  void add_range(std::string_view set, const Fields& first, const Fields& last) {
    elements_.push_back({set, first.bytes(), last.bytes(), {}});
  }

  void add_ports(uint8_t protocol, std::pair<uint16_t, uint16_t> ports,
                 const std::vector<Prefix>& peers, bool internet) {
    const auto key = [&](Fields address, uint16_t port) {
      return address.protocol(protocol).port(port).mark(list_);
    };
    if (internet) add_range(kInternetPorts, key({}, ports.first), key({}, ports.second));
    for (const Prefix& prefix : peers) {
      add_range(kRanges(prefix.ip.family()), key(Fields().ip(prefix.first()), ports.first),
                key(Fields().ip(prefix.last()), ports.second));
    }
  }

  const uint32_t list_;
  std::vector<MapElement> elements_;
};

MapElement address_element(const Name& set, const Ip& address, const Fields& value = {}) {
  return MapElement::make(set(address.family()), Fields().ip(address), value);
}

MapElement limited_port_element(uint8_t protocol, uint16_t port) {
  return MapElement::make(kLimitedPorts, Fields().protocol(protocol).port(port));
}

}  // namespace
}  // namespace edge

Result<std::vector<MapElement>> list_elements(uint32_t list, std::span<const EdgeRule> rules,
                                              bool audit) {
  edge::ListWriter out(list);
  if (audit) out.add_flag(edge::kAudited);
  std::set<Prefix> all_ports;
  std::map<uint8_t, std::vector<EdgeRule>> ranges;
  for (const EdgeRule& rule : rules) {
    if (rule.protocol == 0 && !rule.peers) {
      out.add_flag(edge::kInternet);
    } else if (rule.protocol == 0) {
      all_ports.insert(rule.peers->network());
    } else if (rule.peers && edge::is_single(*rule.peers) && rule.first_port == rule.last_port) {
      out.add_exact(rule.peers->ip, rule.protocol, rule.first_port);
    } else {
      ranges[rule.protocol].push_back(rule);
    }
  }
  out.add_all_ports(all_ports);
  for (const auto& [protocol, with_ports] : ranges) {
    if (out.add_port_ranges(protocol, with_ports)) continue;
    return resource_exhausted("its overlapping port ranges need more than " +
                              std::to_string(kMaxListElements) +
                              " nftables elements: use fewer distinct port ranges");
  }
  return out.take();
}

bool is_list_set(std::string_view set) { return set.starts_with(edge::kListPrefix); }

void add_sender(const Ip& address, uint32_t list, std::vector<MapElement>& out) {
  out.push_back(edge::address_element(edge::kSenders, address));
  out.push_back(edge::address_element(edge::kSenderLists, address, Fields().mark(list)));
}

void add_publisher(const Ip& address, uint32_t list, uint32_t direct,
                   std::vector<MapElement>& out) {
  out.push_back(edge::address_element(edge::kPublishers, address));
  out.push_back(edge::address_element(edge::kPublisherLists, address, Fields().mark(list)));
  out.push_back(edge::address_element(edge::kDirectLists, address, Fields().mark(direct)));
}

void add_limited_port(uint8_t protocol, uint16_t port, uint32_t list,
                      std::vector<MapElement>& out) {
  out.push_back(edge::limited_port_element(protocol, port));
  out.push_back(MapElement::make(edge::kPortLists, Fields().protocol(protocol).port(port),
                                 Fields().mark(list)));
}

void add_limited_address(uint8_t protocol, const HostPort& at, uint32_t list,
                         std::vector<MapElement>& out) {
  const Fields key = Fields().ip(at.ip).protocol(protocol).port(at.port);
  out.push_back(MapElement::make(edge::kLimitedAt(at.ip.family()), key));
  out.push_back(MapElement::make(edge::kListsAt(at.ip.family()), key, Fields().mark(list)));
}

void add_pinned_port(std::string_view port, std::span<const Ip> addresses,
                     std::vector<MapElement>& out) {
  out.push_back(MapElement::make(edge::kPinnedPorts, Fields().ifname(port)));
  out.push_back(MapElement::make(edge::kPinnedLinks, Fields().ifname(port)));
  for (const Ip& address : addresses) {
    out.push_back(edge::address_element(edge::kPinnedAddresses, address));
    const Fields own = Fields().ifname(port).ip(address);
    out.push_back(MapElement::make(edge::kOwnAddresses(address.family()), own));
    if (address.is_v6()) out.push_back(MapElement::make(edge::kOwnTargets, own));
  }
}

void add_neighbours(const Prefix& subnet, std::vector<MapElement>& out) {
  if (subnet.size() <= 2) return;
  // The host receives what is sent to the first and the last address: broadcast and anycast.
  const Ip first = subnet.first().plus(1);
  const Ip last = Ip::from_number(subnet.ip.family(), subnet.last().number() - 1);
  out.push_back({edge::kNeighbours(subnet.ip.family()),
                 Fields().ip(first).ip(first).bytes(),
                 Fields().ip(last).ip(last).bytes(),
                 {}});
}

MapElement node_element(const Ip& address) { return edge::address_element(edge::kNodes, address); }

bool is_node_set(std::string_view set) { return set == edge::kNodes.v4 || set == edge::kNodes.v6; }

std::optional<EdgeRecord> parse_edge_record(ByteView key) {
  constexpr size_t kField = 4;  // The protocol and the port are padded to this.
  if (key.size() < 2 * kField) return std::nullopt;
  const size_t address = key.size() / 2 - kField;
  const Result<Ip> local = Ip::from_bytes(key.first(address));
  const Result<Ip> peer = Ip::from_bytes(key.subspan(address, address));
  if (!local || !peer) return std::nullopt;
  const ByteView rest = key.last(2 * kField);
  EdgeRecord out{*local, *peer, rest[0]};
  if (out.protocol == nft::kTcp || out.protocol == nft::kUdp || out.protocol == nft::kSctp) {
    out.port = static_cast<uint16_t>(rest[kField] << 8 | rest[kField + 1]);
  }
  return out;
}

std::vector<MapElement> causes_of(const TableId& table, const EdgeRecordSet& set,
                                  const EdgeRecord& record) {
  if (set.outgoing) return {edge::address_element(edge::kSenders, record.local)};
  if (table == kMeshPolicyTable || record.local.is_loopback()) {
    const Fields at = Fields().ip(record.local).protocol(record.protocol).port(record.port);
    return {edge::limited_port_element(record.protocol, record.port),
            MapElement::make(edge::kLimitedAt(record.local.family()), at)};
  }
  return {edge::address_element(edge::kPublishers, record.local)};
}

}  // namespace shoal::vxlan
