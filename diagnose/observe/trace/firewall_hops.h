// Turns firewall queries into hops. It collects the queries first, because reading the rules of a
// namespace costs a child process (vxlan/filter/foreign_check.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/trace/subject.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

struct FirewallCheck {
  const vxlan::NamespaceFd* space = nullptr;
  vxlan::FirewallQuery query;
  std::string firewall;  // such as "the firewall of h1"
  std::string traffic;   // such as "packets to 10.0.1.2 port 80/tcp"
  // Only for the packets that carry an overlay: their port, and the node at the other end.
  std::string underlay_port;
  std::string peer;
  Result<std::optional<vxlan::FirewallDrop>> answer = std::optional<vxlan::FirewallDrop>();
};

// Decides from the answers of one hop's checks. No IO.
diagnose::Hop judge_firewall(const TraceSubject& subject, const std::string& name,
                             const std::vector<FirewallCheck>& checks);

class FirewallHops {
 public:
  // `hop` has its name already. It and the checks' namespaces must live until run() returns.
  void add(diagnose::Hop* hop, std::vector<FirewallCheck> checks);
  void run(const TraceSubject& subject);

 private:
  std::vector<std::pair<diagnose::Hop*, std::vector<FirewallCheck>>> hops_;
};

}  // namespace shoal::worker
