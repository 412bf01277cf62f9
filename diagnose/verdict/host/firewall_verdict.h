// Words the findings about another firewall that drops Shoal's traffic on this host. No IO.
#pragma once

#include <string>
#include <vector>

#include "diagnose/verdict/host/verdicts.h"
#include "vxlan/filter/foreign_advice.h"
#include "vxlan/filter/input_verdict.h"

namespace shoal::diagnose::host_check {

struct DroppedPort {
  std::string port;  // such as "7946/udp"
  vxlan::SamplePacket packet;
  vxlan::FirewallDrop drop;
};

// `remedy_for_all` opens all ports at once. If it is empty, the drops' own remedies are used.
diagnose::Finding judge_dropped_ports(const std::string& host, bool member,
                                      const std::vector<DroppedPort>& dropped,
                                      std::string remedy_for_all);
// `planned` says that the host has no network yet.
diagnose::Finding judge_dropped_forwarding(const std::string& host, bool planned,
                                           const HealthWarning& warning);
// The result is a note, because an operator may want the port closed.
diagnose::Finding judge_closed_port(const std::string& host, const vxlan::ClosedPort& port);
// For `why`, the same finding is an error.
diagnose::Hop closed_port_hop(const std::string& host, const vxlan::ClosedPort& port);

}  // namespace shoal::diagnose::host_check
