#include "vxlan/netlink/marked_route.h"

#include <linux/fib_rules.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <algorithm>
#include <set>

#include "vxlan/model/model.h"
#include "vxlan/netlink/message.h"

namespace shoal::vxlan {
namespace {

uint8_t number_of(Family family) { return family == Family::kV4 ? AF_INET : AF_INET6; }

using RuleAction = PolicyRule::Action;

bool has_other_selectors(const fib_rule_hdr& header, const Attributes& attributes) {
  // FRA_DSCP and FRA_FLOWLABEL are newer than the headers of Debian 12.
  constexpr int kDscp = 25, kFlowLabel = 26;
  constexpr int kOthers[] = {FRA_OIFNAME,     FRA_TUN_ID,   FRA_L3MDEV,
                             FRA_UID_RANGE,   FRA_IP_PROTO, FRA_SPORT_RANGE,
                             FRA_DPORT_RANGE, kDscp,        kFlowLabel};
  return header.tos != 0 ||
         attributes.number<uint32_t>(FRA_SUPPRESS_IFGROUP).value_or(UINT32_MAX) != UINT32_MAX ||
         std::ranges::any_of(kOthers, [&](int type) { return attributes.has(type); });
}

PolicyRule parse_rule(const fib_rule_hdr& header, const Attributes& attributes) {
  const auto number = [&](int type) { return attributes.number<uint32_t>(type).value_or(0); };
  PolicyRule rule{.family = header.family == AF_INET ? Family::kV4 : Family::kV6,
                  .priority = number(FRA_PRIORITY),
                  .action = RuleAction::kOther,
                  .mark = number(FRA_FWMARK),
                  .mask = number(FRA_FWMASK),
                  .iif = attributes.string(FRA_IIFNAME),
                  .protocol = attributes.number<uint8_t>(FRA_PROTOCOL).value_or(RTPROT_UNSPEC),
                  .inverted = (header.flags & FIB_RULE_INVERT) != 0,
                  .has_other_selectors = has_other_selectors(header, attributes)};
  if (header.action == FR_ACT_NOP) rule.action = RuleAction::kNop;
  if (header.action == FR_ACT_TO_TBL || header.action == FR_ACT_GOTO) {
    const bool looks_up = header.action == FR_ACT_TO_TBL;
    rule.action = looks_up ? RuleAction::kLookup : RuleAction::kGoto;
    rule.target = number(looks_up ? FRA_TABLE : FRA_GOTO);
  }
  if (const auto ip = attributes.ip(FRA_SRC)) rule.from = Prefix{*ip, header.src_len};
  if (const auto ip = attributes.ip(FRA_DST)) rule.to = Prefix{*ip, header.dst_len};
  const auto suppressed = attributes.number<uint32_t>(FRA_SUPPRESS_PREFIXLEN);
  if (suppressed != UINT32_MAX) rule.suppress_prefix_length = suppressed;
  return rule;
}

// It has no NLM_F_EXCL, with which the kernel also refuses a rule that merely resembles another.
Message rule_message(uint16_t type, const PolicyRule& rule) {
  fib_rule_hdr header{};
  header.family = number_of(rule.family);
  if (rule.action == RuleAction::kLookup) header.action = FR_ACT_TO_TBL;
  if (rule.action == RuleAction::kGoto) header.action = FR_ACT_GOTO;
  if (rule.action == RuleAction::kNop) header.action = FR_ACT_NOP;
  header.src_len = rule.from ? rule.from->length : 0;
  header.dst_len = rule.to ? rule.to->length : 0;
  Message message(type, NLM_F_ACK | (type == RTM_NEWRULE ? NLM_F_CREATE : 0), header);
  message.put_u32(FRA_PRIORITY, rule.priority);
  message.put_u8(FRA_PROTOCOL, rule.protocol);
  if (rule.action == RuleAction::kLookup) message.put_u32(FRA_TABLE, rule.target);
  if (rule.action == RuleAction::kGoto) message.put_u32(FRA_GOTO, rule.target);
  if (rule.mask != 0) {
    message.put_u32(FRA_FWMARK, rule.mark);
    message.put_u32(FRA_FWMASK, rule.mask);
  }
  if (rule.from) message.put_ip(FRA_SRC, rule.from->ip);
  if (rule.to) message.put_ip(FRA_DST, rule.to->ip);
  if (!rule.iif.empty()) message.put_string(FRA_IIFNAME, rule.iif);
  if (rule.suppress_prefix_length) {
    message.put_u32(FRA_SUPPRESS_PREFIXLEN, *rule.suppress_prefix_length);
  }
  return message;
}

std::string rule_name(const PolicyRule& rule) {
  return "routing rule " + std::to_string(rule.priority) +
         (rule.family == Family::kV4 ? " for IPv4" : " for IPv6");
}

Status add_route(NetlinkSocket& socket, int flags, uint32_t table, const Prefix& destination,
                 const std::optional<Ip>& gateway, int link) {
  rtmsg header{};
  header.rtm_family = number_of(destination.ip.family());
  header.rtm_dst_len = destination.length;
  header.rtm_protocol = kRouteProtocol;
  header.rtm_scope = gateway || destination.ip.is_v6() ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
  header.rtm_type = RTN_UNICAST;
  if (gateway) header.rtm_flags = RTNH_F_ONLINK;
  Message message(RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE | flags, header);
  message.put_u32(RTA_TABLE, table);
  if (destination.length > 0) message.put_ip(RTA_DST, destination.network().ip);
  if (gateway) message.put_ip(RTA_GATEWAY, *gateway);
  message.put_u32(RTA_OIF, static_cast<uint32_t>(link));
  return socket.request(message, "add the route to " + destination.network().str() +
                                     " in routing table " + std::to_string(table));
}

}  // namespace

Result<std::vector<PolicyRule>> dump_rules(NetlinkSocket& socket) {
  std::vector<PolicyRule> rules;
  Message message(RTM_GETRULE, 0, fib_rule_hdr{});
  const Status listed = socket.dump(
      message, "list routing rules",
      [&](const nlmsghdr* part) {
        if (part->nlmsg_type != RTM_NEWRULE) return;
        const auto& header = *static_cast<const fib_rule_hdr*>(nlmsg_data(part));
        if (header.family != AF_INET && header.family != AF_INET6) return;
        rules.push_back(parse_rule(header, Attributes::of<fib_rule_hdr>(part)));
      },
      [&] { rules.clear(); });
  // A kernel without policy routing has no rules.
  if (!listed.ok() && listed.error().code != ErrorClass::kUnimplemented) return listed.error();
  return rules;
}

Result<RuleChanges> sync_rules(NetlinkSocket& socket, std::span<const PolicyRule> present,
                               std::span<const PolicyRule> wanted,
                               bool (*is_own)(const PolicyRule&)) {
  std::multiset<PolicyRule> surplus;
  for (const PolicyRule& rule : present) {
    if (is_own(rule)) surplus.insert(rule);
  }
  RuleChanges changes;
  for (const PolicyRule& rule : wanted) {
    if (!surplus.extract(rule).empty()) continue;
    Message message = rule_message(RTM_NEWRULE, rule);
    SHOAL_TRY(socket.request(message, "add " + rule_name(rule)));
    ++changes.added;
  }
  // A lookup goes before the rules that exempt packets from it.
  for (const RuleAction action : {RuleAction::kLookup, RuleAction::kGoto, RuleAction::kNop}) {
    for (auto rule = surplus.rbegin(); rule != surplus.rend(); ++rule) {
      if (rule->action != action) continue;
      Message message = rule_message(RTM_DELRULE, *rule);
      const Status removed = socket.request(message, "remove " + rule_name(*rule));
      if (!removed.ok() && removed.error().code != ErrorClass::kNotFound) return removed.error();
      ++changes.removed;
    }
  }
  return changes;
}

Status put_route(NetlinkSocket& socket, uint32_t table, const Prefix& destination,
                 const std::optional<Ip>& gateway, int link) {
  return add_route(socket, NLM_F_REPLACE, table, destination, gateway, link);
}

Result<bool> restore_route(NetlinkSocket& socket, uint32_t table, const Prefix& destination,
                           int link) {
  const Status added = add_route(socket, NLM_F_EXCL, table, destination, {}, link);
  if (!added.ok() && added.error().code != ErrorClass::kAlreadyExists) return added.error();
  return added.ok();
}

Status put_neighbour(NetlinkSocket& socket, int link, const Ip& ip, const Mac& mac) {
  ndmsg header{};
  header.ndm_family = number_of(ip.family());
  header.ndm_ifindex = link;
  header.ndm_state = NUD_PERMANENT;
  Message message(RTM_NEWNEIGH, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, header);
  message.put_ip(NDA_DST, ip);
  message.put_mac(NDA_LLADDR, mac);
  return socket.request(message, "add the neighbour entry for " + ip.str());
}

}  // namespace shoal::vxlan
