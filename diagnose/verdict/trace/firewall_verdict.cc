#include "diagnose/verdict/trace/firewall_verdict.h"

namespace shoal::diagnose {
namespace {

const vxlan::FirewallDrop* drop_in(const FirewallCheck& check) {
  if (!check.answer) return nullptr;
  const std::optional<vxlan::FirewallDrop>& drop = *check.answer;
  return drop ? &*drop : nullptr;
}

std::string drop_text(const FirewallCheck& check, const vxlan::FirewallDrop& drop) {
  return drop.rule + (drop.rejects ? " rejects " : " drops ") + check.traffic;
}

diagnose::Finding blocked_underlay(const TraceSubject& subject, const FirewallCheck& first,
                                   const std::vector<FirewallCheck>& checks) {
  diagnose::FindingText text{.remedy = "on " + subject.hostname};
  bool inbound = false;
  bool outbound = false;
  for (const FirewallCheck& check : checks) {
    const vxlan::FirewallDrop* drop = drop_in(check);
    if (check.peer.empty() || drop == nullptr || !drop->certain) continue;
    text.remedy += (inbound || outbound ? "; also " : ", ") + drop->remedy;
    text.evidence.push_back("on " + subject.hostname + ", " + drop_text(check, *drop));
    (check.query.path == vxlan::FirewallQuery::Path::kInput ? inbound : outbound) = true;
  }
  text.nodes = {subject.hostname, first.peer};
  if (!outbound) std::swap(text.nodes[0], text.nodes[1]);
  text.summary = first.firewall + " blocks " + first.underlay_port +
                 (inbound && outbound ? " between " + text.nodes[0] + " and " + text.nodes[1] +
                                            " in both directions"
                                      : " from " + text.nodes[0] + " to " + text.nodes[1]);
  return diagnose::error_finding(Code::kPortBlocked, std::move(text));
}

diagnose::Finding dropped_flow(const TraceSubject& subject, const FirewallCheck& check,
                               const vxlan::FirewallDrop& drop) {
  diagnose::FindingText text{
      check.firewall + (drop.rejects ? " rejects " : " drops ") + check.traffic,
      "on " + subject.hostname + ", " + drop.remedy,
      {drop_text(check, drop)},
      {subject.hostname}};
  if (drop.table != "shoal") {
    return diagnose::error_finding(Code::kFirewallDropsTraffic, std::move(text));
  }
  // Shoal would remove a rule that was added to its own table.
  text.summary =
      "Shoal isolates the networks on " + subject.hostname + ", and drops " + check.traffic;
  text.remedy =
      "put both ends on one network with `shoal network connect`, or use a published port";
  return diagnose::make_finding(Code::kNoSharedNetwork, std::move(text));
}

}  // namespace

diagnose::Hop judge_firewall(const TraceSubject& subject, const std::string& name,
                             const std::vector<FirewallCheck>& checks) {
  std::string doubt;
  for (const FirewallCheck& check : checks) {
    if (!check.answer) doubt = "cannot read the rules: " + check.answer.error().message;
    const vxlan::FirewallDrop* drop = drop_in(check);
    if (drop == nullptr) continue;
    if (drop->certain) {
      return diagnose::failed_hop(name, check.peer.empty()
                                            ? dropped_flow(subject, check, *drop)
                                            : blocked_underlay(subject, check, checks));
    }
    if (!doubt.empty()) continue;
    doubt =
        drop->rule + " may drop " + check.traffic + ", on conditions that Shoal cannot evaluate";
  }
  if (!doubt.empty()) return diagnose::skipped_hop(name, doubt);
  return diagnose::passed_hop(name, "no rule drops " + checks.front().traffic);
}

diagnose::Hop inbound_firewall_hop(
    const std::vector<vxlan::FirewallQuery>& queries,
    const Result<std::vector<std::optional<vxlan::FirewallDrop>>>& drops,
    const std::optional<Ip>& client, const HostPort& to, const std::string& hostname) {
  if (!drops) return diagnose::skipped_hop("host firewall", drops.error().message);
  diagnose::Hop hop = diagnose::passed_hop("host firewall", "no rule drops the connection");
  for (size_t i = 0; i < drops->size(); ++i) {
    const std::optional<vxlan::FirewallDrop>& drop = (*drops)[i];
    if (!drop || (!drop->certain && (hop.has_finding() || drop->table == "shoal"))) continue;
    std::string summary = "The firewall of " + hostname;
    summary += drop->certain ? "" : " probably";
    summary += drop->rejects ? " rejects " : " drops ";
    summary += i % 2 == 0 ? "connections" : "the replies to connections";
    if (client) summary += " from " + client->str();
    summary += " to " + to.str() + ".";
    const vxlan::SamplePacket& packet = queries[i].packet;
    hop = diagnose::failed_hop(
        "host firewall",
        diagnose::error_finding(
            Code::kFirewallDropsTraffic,
            {.summary = summary,
             .remedy = "On " + hostname + ", " + drop->remedy,
             .evidence = {"The packet from " + (packet.in.empty() ? "the host" : packet.in) +
                          " to " + (packet.out.empty() ? "the host" : packet.out) +
                          (drop->certain ? " meets " : " may meet ") + drop->rule + "."},
             .nodes = {hostname}}));
    if (drop->certain) break;
    hop.set_result(diagnose::Hop::SKIPPED);
    hop.set_detail(drop->rule + " may drop some clients' connections");
  }
  return hop;
}

}  // namespace shoal::diagnose
