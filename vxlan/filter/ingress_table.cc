#include "vxlan/filter/ingress_table.h"

#include <algorithm>
#include <map>

#include "vxlan/filter/client_lots.h"
#include "vxlan/model/model.h"

namespace shoal::vxlan {
namespace {

std::string number(uint64_t value) { return std::to_string(value); }

size_t lots_for(size_t backends) {
  if (backends <= kMostEvenLots) return backends;
  return backends <= kManyBackends ? kManyLots : kMostLots;
}

// As lots_for() makes them.
std::vector<size_t> sizes() {
  std::vector<size_t> out;
  for (size_t size = 1; size <= kMostEvenLots; ++size) out.push_back(size);
  out.push_back(kManyLots);
  out.push_back(kMostLots);
  return out;
}

uint32_t mark_of(size_t lots) { return kIngressMark | static_cast<uint32_t>(lots); }

// In the mark of `size`: lots are the clients'.
constexpr uint32_t kByClient = 1U << 20;
constexpr size_t kClientSizes[] = {kClientLots, kManyLots, kMostLots};

// The lot's number is in the connection's mark, where it stays.
std::string draw_chain(const std::string& name, const std::string& draws) {
  return "  chain " + name + " {\n" + draws + "    jump lead\n    ct mark set " +
         number(kIngressMark) + "\n    jump lead\n  }\n";
}

std::string draw_by_chance(size_t lots) {
  return draw_chain("of" + number(lots), "    ct mark set numgen random mod " + number(lots) +
                                             " offset " + number(kIngressMark) + "\n");
}

// With a seed, or each node would have its own.
std::string draw_by_client(size_t lots) {
  std::string draws;
  for (const std::string ip : {"ip", "ip6"}) {
    draws += "    meta nfproto " + std::string(ip == "ip" ? "ipv4" : "ipv6") +
             " ct mark set jhash " + ip + " saddr mod " + number(lots) + " seed 0x53 offset " +
             number(kIngressMark) + "\n";
  }
  return draw_chain("client" + number(lots), draws);
}

std::string map_text(std::string_view map, std::span<const IngressElement> elements) {
  const std::string address = map.back() == '4' ? "ipv4_addr" : "ipv6_addr";
  const bool has_values = map.starts_with("size") || map.starts_with("lot");
  std::string text = (has_values ? "  map " : "  set ") + std::string(map) + " {\n    type " +
                     (map.starts_with("at") ? address + " . " : "") + "inet_proto . inet_service";
  if (map.starts_with("size")) text += " : mark";
  if (map.starts_with("lot")) text += " . mark : " + address + " . inet_service";
  return text + "\n" + elements_text(map, elements) + "  }\n";
}

// At other addresses than its own a port is nothing to this table.
constexpr char kElsewhere[] =
    "    meta nfproto ipv4 meta l4proto . th dport @bound4"
    " ip daddr . meta l4proto . th dport != @at4 accept\n"
    "    meta nfproto ipv6 meta l4proto . th dport @bound6"
    " ip6 daddr . meta l4proto . th dport != @at6 accept\n";

// Marks in the packet are this table's until it leaves the host, whatever gave them.
constexpr std::string_view kChains =
    "  chain lead {\n"
    "    meta nfproto ipv4 dnat ip to meta l4proto . th dport . ct mark map @lot4\n"
    "    meta nfproto ipv6 dnat ip6 to meta l4proto . th dport . ct mark map @lot6\n"
    "  }\n";

}  // namespace

std::vector<Ip> spread_lots(const std::vector<Ip>& before, std::span<const Ip> backends) {
  if (backends.empty()) return {};
  backends = backends.first(std::min(backends.size(), kMostLots));
  std::vector<Ip> out(lots_for(backends.size()));
  struct Claim {
    size_t due = 0;     // lots that it must still get
    size_t extras = 0;  // and may, of those that do not divide
  };
  std::map<Ip, Claim> claims;
  for (const Ip& backend : backends) {
    Claim& claim = claims[backend];
    claim.due += out.size() / backends.size();
    ++claim.extras;
  }
  size_t extras = out.size() % backends.size();
  const auto grant = [&](Claim& claim) {
    if (claim.due > 0) {
      --claim.due;
      return true;
    }
    if (extras == 0 || claim.extras == 0) return false;
    --extras;
    --claim.extras;
    return true;
  };
  std::vector<size_t> vacant;
  for (size_t i = 0; i < out.size(); ++i) {
    const auto holder = i < before.size() ? claims.find(before[i]) : claims.end();
    if (holder != claims.end() && grant(holder->second)) {
      out[i] = before[i];
    } else {
      vacant.push_back(i);
    }
  }
  auto next = claims.begin();
  for (const size_t i : vacant) {
    while (!grant(next->second)) ++next;
    out[i] = next->first;
  }
  return out;
}

std::vector<Ip> spread_clients(std::span<const Ip> backends) {
  const bool few = backends.size() <= kClientBackends;
  const size_t many = backends.size() <= kManyBackends ? kManyLots : kMostLots;
  return client_lots(few ? kClientLots : many, backends);
}

std::vector<IngressElement> elements_of(const IngressLead& lead) {
  std::vector<IngressElement> out;
  if (lead.lots.empty()) return out;
  const bool v4 = lead.lots.front().is_v4();
  out.reserve(lead.lots.size() + 1);
  out.push_back(IngressElement::make(
      v4 ? "size4" : "size6", TextFields().protocol(lead.protocol).port(lead.port),
      TextFields().mark(mark_of(lead.lots.size()) | (lead.by_client ? kByClient : 0))));
  for (size_t i = 0; i < lead.lots.size(); ++i) {
    out.push_back(IngressElement::make(
        v4 ? "lot4" : "lot6", TextFields().protocol(lead.protocol).port(lead.port).mark(mark_of(i)),
        TextFields().ip(lead.lots[i]).port(lead.target)));
  }
  return out;
}

std::optional<IngressLot> parse_lot(const MapElement& element) {
  constexpr size_t kField = 4;  // protocol, port and mark are padded to it
  const Bytes& key = element.key;
  if (key.size() != 3 * kField || element.value.size() < kField) return std::nullopt;
  const auto backend =
      Ip::from_bytes(std::span(element.value).first(element.value.size() - kField));
  if (!backend.ok()) return std::nullopt;
  return IngressLot{key[0], static_cast<uint16_t>(key[kField] << 8 | key[kField + 1]), *backend};
}

IngressElement held_element(uint8_t protocol, uint16_t port) {
  return IngressElement::make("held", TextFields().protocol(protocol).port(port));
}

std::vector<IngressElement> bound_elements(uint8_t protocol, uint16_t port, const Ip& address) {
  const bool v4 = address.is_v4();
  const TextFields key = TextFields().protocol(protocol).port(port);
  const IngressElement other_family = IngressElement::make(v4 ? "bound6" : "bound4", key);
  if (address.is_unspecified()) return {other_family};
  return {other_family, IngressElement::make(v4 ? "bound4" : "bound6", key),
          IngressElement::make(v4 ? "at4" : "at6",
                               TextFields().ip(address).protocol(protocol).port(port))};
}

std::string render_ingress_removal() {
  // Named first, so that removing it is no error when it is not there.
  const std::string name = "table inet " + std::string(kIngressTable);
  return name + "\ndelete " + name + "\n";
}

std::vector<std::string> gate_tables(EgressHook hook) {
  std::vector<std::string> tables = {"netdev " + std::string(kIngressTable)};
  if (hook == EgressHook::kMissing) tables.push_back("bridge " + std::string(kIngressTable));
  return tables;
}

std::string render_gate_removal(EgressHook hook) {
  std::string text;
  for (const std::string& table : gate_tables(hook)) {
    text += "table " + table + "\n";
    text += "delete table " + table + "\n";
  }
  return text;
}

std::string render_egress_probe() {
  return "table netdev shoal-probe {\n"
         "  chain out {\n    type filter hook egress device \"lo\" priority 0;\n  }\n}\n";
}

std::string render_gate_table(EgressHook egress) {
  const auto chain = [](const std::string& name, const std::string& hook,
                        const std::string& rules) {
    return "  chain " + name + " {\n    type filter hook " + hook + " device \"" +
           std::string(kBridgeName) + "\" priority 0; policy accept;\n" + rules + "  }\n";
  };
  const std::string text =
      render_gate_removal(egress) + "table netdev " + std::string(kIngressTable) + " {\n" +
      chain("in", "ingress",
            // No rule sees behind tags of VLAN 0, which the kernel takes off afterwards.
            "    meta protocol != { ip, ip6, arp } drop\n"
            "    ip daddr 127.0.0.0/8 drop\n    ip saddr 127.0.0.0/8 drop\n    meta mark set " +
                number(kIngressMark) + "\n");
  const std::string unmark = "    meta mark set 0\n";
  if (egress == EgressHook::kAvailable) return text + chain("out", "egress", unmark) + "}\n";
  // The bridge's output hook sees the same frames, and the namespace has only this one bridge.
  return text + "}\ntable bridge " + std::string(kIngressTable) +
         " {\n  chain out {\n    type filter hook output priority 0; policy accept;\n" + unmark +
         "  }\n}\n";
}

std::string render_ingress_table(std::span<const IngressElement> elements) {
  const std::string mark = number(kIngressMark);
  const std::string link = "\"" + std::string(kIngressLink) + "\"";
  const std::string is_ours = "ct mark & " + number(kIngressMask) + " == " + mark;
  std::string text = render_ingress_removal() + "table inet " + std::string(kIngressTable) + " {\n";
  for (const std::string_view map : kIngressMaps) text += map_text(map, elements);
  text += kChains;
  std::string chains;
  for (const size_t size : sizes()) {
    text += draw_by_chance(size);
    chains += number(mark_of(size)) + " : goto of" + number(size) + ", ";
  }
  for (const size_t size : kClientSizes) {
    text += draw_by_client(size);
    chains += number(mark_of(size) | kByClient) + " : goto client" + number(size) + ", ";
  }
  const std::string draw = "    meta l4proto { tcp, udp, sctp } fib daddr type local goto draw\n";
  return text + "  chain draw {\n" + kElsewhere +
         "    meta nfproto ipv4 meta mark set meta l4proto . th dport map @size4\n"
         "    meta nfproto ipv6 meta mark set meta l4proto . th dport map @size6\n"
         "    meta mark vmap { " +
         chains +
         " }\n"
         "  }\n"
         "  chain prerouting {\n"
         "    type nat hook prerouting priority dstnat; policy accept;\n"
         "    iifname != \"lo\" ip daddr 127.0.0.0/8 return\n" +
         draw +
         "  }\n"
         "  chain output {\n"
         "    type nat hook output priority -100; policy accept;\n"
         "    ip6 daddr ::1 return\n" +
         draw +
         "  }\n"
         "  chain follow {\n"
         "    type filter hook prerouting priority mangle; policy accept;\n"
         "    " +
         is_ours + " meta mark set " + mark +
         "\n"
         "  }\n"
         "  chain follow_own {\n"
         "    type route hook output priority mangle; policy accept;\n"
         "    " +
         is_ours + " meta mark set " + mark +
         "\n"
         "  }\n"
         "  chain postrouting {\n"
         "    type nat hook postrouting priority srcnat; policy accept;\n"
         "    oifname " +
         link +
         " ip saddr 127.0.0.0/8 masquerade\n"
         "  }\n"
         // [::1] is relayed (worker/host/hostnet/loopback_relay.h).
         "  chain input {\n"
         "    type filter hook input priority filter; policy accept;\n"
         "    ct state != new accept\n" +
         kElsewhere +
         "    ip6 daddr ::1 meta l4proto tcp accept\n"
         "    meta l4proto tcp meta l4proto . th dport @held reject with tcp reset\n"
         "    meta l4proto . th dport @held reject with icmpx type port-unreachable\n"
         "  }\n}\n";
}

}  // namespace shoal::vxlan
