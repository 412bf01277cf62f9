// Chain forward of "table inet shoal", read rule by rule as the kernel would, against what it is
// for: whatever order its rules are in, each kind of packet fares as host_table.h says.
#include <gtest/gtest.h>

#include <algorithm>

#include "vxlan/filter/host_table.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/filter/nft_testing.h"

namespace shoal::vxlan {
namespace {

struct Packet {
  std::string in;
  std::string out;
  bool v4 = true;
  bool established = false;
  bool dnat = false;
};

// The rules that a table without gateway modes has; a step that it does not know fails the test.
class ForwardChain {
 public:
  explicit ForwardChain(const HostTable& table) : table_(render_host_table(table).added.at(0)) {}

  const std::vector<nft::Rule>& rules() const {
    return std::ranges::find(table_.chains, "forward", &nft::Chain::name)->rules;
  }

  bool accepts(const Packet& packet) const {
    for (const nft::Rule& rule : rules()) {
      for (const nft::Step& step : rule.steps()) {
        if (const auto* action = std::get_if<nft::Action>(&step))
          return *action == nft::Action::kAccept;
        if (!matches(step, packet)) break;
      }
    }
    return true;
  }

 private:
  static uint32_t number(nft::Field field, const Packet& packet) {
    if (field == nft::kCtState) return packet.established ? nft::kEstablished : nft::kNew;
    if (field == nft::kCtStatus) return packet.dnat ? nft::kDnatted : 0;
    EXPECT_EQ(field, nft::kNfproto);
    return nft::nfproto(packet.v4 ? Family::kV4 : Family::kV6);
  }

  static const std::string& link(nft::Field field, const Packet& packet) {
    EXPECT_TRUE(field == nft::kIifname || field == nft::kOifname);
    return field == nft::kIifname ? packet.in : packet.out;
  }

  bool matches(const nft::Step& step, const Packet& packet) const {
    if (const auto* lookup = std::get_if<nft::InSet>(&step)) {
      Fields key;
      for (const nft::Field field : lookup->key) key.ifname(link(field, packet));
      const bool found =
          std::ranges::count(elements_in(table_, lookup->set), nft::element(key)) > 0;
      return found == lookup->inside;
    }
    if (std::holds_alternative<nft::Count>(step)) return true;
    const auto& compare = std::get<nft::Compare>(step);
    if (const auto* name = std::get_if<std::string>(&compare.value.held)) {
      return (link(compare.field, packet) == *name) == compare.equal;
    }
    const uint32_t mask = std::get<uint32_t>(compare.mask.value_or(UINT32_MAX).held);
    return (nft::Value(number(compare.field, packet) & mask) == compare.value) == compare.equal;
  }

  nft::Table table_;
};

const BridgeRules* find(const HostTable& table, const std::string& name) {
  for (const BridgeRules& rules : table.bridges) {
    if (rules.bridge == name) return &rules;
  }
  return nullptr;
}

bool should_accept(const HostTable& table, const Packet& packet) {
  const BridgeRules* const from = find(table, packet.in);
  const BridgeRules* const to = find(table, packet.out);
  if (from != nullptr && from == to && from->icc) return true;
  if ((from != nullptr && from->internal) || (to != nullptr && to->internal)) return false;
  if (packet.out == kIngressLink) return true;
  const bool ours = from != nullptr || to != nullptr;
  const bool guarded = packet.v4 ? table.guard_v4 : table.guard_v6;
  if (!ours && guarded) return packet.in == kIngressLink && packet.established;
  return to == nullptr || packet.established || packet.dnat;
}

TEST(HostForward, EveryPacketFaresAsTheTableIsFor) {
  const BridgeRules plain{.bridge = "br-plain"};
  const BridgeRules other{.bridge = "br-other"};
  const BridgeRules apart{.bridge = "br-apart", .icc = false};
  const BridgeRules internal{.bridge = "br-internal", .internal = true};
  const BridgeRules alone{.bridge = "br-alone", .internal = true, .icc = false};
  const std::vector<std::string> links = {"eth0",     "eth1",       std::string(kIngressLink),
                                          "br-plain", "br-other",   "br-apart",
                                          "br-alone", "br-internal"};
  size_t accepted = 0;
  size_t dropped = 0;
  for (const auto& bridges :
       std::vector<std::vector<BridgeRules>>{{},
                                             {apart},
                                             {plain, other, apart},
                                             {plain, other, apart, internal, alone},
                                             {apart, alone}}) {
    for (int guards = 0; guards < 4; ++guards) {
      HostTable table{.bridges = bridges};
      table.guard_v4 = (guards & 1) != 0;
      table.guard_v6 = (guards & 2) != 0;
      if (!is_needed(table)) continue;
      const ForwardChain chain(table);
      for (const std::string& in : links) {
        for (const std::string& out : links) {
          for (int kind = 0; kind < 8; ++kind) {
            const Packet packet{in, out, (kind & 1) != 0, (kind & 2) != 0, (kind & 4) != 0};
            const bool wanted = should_accept(table, packet);
            ++(wanted ? accepted : dropped);
            ASSERT_EQ(chain.accepts(packet), wanted)
                << in << " to " << out << (packet.v4 ? " ipv4" : " ipv6")
                << (packet.established ? " established" : "") << (packet.dnat ? " dnat" : "")
                << " guards " << guards;
          }
        }
      }
    }
  }
  EXPECT_GT(accepted, 1000U);
  EXPECT_GT(dropped, 1000U);
}

// What most packets are is known before the first look into a set.
TEST(HostForward, AConnectionThatIsLedByIngressMeetsNoSet) {
  HostTable table{.bridges = {{.bridge = "br-a"}}};
  for (const bool guard : {false, true}) {
    table.guard_v4 = table.guard_v6 = guard;
    using namespace nft;
    const ForwardChain chain(table);
    std::vector<Bytes> quick;
    for (const Rule& rule : chain.rules()) {
      const auto is_lookup = [](const Step& step) { return std::holds_alternative<InSet>(step); };
      if (std::ranges::any_of(rule.steps(), is_lookup)) break;
      quick.push_back(encoded(rule));
    }
    const auto established = [](Rule rule) {
      return encoded(rule.has(kCtState, kEstablished | kRelated).accept());
    };
    EXPECT_EQ(std::ranges::count(quick, encoded(Rule().is(kOifname, kIngressLink).accept())), 1);
    EXPECT_EQ(
        std::ranges::count(quick, established(guard ? Rule().is(kIifname, kIngressLink) : Rule())),
        1);
  }
}

}  // namespace
}  // namespace shoal::vxlan
