#include "vxlan/filter/ingress_return.h"

#include <array>

namespace shoal::vxlan {
namespace {

// A UDP flow that is silent for longer than the kernel remembers it is over. Who is not in a full
// set gets no answer: it has room for 5,800 new flows a second, and takes memory only as it fills.
constexpr std::string_view kHeard =
    "inet_proto . inet_service . inet_service\n"
    "    flags dynamic,timeout\n"
    "    timeout 3m\n"
    "    size 1048576\n"
    "  }\n";

uint32_t number_of(const IngressGate& gate) {
  const auto bytes = gate.address.bytes().last<3>();
  return static_cast<uint32_t>(bytes[0] << 16 | bytes[1] << 8 | bytes[2]);
}

std::string chain(std::string_view name, std::string_view hook, const std::string& rules) {
  return "  chain " + std::string(name) + " {\n    type " + std::string(hook) +
         "; policy accept;\n" + rules + "  }\n";
}

// Rules of one family. `ip`: as nftables calls it.
std::string note_rule(std::string_view ip, std::string_view set) {
  const std::string name(ip);
  return "    meta l4proto { udp, sctp } update @" + std::string(set) + " { " + name +
         " saddr . meta l4proto . th sport . th dport }\n";
}

std::string source_rule(std::string_view ip, std::string_view set, const Ip& source) {
  const std::string name(ip);
  return "    meta l4proto { udp, sctp } " + name +
         " daddr . meta l4proto . th dport . th sport @" + std::string(set) + " " + name +
         " saddr set " + source.str() + "\n";
}

}  // namespace

const Ip& return_via(Family family) {
  static const Ip v4 = Ip::v4(std::array<uint8_t, 4>{169, 254, 83, 1});
  static const Ip v6 = Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x53});
  return family == Family::kV4 ? v4 : v6;
}

uint32_t gate_mark(const IngressGate& gate) { return kIngressMark | number_of(gate); }

std::optional<Ip> gate_next_hop(const IngressGate& gate, Family family) {
  if (family == Family::kV4) {
    return gate.address.is_v4() ? std::optional(gate.address) : std::nullopt;
  }
  const auto number = gate.address.bytes().last<3>();
  return Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x53, number[0], number[1], number[2]});
}

std::vector<IngressElement> arrival_elements(const IngressGate& gate) {
  const uint32_t number = number_of(gate);
  return {
      IngressElement::make("gates", TextFields().mac(gate.mac), TextFields().mark(gate_mark(gate))),
      IngressElement::make("zones", TextFields().mac(gate.mac),
                           TextFields().zone(static_cast<uint16_t>(number)))};
}

IngressElement departure_element(const IngressGate& gate) {
  return IngressElement::make("macs", TextFields().mark(gate_mark(gate)),
                              TextFields().mac(gate.mac));
}

std::string render_return_removal() {
  std::string text;
  for (const auto& [family, table] :
       {std::pair("inet ", kIngressTable), std::pair("netdev ", kIngressTable),
        std::pair("inet ", kHeardTable)}) {
    const std::string name = "table " + std::string(family) + std::string(table);
    text += name + "\ndelete " + name + "\n";
  }
  return text;
}

std::string render_return_tables(const ReturnTables& tables, std::span<const IngressGate> gates,
                                 bool datagrams, EgressHook hook) {
  std::vector<IngressElement> elements;
  for (const IngressGate& gate : gates) {
    for (IngressElement& each : arrival_elements(gate)) elements.push_back(std::move(each));
    elements.push_back(departure_element(gate));
  }
  const std::string device = "\"" + tables.ifname + "\"";
  const std::string mask = " & " + std::to_string(kIngressMask);
  const std::string mark = std::to_string(kIngressMark);
  const std::string is_marked = "    meta mark" + mask + " == " + mark + " ";
  std::string notes;
  std::string sources;
  std::string nowhere;
  for (const auto& [address, ip, set] :
       {std::tuple(tables.v4, "ip", "heard4"), std::tuple(tables.v6, "ip6", "heard6")}) {
    if (!address) continue;
    notes += note_rule(ip, set);
    sources += source_rule(ip, set, *address);
    nowhere += "    oifname " + device + " rt " + ip + " nexthop " +
               return_via(address->family()).str() + " reject with icmpx type no-route\n";
  }
  const std::string not_tcp = "    meta l4proto tcp accept\n";
  const std::string name = std::string(kIngressTable) + " {\n";
  std::string text = render_return_removal() + "table inet " + name +
                     "  map gates {\n    type ether_addr : mark\n" +
                     elements_text("gates", elements) +
                     "  }\n  map zones {\n    typeof ether saddr : ct zone\n" +
                     elements_text("zones", elements) + "  }\n";
  text += chain("arrive", "filter hook prerouting priority raw",
                "    iifname " + device +
                    " meta mark set ether saddr map @gates"
                    " ct original zone set ether saddr map @zones\n") +
          // As it is of nat, two connections that differ in their zone alone get different ports of
          // the client here.
          chain("admit", "nat hook input priority 100",
                "    iifname != " + device +
                    " accept\n    ct mark set ether saddr map @gates accept\n    drop\n");
  // Not before nat, which may lead elsewhere what has no way yet.
  text += chain("back", "route hook output priority filter",
                is_marked + "accept\n    ct mark" + mask + " == " + mark +
                    " meta mark set ct mark accept\n" + nowhere) +
          "}\n";
  if (hook == EgressHook::kAvailable) {
    text += "table netdev " + name + "  map macs {\n    type mark : ether_addr\n" +
            elements_text("macs", elements) + "  }\n" +
            chain("out", "filter hook egress device " + device + " priority 0",
                  is_marked + "ether daddr set meta mark map @macs\n") +
            "}\n";
  }
  if (datagrams) {
    text += "table inet " + std::string(kHeardTable) + " {\n  set heard4 {\n    type ipv4_addr . " +
            std::string(kHeard) + "  set heard6 {\n    type ipv6_addr . " + std::string(kHeard) +
            chain("note", "filter hook input priority 110",
                  not_tcp + "    iifname != " + device + " accept\n" + notes) +
            chain("source", "filter hook output priority raw", not_tcp + sources) + "}\n";
  }
  return text;
}

}  // namespace shoal::vxlan
