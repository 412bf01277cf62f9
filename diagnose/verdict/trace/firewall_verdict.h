// Turns the firewalls' answers about the packets of one flow into a hop. No IO.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/trace/subject.h"
#include "vxlan/filter/foreign_advice.h"

namespace shoal::vxlan {
class NamespaceFd;
}

namespace shoal::diagnose {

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

// Decides from the answers of one hop's checks.
diagnose::Hop judge_firewall(const TraceSubject& subject, const std::string& name,
                             const std::vector<FirewallCheck>& checks);

// Judges a connection to a published port. `queries` alternate between a request and its reply.
// A rule that only may match gives a skipped hop with a finding. The caller can use that finding if
// the connection really fails.
diagnose::Hop inbound_firewall_hop(
    const std::vector<vxlan::FirewallQuery>& queries,
    const Result<std::vector<std::optional<vxlan::FirewallDrop>>>& drops,
    const std::optional<Ip>& client, const HostPort& to, const std::string& hostname);

}  // namespace shoal::diagnose
