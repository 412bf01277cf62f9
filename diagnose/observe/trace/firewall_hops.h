// Turns firewall queries into hops. It collects the queries first, because reading the rules of a
// namespace costs a child process (vxlan/filter/foreign_check.h).
#pragma once

#include <vector>

#include "diagnose/verdict/trace/firewall_verdict.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::diagnose {

class FirewallHops {
 public:
  // `hop` has its name already. It and the checks' namespaces must live until run() returns.
  void add(diagnose::Hop* hop, std::vector<FirewallCheck> checks);
  void run(const TraceSubject& subject);

 private:
  std::vector<std::pair<diagnose::Hop*, std::vector<FirewallCheck>>> hops_;
};

}  // namespace shoal::diagnose
