#include "diagnose/verdict/flows/suggest.h"

#include <algorithm>

#include "api/view/flow_view.h"
#include "diagnose/verdict/trace/policy_verdict.h"

namespace shoal::diagnose::flows {
namespace {

using agent::Flow;
using agent::FlowPeer;
using manager::ServiceId;
using policy::AddressRule;
using policy::PeerRule;
using policy::Ports;

// A server with more public addresses than this is likely to get others.
constexpr size_t kMaxPublicAddresses = 3;
constexpr size_t kMaxPrivateAddresses = 8;
// More separate ports than this become one range, as for passive FTP or RTP.
constexpr size_t kMaxPortRanges = 16;
constexpr size_t kMaxFlowsInNote = 8;

policy::Target target_of(const Flow& flow) {
  return {static_cast<uint8_t>(flow.protocol()), static_cast<uint16_t>(flow.port())};
}

// Is absent if only a rule without ports allows the flow.
std::optional<Ports> ports_of(const Flow& flow) {
  if ((flow.protocol() != kTcp && flow.protocol() != kUdp) || flow.port() == 0) return std::nullopt;
  const uint16_t port = target_of(flow).port;
  return Ports{{port, port}, flow.protocol() == kUdp ? PortProtocol::kUdp : PortProtocol::kTcp};
}

bool is_control_message(const Flow& flow) {
  return flow.protocol() == kIcmp || flow.protocol() == kIcmpV6 || flow.protocol() == kIgmp;
}

// Joins the adjacent ports of each peer. Every rule in `single` has one port, or none.
template <typename Rule>
std::vector<Rule> with_port_ranges(const std::set<Rule>& single, size_t max_ranges) {
  std::map<Rule, std::map<PortProtocol, std::vector<PortRange>>> peers;
  for (const Rule& rule : single) {
    Rule peer = rule;
    peer.ports.reset();
    auto& protocols = peers[peer];
    if (!rule.ports || single.contains(peer)) continue;
    std::vector<PortRange>& ranges = protocols[rule.ports->protocol];
    if (!ranges.empty() && ranges.back().last + 1 == rule.ports->range.first) {
      ranges.back().last = rule.ports->range.last;
    } else {
      ranges.push_back(rule.ports->range);
    }
  }
  std::vector<Rule> out;
  for (auto& [peer, protocols] : peers) {
    if (protocols.empty()) out.push_back(peer);
    for (auto& [protocol, ranges] : protocols) {
      if (ranges.size() > max_ranges) ranges = {{ranges.front().first, ranges.back().last}};
      for (const PortRange& range : ranges) out.emplace_back(peer).ports = Ports{range, protocol};
    }
  }
  return out;
}

// The addresses that used one port.
struct SeenAddresses {
  std::set<Prefix> inner;
  std::set<Prefix> internet;
  bool uncounted = false;  // The nodes have folded public addresses.

  // An absent prefix is `internet`.
  std::vector<std::optional<Prefix>> summary(Direction direction) const {
    std::set<Prefix> ranges = inner;
    for (const bool wide : {false, true}) {
      if (ranges.size() <= kMaxPrivateAddresses) break;
      ranges.clear();
      for (const Prefix& each : inner) ranges.insert(enclosing_range(each, wide));
    }
    std::vector<std::optional<Prefix>> out;
    if (!uncounted && internet.size() <= kMaxPublicAddresses) {
      ranges.insert(internet.begin(), internet.end());
    } else if (direction == Flow::OUT) {
      out.emplace_back();
    } else {
      return {Prefix(), Prefix{Ip::v6({}), 0}};
    }
    for (const Prefix& range : ranges) {
      const auto covers = [&](const Prefix& other) {
        return other != range && other.contains(range);
      };
      if (std::ranges::none_of(ranges, covers)) out.emplace_back(range);
    }
    return out;
  }
};

// A folded flow stands for many addresses, so this asks whether the rule matches any of them.
bool may_match(const AddressRule& rule, const Flow& flow) {
  if (!policy::matches_ports(rule.ports, target_of(flow))) return false;
  const FlowPeer& peer = peer_of(flow);
  if (!rule.prefix) return peer.internet();
  if (const std::optional<Prefix> seen = prefix_of(peer.name()))
    return rule.prefix->overlaps(*seen);
  return std::ranges::none_of(policy::non_internet_ranges(),
                              [&](const Prefix& range) { return range.contains(*rule.prefix); });
}

class Suggester {
 public:
  Suggester(const agent::FlowSubject& subject, std::span<const Flow* const> flows,
            const policy::ServiceIndex& services)
      : subject_(subject), flows_(flows), services_(services) {
    if (subject.peer().kind() == FlowPeer::SERVICE) owner_ = ServiceId(subject.peer().name());
    if (!text_.audit) enforced_ = policy::parse_policy_or_deny(text_);
  }

