#include "diagnose/observe/trace/firewall_hops.h"

#include <algorithm>

namespace shoal::worker {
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
  return diagnose::error_finding("port-blocked", std::move(text));
}

diagnose::Finding dropped_flow(const TraceSubject& subject, const FirewallCheck& check,
                               const vxlan::FirewallDrop& drop) {
  diagnose::FindingText text{
      check.firewall + (drop.rejects ? " rejects " : " drops ") + check.traffic,
      "on " + subject.hostname + ", " + drop.remedy,
      {drop_text(check, drop)},
      {subject.hostname}};
  if (drop.table != "shoal") {
    return diagnose::error_finding("firewall-drops-traffic", std::move(text));
  }
  // Shoal would remove a rule that was added to its own table.
  text.summary =
      "Shoal isolates the networks on " + subject.hostname + ", and drops " + check.traffic;
  text.remedy =
      "put both ends on one network with `shoal network connect`, or use a published port";
  return diagnose::error_finding("no-shared-network", std::move(text));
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

void FirewallHops::add(diagnose::Hop* hop, std::vector<FirewallCheck> checks) {
  hops_.emplace_back(hop, std::move(checks));
}

void FirewallHops::run(const TraceSubject& subject) {
  std::map<const vxlan::NamespaceFd*, std::vector<FirewallCheck*>> by_namespace;
  for (auto& [hop, checks] : hops_) {
    for (FirewallCheck& check : checks) by_namespace[check.space].push_back(&check);
  }
  for (const auto& item : by_namespace) {
    const std::vector<FirewallCheck*>& checks = item.second;
    std::vector<vxlan::FirewallQuery> queries(checks.size());
    std::ranges::transform(checks, queries.begin(), &FirewallCheck::query);
    const Status read = vxlan::run_in_namespace(*item.first, [&]() -> Status {
      const auto drops = SHOAL_TRY(vxlan::find_firewall_drops(queries));
      for (size_t i = 0; i < checks.size(); ++i) checks[i]->answer = drops[i];
      return ok_status();
    });
    if (read) continue;
    for (FirewallCheck* check : checks) check->answer = read.error();
  }
  for (auto& [hop, checks] : hops_) *hop = judge_firewall(subject, hop->name(), checks);
  hops_.clear();
}

}  // namespace shoal::worker
