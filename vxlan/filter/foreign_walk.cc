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

#include <array>

#include "vxlan/filter/foreign_probe.h"

namespace shoal::vxlan::foreign {
namespace {

// The bits of a chain's possible outcomes.
constexpr unsigned kMayAccept = 1, kMayDrop = 2, kMayReturn = 4;
// This is far deeper than real rules nest, and shallow enough for any stack.
constexpr int kMaxJumpDepth = 64;

class Walk {
 public:
  Walk(const ChainEffects& effects, bool has_marks) : effects_(effects), has_marks_(has_marks) {}

  unsigned outcomes(const std::string& chain, int depth) {
    if (depth > kMaxJumpDepth) return kMayAccept;
    if (has_marks_) return follow(chain, depth);
    const auto [known, is_new] = known_.emplace(chain, kMayAccept);
    if (is_new) known->second = follow(chain, depth);
    return known->second;
  }

  // The walk ends at a rule that certainly drops, so the last one that it met is the best guess.
  const Culprit& last_drop() const { return last_drop_; }

 private:
  unsigned follow(const std::string& chain, int depth) {
    using enum Effect::Verdict;
    unsigned out = 0;
    size_t position = 0;
    bool goes_on = true;
    effects_(chain, [&](const Effect& effect) {
      ++position;
      if (effect.match == Match::kNo || effect.verdict == kContinue) return true;
      goes_on = effect.match == Match::kMaybe;
      if (effect.verdict == kAccept) out |= kMayAccept;
      if (effect.verdict == kDrop) {
        out |= kMayDrop;
        last_drop_ = RulePlace{chain, position, effect.handle, effect.rejects,
                               depth == 0 ? std::string() : entry_};
      }
      if (depth == 0) entry_ = effect.chain;
      if (effect.verdict == kReturn) out |= kMayReturn;
      if (effect.verdict == kGoto) out |= outcomes(effect.chain, depth + 1);
      if (effect.verdict == kJump) {
        const unsigned inner = outcomes(effect.chain, depth + 1);
        out |= inner & ~kMayReturn;
        goes_on = goes_on || (inner & kMayReturn) != 0;
      }
      return goes_on;
    });
    return goes_on ? out | kMayReturn : out;
  }

  const ChainEffects& effects_;
  const bool has_marks_;
  std::map<std::string, unsigned> known_;
  Culprit last_drop_;
  std::string entry_;  // the target of the base chain's current rule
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
  const auto within = [&](const auto& range, std::optional<uint16_t> port, int inverted) {
    Match match = range[0] == 0 && range[1] == UINT16_MAX ? Match::kYes : Match::kMaybe;
    if (port) match = match_if(range[0] <= *port && *port <= range[1]);
    return negated_if((info.invflags & inverted) != 0, match);
  };
  return both(within(info.dpts, packet.port, XT_TCP_INV_DSTPT),
              within(info.spts, packet.source_port, XT_TCP_INV_SRCPT));
}

Match match_tcp_flags(const xt_tcp& tcp, const SamplePacket& packet) {
  if (tcp.option != 0) return Match::kMaybe;
  if (tcp.flg_mask == 0) return Match::kYes;
  if (!packet.tcp_flags) return Match::kMaybe;
  return negated_if((tcp.invflags & XT_TCP_INV_FLAGS) != 0,
                    match_if((*packet.tcp_flags & tcp.flg_mask) == tcp.flg_cmp));
}

// The bytes are the type, the range of codes, and the inversion. An echo has the code 0.
Match match_icmp(const std::array<uint8_t, 4>& info, uint8_t type) {
  constexpr uint8_t kAnyType = 0xff;
  return negated_if(info[3] != 0,
                    match_if(info[0] == kAnyType || (info[0] == type && info[1] == 0)));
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

Fate walk(const ChainEffects& effects, const std::string& base_chain, bool policy_drops,
          Culprit* culprit, bool has_marks) {
  Walk run(effects, has_marks);
  const unsigned outcomes = run.outcomes(base_chain, 0);
  if (culprit != nullptr) {
    *culprit = policy_drops && (outcomes & kMayReturn) != 0 ? RulePlace{} : run.last_drop();
  }
  if ((outcomes & kMayAccept) != 0) return Fate::kMayPass;
  if ((outcomes & kMayReturn) == 0) return Fate::kDroppedByRule;
  return policy_drops ? Fate::kDroppedByPolicy : Fate::kMayPass;
}

Match match_extension(std::string_view name, uint32_t revision, ByteView info,
                      const SamplePacket& packet) {
  if (name == "comment") return Match::kYes;
  if (packet.probe != nullptr) {
    if (const auto decided = probe_extension(name, revision, info, packet)) return *decided;
  }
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
    return both(match_ports(tcp, packet), match_tcp_flags(tcp, packet));
  }
  if ((name == "icmp" || name == "icmp6") && packet.icmp_type) {
    return match_icmp(read_at<std::array<uint8_t, 4>>(info), *packet.icmp_type);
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
