#include "diagnose/verdict/trace/path_hops.h"

#include <algorithm>
#include <set>

#include "vxlan/plan/plan_handover.h"

namespace shoal::diagnose {
namespace {

using agent::DestinationTrace;

constexpr int kMaxReturnedBackends = 1024;

}  // namespace

bool trace_vip(const TraceSubject& subject, const Result<VipBackends>& vips, const Ip& address,
               agent::DestinationTrace& out) {
  const auto service = subject.services.find(address);
  const bool expected = service != subject.services.end();
  const std::string name =
      expected ? "service " + quote_input(service->second) : "the VIP " + address.str();
  if (!vips || !vips->contains(address)) {
    if (!expected) return false;
    *out.add_hops() =
        !vips ? diagnose::skipped_hop("vip", vips.error().message)
              : subject.damaged("vip", subject.quoted() + " has no load-balancing rule for " + name,
                                "its table inet shoal-vip has no entry for " + address.str());
    return true;
  }
  out.set_vip(true);
  const std::vector<Ip>& listed = vips->at(address);
  const std::set<Ip> backends(listed.begin(), listed.end());
  for (const Ip& backend : backends) {
    if (out.backends_size() < kMaxReturnedBackends) out.add_backends(backend.str());
  }
  if (!backends.empty()) {
    *out.add_hops() = diagnose::passed_hop(
        "vip",
        address.str() + (backends.size() == 1
                             ? " forwards to " + out.backends(0)
                             : " balances over " + std::to_string(backends.size()) + " tasks"));
    return true;
  }
  *out.add_hops() = diagnose::failed_hop(
      "vip", diagnose::make_finding(
                 Code::kNoHealthyTask,
                 {name + " has no healthy task that " + subject.hostname + " can use",
                  "see why with `shoal service ps" +
                      (expected ? " " + shell_word(service->second) : "") + "`",
                  {"the VIP " + address.str() + " has no backend in " + subject.quoted()},
                  {subject.hostname}}));
  return true;
}

namespace {

diagnose::Hop changed_by_workload(const TraceSubject& subject, std::string hop, std::string summary,
                                  std::string evidence) {
  diagnose::FindingText text{
      std::move(summary),
      "Shoal keeps what a workload changes in its interfaces; to reset them, restart the "
      "container or process, or detach a --netns namespace from all networks and attach it again",
      {std::move(evidence)},
      {subject.hostname}};
  return diagnose::failed_hop(std::move(hop),
                              diagnose::make_finding(Code::kWorkloadChanged, std::move(text)));
}

}  // namespace

diagnose::Hop judge_interface(const TraceSubject& subject, const vxlan::NamespaceState& inside,
                              const Result<vxlan::Link>& link, const Ip& address) {
  if (link && link->running) {
    return diagnose::passed_hop("interface", link->name + " is up with " + address.str() +
                                                 ", MTU " + std::to_string(link->mtu));
  }
  for (const TracedEndpoint& endpoint : subject.endpoints) {
    const vxlan::Link* own = vxlan::find_interface(inside, endpoint.id);
    if (own == nullptr || std::ranges::count(endpoint.addresses, address, &Prefix::ip) == 0)
      continue;
    if (!own->up) {
      return changed_by_workload(subject, "interface",
                                 subject.quoted() + " has set its interface " + own->name + " down",
                                 own->name + " is administratively down");
    }
    if (!link && link.error().code == ErrorClass::kNotFound) {
      return changed_by_workload(subject, "interface",
                                 subject.quoted() + " has removed its address " + address.str(),
                                 "no interface in its network namespace has the address");
    }
  }
  if (link) {
    return subject.damaged(
        "interface", "the interface " + link->name + " of " + subject.quoted() + " is down",
        link->name + (link->up ? " has no carrier" : " is administratively down"));
  }
  if (link.error().code == ErrorClass::kNotFound) {
    return subject.damaged("interface",
                           subject.quoted() + " does not have the address " + address.str(),
                           "no interface in its network namespace has the address");
  }
  return diagnose::skipped_hop("interface", link.error().message);
}

diagnose::Hop no_route(const TraceSubject& subject, const vxlan::NamespaceState& inside,
                       const Ip& destination, const Error& error) {
  for (const TracedEndpoint& endpoint : subject.endpoints) {
    const vxlan::Link* link = vxlan::find_interface(inside, endpoint.id);
    const auto covers = [&](const Prefix& own) { return own.network().contains(destination); };
    if (std::ranges::none_of(endpoint.addresses, covers) || (link != nullptr && link->up)) continue;
    if (link != nullptr) {
      return changed_by_workload(
          subject, "route", subject.quoted() + " has set its interface " + link->name + " down",
          error.message);
    }
    return subject.damaged("route",
                           "the interface of " + subject.quoted() + " on network " +
                               quote_input(endpoint.network_name) + " is missing",
                           error.message);
  }
  const std::string show = std::string("ip ") + (destination.is_v4() ? "" : "-6 ") + "route";
  diagnose::FindingText text{subject.quoted() + " has no route to " + destination.str(),
                             "on " + subject.hostname + ", check its routes and rules with `" +
                                 subject.command_prefix + show + " show table all`",
                             {error.message},
                             {subject.hostname}};
  const auto has_family = [&](const TracedEndpoint& endpoint) {
    return std::ranges::any_of(endpoint.addresses, [&](const Prefix& own) {
      return own.ip.family() == destination.family();
    });
  };
  const auto leads_there = [&](const TracedEndpoint& endpoint) {
    return !endpoint.internal || std::ranges::any_of(endpoint.addresses, [&](const Prefix& own) {
      return own.network().contains(destination);
    });
  };
  if (subject.command_prefix.empty()) {
    text.summary += ", because its host " + subject.hostname + " has none";
  } else if (subject.endpoints.empty()) {
    text.summary += ", because it is on no network";
    text.remedy = "connect it to a network with `shoal network connect`";
  } else if (std::ranges::none_of(subject.endpoints, leads_there)) {
    text.summary += ", because it is only on internal networks";
    text.remedy = "connect it to a network that was created without --internal";
  } else if (std::ranges::none_of(subject.endpoints, has_family)) {
    text.summary += ", because it has no address of that family";
    text.remedy = destination.is_v4() ? "connect it to a network that has IPv4"
                                      : "connect it to a network that was created with --ipv6";
  }
  return diagnose::failed_hop("route", diagnose::make_finding(Code::kNoRoute, std::move(text)));
}

diagnose::Hop silent_neighbor(const TraceSubject& subject, const std::string& link,
                              const Ip& next_hop, bool is_gateway) {
  diagnose::FindingText text{
      (is_gateway ? "the gateway " : "the address ") + next_hop.str() + " does not answer " +
          subject.quoted() + " on its link " + link,
      "check that a running machine or container on that link has the address",
      {std::string(next_hop.is_v4() ? "ARP" : "neighbor discovery") + " got no reply"},
      {subject.hostname}};
  return diagnose::failed_hop("neighbor",
                              diagnose::make_finding(Code::kUnknownAddress, std::move(text)));
}

diagnose::Hop wrong_neighbor(const TraceSubject& subject, const std::string& link,
                             const Ip& address, const Mac& mac, const Mac& cached, bool permanent) {
  diagnose::FindingText text{
      subject.quoted() + " has a wrong neighbor entry for " + address.str(),
      "on " + subject.hostname + ", run `" + subject.command_prefix + "ip neigh del " +
          address.str() + " dev " + shell_word(link) + "`",
      {std::string(permanent ? "its permanent" : "its cached") + " entry has " + cached.str() +
       ", but the address is at " + mac.str()},
      {subject.hostname}};
  return diagnose::failed_hop("neighbor",
                              diagnose::make_finding(Code::kKernelStateWrong, std::move(text)));
}

diagnose::Hop isolated_ports(const TraceSubject& subject, const TracedEndpoint& endpoint,
                             const std::string& from, const std::string& to) {
  diagnose::FindingText text{"network " + quote_input(endpoint.network_name) + " on " +
                                 subject.hostname + " does not let its endpoints reach each other",
                             "put both ends on a network that was created without "
                             "com.docker.network.bridge.enable_icc=false",
                             {"the bridge ports " + from + " and " + to + " are isolated"},
                             {subject.hostname}};
  return diagnose::failed_hop("icc", diagnose::make_finding(Code::kIccDisabled, std::move(text)));
}

diagnose::Hop judge_esp(const TraceSubject& subject, const Ip& vtep, const EspFacts& esp) {
  const std::string peer = subject.node_at(vtep);
  if (!esp.has_policy) {
    return subject.damaged("encryption", subject.hostname + " has no IPsec policy for its overlays",
                           "Shoal's outbound policy is missing or was changed");
  }
  if (esp.sends && esp.receives) {
    return diagnose::passed_hop("encryption", "ESP has keys to and from " + peer);
  }
  return diagnose::failed_hop(
      "encryption", diagnose::make_finding(
                        Code::kPathBroken,
                        {subject.hostname + " has no ESP keys for " + peer,
                         "the nodes agree on keys over 7947/udp: run `shoal doctor` to test it",
                         {std::string("the kernel has no ESP state for packets ") +
                          (esp.sends ? "from " : "to ") + vtep.str()},
                         {subject.hostname, peer}}));
}

diagnose::Hop no_underlay_route(const TraceSubject& subject, const Ip& vtep, const Error& error) {
  const std::string peer = subject.node_at(vtep);
  return diagnose::failed_hop(
      "underlay route",
      diagnose::make_finding(
          Code::kNoRoute,
          {subject.hostname + " has no route to " + peer + " at " + vtep.str(),
           "on " + subject.hostname + ", check the routes with `ip route get " + vtep.str() + "`",
           {error.message},
           {subject.hostname, peer}}));
}

diagnose::Hop forwarding_disabled(const TraceSubject& subject, const std::string& key, bool v4,
                                  bool everywhere) {
  const std::string setting = !everywhere ? shell_word("net/" + key)
                              : v4        ? "net.ipv4.ip_forward"
                                          : "net.ipv6.conf.all.forwarding";
  return diagnose::failed_hop(
      "forwarding", diagnose::error_finding(
                        Code::kForwardingDisabled,
                        {subject.hostname + " does not forward the packets of " + subject.quoted(),
                         "on " + subject.hostname + ", run `sysctl -w " + setting + "=1`",
                         {setting + " is 0"},
                         {subject.hostname}}));
}

diagnose::Hop no_onward_route(const TraceSubject& subject, const Ip& destination,
                              const Error& error) {
  return diagnose::failed_hop(
      "forwarding",
      diagnose::make_finding(Code::kNoRoute,
                             {subject.hostname + " has no route to " + destination.str(),
                              "check the address, and the routes of " + subject.hostname +
                                  " with `ip route get " + destination.str() + "`",
                              {error.message},
                              {subject.hostname}}));
}

diagnose::Hop inbound_forwarding_disabled(const std::string& hostname, const std::string& in,
                                          const std::string& key, bool everywhere) {
  return diagnose::failed_hop(
      "forwarding",
      diagnose::error_finding(
          Code::kForwardingDisabled,
          {.summary = hostname + " does not forward packets that arrive on " + in + ".",
           .remedy = "Run `sysctl -w " + (everywhere ? "net.ipv4.ip_forward" : key) + "=1` on " +
                     hostname + ".",
           .evidence = {"/proc/sys/" + key + " is 0."},
           .nodes = {hostname}}));
}

void overrule_by_probes(DestinationTrace& trace) {
  const bool pinged = trace.ping().outcome() == agent::ProbeResult::ANSWERED;
  const bool connected = trace.connect().outcome() == agent::ProbeResult::ANSWERED;
  for (Hop& hop : *trace.mutable_hops()) {
    // A rule can drop one port and admit ping. The underlay's ports carry both alike.
    const bool per_flow =
        hop.name().ends_with("firewall") && hop.finding().code() != Code::kPortBlocked;
    const bool answered = connected || (pinged && (!per_flow || trace.flow().port() == 0));
    if (!answered || hop.result() == Hop::PASSED) continue;
    if (hop.result() == Hop::FAILED) {
      hop = diagnose::skipped_hop(hop.name(),
                                  "the probe passed, although it seemed that " + hop.detail());
    } else if (per_flow) {
      hop = diagnose::passed_hop(hop.name(), "the rules admitted the probe");
    }
  }
}

}  // namespace shoal::diagnose