  diagnose::PolicySuggestion run() {
    const FlowPeer& self = subject_.peer();
    diagnose::PolicySuggestion out;
    *out.mutable_subject() = self;
    const bool in_stack = !self.stack().empty() && self.name().starts_with(self.stack() + "_");
    out.set_key(self.name().substr(in_stack ? self.stack().size() + 1 : 0));
    auto& labels = *out.mutable_labels();
    if (is_recorded(Flow::IN, text_.in)) labels[policy::kInLabel] = inbound();
    if (is_recorded(Flow::OUT, text_.out))
      labels[policy::kOutLabel] = addresses(Flow::OUT, enforced_.out);
    if (is_recorded(Flow::PUBLISHED, text_.published)) {
      labels[policy::kPublishedLabel] = addresses(Flow::PUBLISHED, enforced_.published);
    }
    // A label that was not recorded stays, so that the suggestion opens nothing.
    for (const auto& [key, value] : subject_.labels()) labels.insert({key, value});
    labels[policy::kModeLabel] = "enforce";
    for (const auto& [reason, flows] : notes_) {
      std::string note = reason + ":";
      size_t listed = 0;
      for (const std::string& flow : flows) {
        if (++listed <= kMaxFlowsInNote) note += (listed == 1 ? " " : ", ") + flow;
      }
      if (listed > kMaxFlowsInNote)
        note += " and " + std::to_string(listed - kMaxFlowsInNote) + " more";
      out.add_notes(note + ".");
    }
    return out;
  }

 private:
  // Without audit mode, a direction without a label is no longer recorded.
  bool is_recorded(Direction direction, const std::optional<std::string>& label) const {
    return std::ranges::count(subject_.recorded(), direction) != 0 && (text_.audit || label);
  }
  void note(const char* reason, const Flow& flow) {
    notes_[reason].insert((flow.direction() == Flow::OUT ? "to " : "from ") +
                          cli::flow_peer_text(peer_of(flow)) + " on " + cli::flow_port_text(flow));
  }

  // Returns the flows from which rules are made.
  template <typename Allows>
  std::vector<const Flow*> passed(Direction direction, bool enforced, Allows allows) const {
    std::vector<const Flow*> out;
    std::ranges::copy_if(flows_, std::back_inserter(out), [&](const Flow* flow) {
      return flow->direction() == direction && flow->verdict() != Flow::DENIED &&
             !is_control_message(*flow) && (!enforced || allows(*flow));
    });
    return out;
  }

  // Notes every flow whose fate under the new rules could surprise.
  template <typename Allows>
  void review(Direction direction, const std::vector<const Flow*>& used, Allows allows) {
    const std::set<const Flow*> sources(used.begin(), used.end());
    for (const Flow* const each : flows_) {
      const Flow& flow = *each;
      if (flow.direction() != direction) continue;
      if (allows(flow)) {
        if (flow.verdict() == Flow::DENIED) note("Allowed, although a policy has denied it", flow);
        if (sources.contains(each) && !ports_of(flow)) note("All ports are open, because of", flow);
      } else if (sources.contains(each)) {
        note("Not allowed, because no rule can name the client", flow);
      } else if (flow.verdict() != Flow::DENIED && is_control_message(flow)) {
        note("Not allowed, because a rule for ICMP alone would open all ports", flow);
      } else {
        note("Not allowed, because the enforced policy denied it", flow);
      }
    }
  }

