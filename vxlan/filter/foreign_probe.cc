#include "vxlan/filter/foreign_probe.h"

// The C library's headers come first, so that the kernel's leave out what is already defined.
#include <net/if.h>
#include <netinet/in.h>
//
#include <linux/netfilter.h>
#include <linux/netfilter/xt_addrtype.h>
#include <linux/netfilter/xt_connlimit.h>
#include <linux/netfilter/xt_connmark.h>
#include <linux/netfilter/xt_iprange.h>
#include <linux/netfilter/xt_mac.h>
#include <linux/netfilter/xt_mark.h>
#include <linux/netfilter/xt_multiport.h>
#include <linux/netfilter/xt_pkttype.h>
#include <linux/netfilter/xt_recent.h>
#include <linux/netfilter/xt_rpfilter.h>
#include <linux/netfilter/xt_tcpudp.h>

#include <bit>
#include <utility>

namespace shoal::vxlan::foreign {
namespace {

// The unit of a budget is one look at a rule whose outcome is known.
constexpr int64_t kProbeCost = 100;
constexpr int64_t kEvaluationCost = 200;

Match probe_address_type(const xt_addrtype_info_v1& info) {
  const auto is = [&](unsigned types, unsigned own, unsigned inverted) {
    if (types == 0) return Match::kYes;
    return negated_if((info.flags & inverted) != 0, match_if((types & own) != 0));
  };
  return both(is(info.source, XT_ADDRTYPE_UNICAST, XT_ADDRTYPE_INVERT_SOURCE),
              is(info.dest, XT_ADDRTYPE_LOCAL, XT_ADDRTYPE_INVERT_DEST));
}

Match probe_address_range(const xt_iprange_mtinfo& info, const SamplePacket& packet) {
  const auto within = [&](Probe::Axis axis, const std::optional<Ip>& address,
                          const nf_inet_addr& min, const nf_inet_addr& max) {
    const auto number = [&](const nf_inet_addr& bound) {
      const Ip all = Ip::v6(std::bit_cast<std::array<uint8_t, 16>>(bound));
      return packet.family == Family::kV4 ? all.number() >> 96 : all.number();
    };
    const Probe::Number value = address.value_or(Ip()).number();
    packet.probe->cut(axis, number(min), number(max));
    return match_if(number(min) <= value && value <= number(max));
  };
  Match out = Match::kYes;
  if ((info.flags & IPRANGE_SRC) != 0) {
    const bool inverted = (info.flags & IPRANGE_SRC_INV) != 0;
    out = negated_if(inverted, within(Probe::kSource, packet.source, info.src_min, info.src_max));
    if (!inverted) packet.probe->name_clients();
  }
  if ((info.flags & IPRANGE_DST) == 0) return out;
  return both(
      out, negated_if((info.flags & IPRANGE_DST_INV) != 0,
                      within(Probe::kDestination, packet.destination, info.dst_min, info.dst_max)));
}

// The offsets are those of xt_sctp_info, whose header does not suit C++.
Match probe_sctp(ByteView info, const SamplePacket& packet) {
  constexpr uint32_t kDestinationPorts = 2;
  const auto [flags, inverted] = read_at<std::array<uint32_t, 2>>(info, 284);
  if (flags != kDestinationPorts) return flags == 0 ? Match::kYes : Match::kMaybe;
  const auto [first, last] = read_at<std::array<uint16_t, 2>>(info);
  packet.probe->cut(Probe::kPort, first, last);
  const uint16_t port = packet.port.value_or(0);
  return negated_if((inverted & kDestinationPorts) != 0, match_if(first <= port && port <= last));
}

void cut_port_list(const xt_multiport_v1& info, Probe& probe) {
  const size_t count = std::min<size_t>(info.count, XT_MULTI_PORTS);
  for (size_t i = 0; i < count; ++i) probe.cut(Probe::kPort, info.ports[i], info.ports[i]);
}

}  // namespace

void Probe::Region::narrow(const Region& other) {
  for (size_t axis = 0; axis < kAxes; ++axis) {
    first[axis] = std::max(first[axis], other.first[axis]);
    last[axis] = std::min(last[axis], other.last[axis]);
  }
}

size_t Probe::Region::depth() const {
  size_t out = kAxes;
  while (out > 0 && first[out - 1] == 0 && last[out - 1] == ~Number{0}) --out;
  return out;
}

Probe::Probe(SamplePacket packet, Bans bans, int64_t& budget, const Judge& judge)
    : packet_(std::move(packet)), bans_(bans), budget_(budget), judge_(judge) {
  packet_.probe = this;
}

size_t Probe::width(size_t axis) const {
  if (axis == kPort) return sizeof(uint16_t);
  return packet_.family == Family::kV4 ? 4 : 16;
}

std::vector<ClosedRange> Probe::sweep(SamplePacket packet, Bans bans, int64_t& budget,
                                      const Judge& judge) {
  const Family family = packet.family;
  const uint8_t protocol = packet.protocol;
  const auto ip = [&](Number number) { return Ip::from_number(family, number); };
  Probe probe(std::move(packet), bans, budget, judge);
  std::vector<ClosedRange> out;
  for (const auto& [region, cause] : probe.sweep_axis(0)) {
    out.push_back({protocol, ip(region.first[kDestination]), ip(region.last[kDestination]),
                   static_cast<uint16_t>(region.first[kPort]),
                   static_cast<uint16_t>(region.last[kPort]), ip(region.first[kSource]),
                   ip(region.last[kSource]), cause});
  }
  return out;
}

// Each step along an axis ends where the first of the regions that were found in it ends.
std::vector<Probe::Closed> Probe::sweep_axis(size_t axis) {
  std::vector<Closed> out;
  if (axis == kAxes) {
    budget_ -= kProbeCost;
    marks_ = {};
    packet_.destination = Ip::from_number(packet_.family, at_[kDestination]);
    packet_.port = static_cast<uint16_t>(at_[kPort]);
    packet_.source = Ip::from_number(packet_.family, at_[kSource]);
    if (const std::optional<size_t> cause = judge_(packet_)) out.push_back({Region(), *cause});
    return out;
  }
  const Number end = ~Number{0} >> (128 - 8 * width(axis));
  std::vector<Closed> previous;
  for (at_[axis] = 0; budget_ >= 0; at_[axis] = same_fate_.last[axis] + 1) {
    same_fate_.last[axis] = end;
    std::vector<Closed> step = sweep_axis(axis + 1);
    if (step != previous) {
      for (const Closed& each : step) out.emplace_back(each).region.first[axis] = at_[axis];
      previous = std::move(step);
    }
    for (Closed& each : std::span(out).last(previous.size())) {
      each.region.last[axis] = same_fate_.last[axis];
    }
    if (same_fate_.last[axis] == end) break;
  }
  return out;
}

const Effect& Probe::run(const void* rule, const std::function<Effect()>& evaluate) {
  --budget_;
  const auto [found, is_new] = outcomes_.try_emplace(rule);
  Outcome& known = found->second;
  bool holds = !is_new && known.before == marks_;
  for (size_t axis = 0; holds && axis < kAxes; ++axis) {
    holds = known.region.first[axis] <= at_[axis] && at_[axis] <= known.region.last[axis];
  }
  if (!holds) {
    budget_ -= kEvaluationCost;
    condition_ = conditions_ = Region();
    veto_.reset();
    is_ban_ = writes_ = false;
    known.before = marks_;
    known.effect = evaluate();
    known.after = marks_;
    known.region = veto_ && !writes_ ? *veto_ : conditions_;
    if (is_ban_ && known.effect.verdict == Effect::Verdict::kDrop) {
      known.effect.match = Match::kNo;
      known.region = Region();
    }
  }
  marks_ = known.after;
  same_fate_.narrow(known.region);
  return known.effect;
}

void Probe::cut(Axis axis, Number first, Number last) {
  Region around;
  if (at_[axis] < first) {
    around.last[axis] = first - 1;
  } else if (at_[axis] > last) {
    around.first[axis] = last + 1;
  } else {
    around.first[axis] = first;
    around.last[axis] = last;
  }
  condition_.narrow(around);
  cut_source_ = cut_source_ || axis == kSource;
  cut_subnet_ = cut_subnet_ || (axis == kSource && first != last);
}

void Probe::name_clients() {
  is_ban_ = is_ban_ || (cut_source_ && (!cut_subnet_ || bans_ == Bans::kSubnets));
}

bool Probe::cut(Axis axis, ByteView first, ByteView last, ByteView mask) {
  Number low = 0;
  Number high = 0;
  Number unmasked = 0;
  for (size_t i = 0; i < width(axis); ++i) {
    const bool given = i < std::min({first.size(), last.size(), mask.size()});
    low = (low << 8) | (given ? first[i] : 0U);
    high = (high << 8) | (given ? last[i] : 0U);
    unmasked = (unmasked << 8) | (given ? 0xffU ^ mask[i] : 0xffU);
  }
  if ((unmasked & (unmasked + 1)) != 0) return false;
  cut(axis, low & ~unmasked, high | unmasked);
  return true;
}

Match Probe::require(Match match) {
  const Region condition = std::exchange(condition_, Region());
  conditions_.narrow(condition);
  cut_source_ = cut_subnet_ = false;
  if (match == Match::kYes) return match;
  if (!veto_ || condition.depth() < veto_->depth()) veto_ = condition;
  return Match::kNo;
}

void Probe::set_marks(Marks marks) {
  if (is_ruled_out()) return;
  writes_ = true;
  if (!veto_) marks_ = marks;
}

std::optional<Match> probe_extension(std::string_view name, uint32_t revision, ByteView info,
                                     const SamplePacket& packet) {
  Probe& probe = *packet.probe;
  if (name == "tcp" || name == "udp") {
    const auto ports = read_at<xt_udp>(info);  // xt_tcp begins in the same way.
    probe.cut(Probe::kPort, ports.dpts[0], ports.dpts[1]);
  }
  if (name == "multiport") cut_port_list(read_at<xt_multiport_v1>(info), probe);
  if (name == "sctp") return probe_sctp(info, packet);
  if (name == "iprange") return probe_address_range(read_at<xt_iprange_mtinfo>(info), packet);
  if (name == "addrtype" && revision == 1) {
    return probe_address_type(read_at<xt_addrtype_info_v1>(info));
  }
  if (name == "mark" || name == "connmark") {
    const auto mark = read_at<xt_mark_mtinfo1>(info);
    const uint32_t own = name == "mark" ? probe.marks().packet : probe.marks().connection;
    return negated_if(mark.invert != 0, match_if((own & mark.mask) == mark.mark));
  }
  if (name == "pkttype") {
    const auto type = read_at<xt_pkttype_info>(info);
    return negated_if(type.invert != 0, match_if(type.pkttype == 0));
  }
  if (name == "recent") {
    const auto recent = read_at<xt_recent_mtinfo>(info);
    return negated_if(recent.invert != 0, match_if((recent.check_set & XT_RECENT_SET) != 0));
  }
  if (name == "limit") return Match::kYes;
  if (name == "connlimit") {
    return match_if((read_at<xt_connlimit_info>(info).flags & XT_CONNLIMIT_INVERT) != 0);
  }
  if (name == "rpfilter") {
    return match_if((read_at<xt_rpfilter_info>(info).flags & XT_RPFILTER_INVERT) == 0);
  }
  if (name == "mac") return match_if(read_at<xt_mac_info>(info).invert != 0);
  // These are XT_HASHLIMIT_INVERT in cfg.mode, and IPSET_INV_MATCH in xt_set_info.flags.
  if (name == "hashlimit") {
    return match_if((read_at<uint32_t>(info, revision < 2 ? 16 : 272) & 0x10U) == 0);
  }
  if (name == "set" && revision > 0) return match_if((read_at<uint8_t>(info, 3) & 1U) != 0);
  return std::nullopt;
}

void probe_target(std::string_view name, uint32_t revision, ByteView info, Probe& probe) {
  auto [mark, connection] = probe.marks();
  if (name == "MARK") {
    const auto target = read_at<xt_mark_tginfo2>(info);
    probe.set_marks({(mark & ~target.mask) ^ target.mark, connection});
  }
  if (name != "CONNMARK") return;
  const auto target = read_at<xt_connmark_tginfo1>(info);
  const uint8_t mode = revision == 2 ? read_at<xt_connmark_tginfo2>(info).mode : target.mode;
  if (mode == XT_CONNMARK_RESTORE) {
    mark = (mark & ~target.nfmask) ^ (connection & target.ctmask);
  } else {
    connection = (connection & ~target.ctmask) ^
                 (mode == XT_CONNMARK_SAVE ? mark & target.nfmask : target.ctmark);
  }
  probe.set_marks({mark, connection});
}

}  // namespace shoal::vxlan::foreign
