#include "worker/kernel/allow_lists.h"

#include <algorithm>
#include <utility>

#include "base/codec/crc32c.h"
#include "model/policy/rules.h"

namespace shoal::worker {
namespace {

using vxlan::EdgeRule;

std::vector<EdgeRule> parse_edge_rules(const AllowListSpec& spec) {
  if (!spec.text) return {{Prefix{Ip(), 0}}, {Prefix{Ip::v6({}), 0}}};
  const auto parsed = spec.outgoing ? policy::parse_out_rules(*spec.text)
                                    : policy::parse_published_rules(*spec.text);
  std::vector<EdgeRule> out;
  if (!parsed) return out;
  for (const policy::AddressRule& rule : *parsed) {
    EdgeRule& added = out.emplace_back(EdgeRule{rule.prefix});
    if (!rule.ports) continue;
    added.protocol = static_cast<uint8_t>(rule.ports->protocol);
    added.first_port = rule.ports->range.first;
    added.last_port = rule.ports->range.last;
  }
  return out;
}

std::vector<EdgeRule> with_target_ports(const std::vector<EdgeRule>& rules,
                                        const std::vector<PortTranslation>& translations) {
  std::vector<EdgeRule> out;
  for (const EdgeRule& rule : rules) {
    if (rule.protocol == 0) out.push_back(rule);
    for (const PortTranslation& each : translations) {
      const uint16_t first = std::max(rule.first_port, each.first);
      const uint16_t last = std::min(rule.last_port, each.last);
      if (each.protocol != rule.protocol || first > last) continue;
      out.push_back({rule.peers, rule.protocol,
                     static_cast<uint16_t>(first - each.first + each.target),
                     static_cast<uint16_t>(last - each.first + each.target)});
    }
  }
  return out;
}

uint32_t checksum_of(const std::vector<EdgeRule>& rules, bool audit) {
  ByteWriter out;
  out.u8(audit ? 1 : 0);
  for (const EdgeRule& rule : rules) {
    out.u8(rule.peers ? rule.peers->length : UINT8_MAX);
    if (rule.peers) out.ip(rule.peers->ip);
    out.u8(rule.protocol);
    out.u16(rule.first_port);
    out.u16(rule.last_port);
  }
  return crc32c(out.view());
}

}  // namespace

std::vector<EdgeRule> rules_of(const AllowListSpec& spec) {
  constexpr uint16_t kDnsPort = 53;
  std::vector<EdgeRule> rules = parse_edge_rules(spec);
  if (spec.translations) rules = with_target_ports(rules, *spec.translations);
  for (const Ip& server : spec.name_servers) {
    const Prefix host{server, static_cast<uint8_t>(server.bits())};
    rules.push_back({host, vxlan::nft::kUdp, kDnsPort, kDnsPort});
    rules.push_back({host, vxlan::nft::kTcp, kDnsPort, kDnsPort});
  }
  if (!spec.relayed) return rules;
  for (EdgeRule rule : std::vector(rules)) {
    if (!rule.peers || !rule.peers->contains(Ip::from_number(Family::kV6, 1))) continue;
    rule.peers = Prefix{Ip::v4({127, 0, 0, 1}), 32};
    rules.push_back(rule);
  }
  return rules;
}

uint32_t AllowLists::use(const AllowListSpec& spec) {
  if (const auto known = lists_.find(spec); known != lists_.end()) {
    known->second.used = true;
    return known->second.number;
  }
  const std::vector<EdgeRule> rules = rules_of(spec);
  for (List list{checksum_of(rules, spec.audit)};; ++list.number) {
    auto elements = vxlan::list_elements(list.number, rules, spec.audit);
    if (!elements) {
      const std::string label = spec.outgoing ? policy::kOutLabel : policy::kPublishedLabel;
      list.problem = elements.error().wrap("a label " + label + " allows nothing");
      elements = vxlan::list_elements(list.number, {}, spec.audit);
    }
    list.elements = std::move(*elements);
    const auto collides = [&](const auto& other) {
      return other.second.number == list.number && other.second.elements != list.elements;
    };
    if (std::ranges::any_of(lists_, collides)) continue;
    return lists_.emplace(spec, std::move(list)).first->second.number;
  }
}

void AllowLists::collect(std::vector<vxlan::MapElement>& out) {
  std::erase_if(lists_, [](const auto& item) { return !item.second.used; });
  for (auto& [spec, list] : lists_) {
    list.used = false;
    out.insert(out.end(), list.elements.begin(), list.elements.end());
  }
}

std::vector<Error> AllowLists::problems() const {
  std::vector<Error> out;
  for (const auto& [spec, list] : lists_) {
    if (list.problem) out.push_back(*list.problem);
  }
  return out;
}

}  // namespace shoal::worker
