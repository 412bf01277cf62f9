#include "diagnose/verdict/host/firewall_verdict.h"

#include <algorithm>

#include "base/codec/unicode.h"

namespace shoal::diagnose::host_check {

diagnose::Finding judge_dropped_ports(const std::string& host, bool member,
                                      const std::vector<DroppedPort>& dropped,
                                      std::string remedy_for_all) {
  diagnose::FindingText text;
  std::vector<std::string> ports;
  for (const auto& [port, packet, drop] : dropped) {
    ports.push_back(port);
    text.evidence.push_back(escape_line(
        port + (packet.source ? " from " + packet.source->str() : "") + " on " + packet.in +
        " is " + (drop.rejects ? "rejected" : "dropped") + " by " + drop.rule + "."));
    const std::string remedy = as_sentence(escape_line(drop.remedy));
    if (text.remedy.find(remedy) == std::string::npos) {
      text.remedy += (text.remedy.empty() ? "" : " ") + remedy;
    }
  }
  if (!remedy_for_all.empty()) text.remedy = std::move(remedy_for_all);
  text.summary = "The firewall of " + host + (member ? " drops " : " would drop ") +
                 and_list(ports) + " from other nodes.";
  // The tunnel finds another path.
  const bool breaks = member && std::ranges::any_of(dropped, [](const DroppedPort& each) {
                        return each.packet.port != vxlan::kSampleTunnelPort;
                      });
  return breaks ? diagnose::error_finding(Code::kFirewallDropsTraffic, std::move(text))
                : diagnose::warning_finding(Code::kFirewallDropsTraffic, std::move(text));
}

diagnose::Finding judge_dropped_forwarding(const std::string& host, bool planned,
                                           const HealthWarning& warning) {
  diagnose::FindingText text{"The firewall of " + host + (planned ? " would drop" : " drops") +
                                 " the forwarded traffic of containers.",
                             as_sentence(warning.remedy),
                             {as_sentence(warning.cause)}};
  return planned ? diagnose::warning_finding(Code::kFirewallDropsTraffic, std::move(text))
                 : diagnose::error_finding(Code::kFirewallDropsTraffic, std::move(text));
}

diagnose::Finding judge_closed_port(const std::string& host, const vxlan::ClosedPort& port) {
  return diagnose::make_finding(
      Code::kPortClosedByFirewall,
      {.summary = as_sentence(escape_line(port.cause(host))),
       .remedy = as_sentence("On " + host + ", " + escape_line(port.remedy())),
       .evidence = {"A published port is no more open than a server of the host on that port."},
       .nodes = {host}});
}

diagnose::Hop closed_port_hop(const std::string& host, const vxlan::ClosedPort& port) {
  diagnose::Finding finding = judge_closed_port(host, port);
  finding.set_severity(diagnose::Finding::ERROR);
  return diagnose::failed_hop("host firewall", std::move(finding));
}

}  // namespace shoal::diagnose::host_check
