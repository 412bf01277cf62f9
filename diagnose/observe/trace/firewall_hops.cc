#include "diagnose/observe/trace/firewall_hops.h"

#include <algorithm>

namespace shoal::diagnose {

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

}  // namespace shoal::diagnose
