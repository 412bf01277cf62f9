#include "vxlan/filter/foreign_walk.h"

// The C library's headers come first, so that the kernel's leave out what is already defined.
#include <net/if.h>
#include <netinet/in.h>
//
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/xt_conntrack.h>
#include <linux/netfilter/xt_mark.h>
#include <linux/netfilter/xt_multiport.h>
#include <linux/netfilter/xt_physdev.h>
#include <linux/netfilter/xt_state.h>
#include <linux/netfilter/xt_tcpudp.h>

namespace shoal::vxlan::foreign {
namespace {

// The bits of a chain's possible outcomes.
constexpr unsigned kMayAccept = 1, kMayDrop = 2, kMayReturn = 4;
// This is far deeper than real rules nest, and shallow enough for any stack.
constexpr int kMaxJumpDepth = 64;

class Walk {
 public:
  explicit Walk(const ChainEffects& effects) : effects_(effects) {}

  unsigned outcomes(const std::string& chain, int depth) {
    if (depth > kMaxJumpDepth) return kMayAccept;
    const auto [known, is_new] = known_.emplace(chain, kMayAccept);
    if (is_new) known->second = follow(chain, depth);
    return known->second;
  }

 private:
  unsigned follow(const std::string& chain, int depth) {
    using enum Effect::Verdict;
    unsigned out = 0;
    for (const Effect& effect : effects_(chain)) {
      if (effect.match == Match::kNo || effect.verdict == kContinue) continue;
      bool goes_on = effect.match == Match::kMaybe;
      if (effect.verdict == kAccept) out |= kMayAccept;
      if (effect.verdict == kDrop) out |= kMayDrop;
      if (effect.verdict == kReturn) out |= kMayReturn;
      if (effect.verdict == kGoto) out |= outcomes(effect.chain, depth + 1);
      if (effect.verdict == kJump) {
        const unsigned inner = outcomes(effect.chain, depth + 1);
        out |= inner & ~kMayReturn;
        goes_on = goes_on || (inner & kMayReturn) != 0;
      }
      if (!goes_on) return out;
    }
    return out | kMayReturn;
  }

  const ChainEffects& effects_;
  std::map<std::string, unsigned> known_;
};

unsigned state_bit(const SamplePacket& packet, unsigned untracked) {
  if (packet.state == SamplePacket::State::kUntracked) return untracked;
  return packet.state == SamplePacket::State::kNew ? XT_STATE_BIT(IP_CT_NEW)
                                                   : XT_STATE_BIT(IP_CT_ESTABLISHED);
}

Match match_conntrack(const xt_conntrack_mtinfo2& info, const SamplePacket& packet) {
  Match match = match_if(true);
  if ((info.match_flags & XT_CONNTRACK_STATE) != 0) {
    const unsigned state = state_bit(packet, XT_CONNTRACK_STATE_UNTRACKED) |
                           (packet.dnat ? XT_CONNTRACK_STATE_DNAT : 0U);
    match = negated_if((info.invert_flags & XT_CONNTRACK_STATE) != 0,
                       match_if((info.state_mask & state) != 0));
  }
  const bool more = (info.match_flags & ~(XT_CONNTRACK_STATE | XT_CONNTRACK_STATE_ALIAS)) != 0;
  return more ? both(match, Match::kMaybe) : match;
}

template <typename Info>
Match match_ports(const Info& info, const SamplePacket& packet) {
  static_assert(XT_TCP_INV_DSTPT == XT_UDP_INV_DSTPT);
  Match match = Match::kMaybe;
  if (packet.port) match = match_if(info.dpts[0] <= *packet.port && *packet.port <= info.dpts[1]);
  match = negated_if((info.invflags & XT_TCP_INV_DSTPT) != 0, match);
  const bool any_source = info.spts[0] == 0 && info.spts[1] == UINT16_MAX;
  return any_source ? match : both(match, Match::kMaybe);
}

Match match_multiport(const xt_multiport_v1& info, const SamplePacket& packet) {
  if (info.flags != XT_MULTIPORT_DESTINATION || !packet.port) return Match::kMaybe;
  const size_t count = std::min<size_t>(info.count, XT_MULTI_PORTS);
  bool found = false;
  for (size_t i = 0; i < count; ++i) {
    const uint16_t first = info.ports[i];
    if (info.pflags[i] != 0 && i + 1 < count) ++i;
    found = found || (first <= *packet.port && *packet.port <= info.ports[i]);
  }
  return negated_if(info.invert != 0, match_if(found));
}

}  // namespace

Fate walk(const ChainEffects& effects, const std::string& base_chain, bool policy_drops) {
  const unsigned outcomes = Walk(effects).outcomes(base_chain, 0);
  if ((outcomes & kMayAccept) != 0) return Fate::kMayPass;
  if ((outcomes & kMayReturn) == 0) return Fate::kDroppedByRule;
  return policy_drops ? Fate::kDroppedByPolicy : Fate::kMayPass;
}

Match match_extension(std::string_view name, uint32_t revision, ByteView info,
                      const SamplePacket& packet) {
  if (name == "comment") return Match::kYes;
  // Revision 3 only appends fields to revision 2.
  if (name == "conntrack" && (revision == 2 || revision == 3)) {
    return match_conntrack(read_at<xt_conntrack_mtinfo2>(info), packet);
  }
  if (name == "state") {
    const unsigned states = read_at<xt_state_info>(info).statemask;
    return match_if((states & state_bit(packet, XT_STATE_UNTRACKED)) != 0);
  }
  if (name == "udp") return match_ports(read_at<xt_udp>(info), packet);
  if (name == "tcp") {
    const auto tcp = read_at<xt_tcp>(info);
    const bool more = tcp.flg_mask != 0 || tcp.option != 0;
    return both(match_ports(tcp, packet), more ? Match::kMaybe : Match::kYes);
  }
  if (name == "multiport" && revision == 1) {
    return match_multiport(read_at<xt_multiport_v1>(info), packet);
  }
  if (name == "mark" && revision == 1) {
    const auto mark = read_at<xt_mark_mtinfo1>(info);
    return negated_if(mark.invert != 0, match_if(mark.mark == 0));
  }
  // A routed packet never passes from one port of a bridge to another.
  if (name == "physdev" && packet.in != packet.out) {
    const auto physdev = read_at<xt_physdev_info>(info);
    if ((physdev.bitmask & ~physdev.invert & XT_PHYSDEV_OP_BRIDGED) != 0) return Match::kNo;
  }
  return Match::kMaybe;
}

Effect::Verdict target_verdict(std::string_view name) {
  if (name == "REJECT") return Effect::Verdict::kDrop;
  // A program decides about queued packets, and it may accept them.
  return name == "NFQUEUE" ? Effect::Verdict::kAccept : Effect::Verdict::kContinue;
}

}  // namespace shoal::vxlan::foreign