  bool admits(std::span<const PeerRule> rules, const Flow& flow) const {
    const FlowPeer& client = flow.client();
    if (client.kind() != FlowPeer::SERVICE && client.kind() != FlowPeer::CONTAINER) return false;
    const ServiceId service(client.kind() == FlowPeer::SERVICE ? client.name() : "");
    return find_inbound_rule(rules, services_, owner_, {service, client.name()}, target_of(flow)) !=
           nullptr;
  }

  std::optional<PeerRule> rule_for(const FlowPeer& client) const {
    if (client.kind() == FlowPeer::SERVICE)
      return services_.rule_for(ServiceId(client.name()), owner_);
    const PeerRule rule{policy::PeerKind::kContainer, client.name()};
    const auto parsed = policy::parse_in_rules(to_string(rule));
    const bool exact = client.kind() == FlowPeer::CONTAINER && parsed &&
                       *parsed == std::vector{rule} && rule.name.find('*') == std::string::npos;
    return exact ? std::optional(rule) : std::nullopt;
  }

  std::string inbound() {
    const std::vector<const Flow*> used =
        passed(Flow::IN, enforced_.in.has_value(), [&](const Flow& flow) {
          return enforced_.in &&
                 (flow.client().kind() == FlowPeer::UNKNOWN || admits(*enforced_.in, flow));
        });
    std::set<PeerRule> single;
    for (const Flow* const flow : used) {
      std::optional<PeerRule> rule = rule_for(flow->client());
      if (!rule) continue;
      rule->ports = ports_of(*flow);
      single.insert(*rule);
    }
    // A range would also open the ports between those that the enforced rules allow.
    const std::vector<PeerRule> rules = enforced_.in ? with_port_ranges(single, SIZE_MAX)
                                                     : with_port_ranges(single, kMaxPortRanges);
    review(Flow::IN, used, [&](const Flow& flow) { return admits(rules, flow); });
    return policy::to_string(rules);
  }

  static std::vector<AddressRule> summarize(Direction direction,
                                            const std::vector<const Flow*>& flows) {
    std::map<std::optional<Ports>, SeenAddresses> by_port;
    for (const Flow* const flow : flows) {
      SeenAddresses& seen = by_port[ports_of(*flow)];
      const FlowPeer& peer = peer_of(*flow);
      if (const std::optional<Prefix> prefix = prefix_of(peer.name())) {
        (peer.internet() ? seen.internet : seen.inner).insert(*prefix);
      } else {
        seen.uncounted = true;
      }
    }
    std::set<AddressRule> single;
    for (const auto& [ports, seen] : by_port) {
      for (const auto& prefix : seen.summary(direction)) single.insert({prefix, ports});
    }
    return with_port_ranges(single, kMaxPortRanges);
  }

  std::string addresses(Direction direction,
                        const std::optional<std::vector<AddressRule>>& enforced) {
    std::vector<AddressRule> rules = enforced.value_or(std::vector<AddressRule>());
    const auto allows = [&](const Flow& flow) {
      return std::ranges::any_of(rules, [&](const auto& rule) { return may_match(rule, flow); });
    };
    const std::vector<const Flow*> used = passed(direction, enforced.has_value(), allows);
    if (enforced) {
      // A summary could be wider than the enforced rules, so only the unused ones are removed.
      std::erase_if(rules, [&](const AddressRule& rule) {
        return std::ranges::none_of(used, [&](const Flow* flow) { return may_match(rule, *flow); });
      });
    } else {
      rules = summarize(direction, used);
    }
    review(direction, used, allows);
    return policy::to_string(rules);
  }

  const agent::FlowSubject& subject_;
  std::span<const Flow* const> flows_;
  const policy::ServiceIndex& services_;
  const manager::PolicyText text_ = policy_of(subject_);
  ServiceId owner_;
  policy::Policy enforced_;                             // empty in audit mode
  std::map<std::string, std::set<std::string>> notes_;  // the flows, by reason
};

}  // namespace

diagnose::PolicySuggestion suggest_labels(const agent::FlowSubject& subject,
                                          std::span<const Flow* const> flows,
                                          const policy::ServiceIndex& services) {
  return Suggester(subject, flows, services).run();
}

}  // namespace shoal::diagnose::flows
