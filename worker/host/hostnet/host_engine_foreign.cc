// HostEngine: whether somebody changed the packet filter, and what other tables of it do to bridges
// of ours.
#include "vxlan/filter/filter.h"
#include "vxlan/filter/ingress_table.h"
#include "worker/host/hostnet/host_engine.h"

namespace shoal::worker {
namespace {

// Notifications tell of changes. As one may be lost, the kernel is asked in every so many full
// passes whether there were any.
constexpr int kRulesCheckEvery = 3;

}  // namespace

bool HostEngine::rules_moved() {
  if (++rules_unchecked_ < kRulesCheckEvery) return false;
  rules_unchecked_ = 0;
  legacy_due_ = true;
  return !rules_ || generation_.moved(*rules_);
}

// Nobody who attaches waits for it.
void HostEngine::find_foreign_drops(Look how, HostPass& result) {
  if (how != Look::kBelieve && (others_due_ || legacy_due_)) {
    std::set<std::string> bridges;
    for (const auto& network : *state_->networks) {
      if (!network.rules.internal && !network.rules.bridge.empty()) {
        bridges.insert(network.rules.bridge);
      }
    }
    if (leads_ingress()) bridges.emplace(vxlan::kIngressLink);
    const auto look = [&](auto find, std::vector<std::string>& drops) {
      drops.clear();
      if (bridges.empty()) return;
      auto found = find(host_, bridges);
      if (found.ok()) drops = std::move(*found);
      if (!found.ok()) result.problems.push_back(found.error());
    };
    if (others_due_) look(vxlan::find_foreign_drops, foreign_drops_);
    look(vxlan::find_legacy_drops, legacy_drops_);
    others_due_ = false;
    legacy_due_ = false;
  }
  for (const auto* drops : {&foreign_drops_, &legacy_drops_}) {
    for (const std::string& drop : *drops) result.problems.push_back(conflict(drop));
  }
}

}  // namespace shoal::worker
