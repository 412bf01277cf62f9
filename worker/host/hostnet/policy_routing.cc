#include "worker/host/hostnet/policy_routing.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/model/host_bridge.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/marked_route.h"
#include "worker/kernel/rule_plan.h"

namespace shoal::worker {
namespace {

bool is_routable(const Ip& ip) { return !ip.is_loopback() && !ip.is_link_local(); }

// Returns 0 if the interface is gone.
int ipv4_setting(const std::string& link, const std::string& name) {
  const Result<std::string> text = read_file("/proc/sys/net/ipv4/conf/" + link + "/" + name);
  return text ? parse_number<int>(trim(*text)).value_or(0) : 0;
}

// The kernel applies the larger of the two values.
int effective_ipv4_setting(const std::string& link, const std::string& name) {
  return std::max(ipv4_setting("all", name), ipv4_setting(link, name));
}

Status set_src_valid_mark(const std::string& link, const char* value) {
  return vxlan::write_sysctl("net/ipv4/conf/" + link + "/src_valid_mark", value, true);
}

Status write_link_list(const std::string& path, const std::set<std::string>& links) {
  if (links.empty()) return remove_file(path);
  std::string text;
  for (const std::string& link : links) text += link + "\n";
  return write_file_atomic(path, text, 0600, Outlives::kProcess);
}

struct HostAddressing {
  UplinkFacts facts;
  std::map<Ip, std::string> links;    // the interface of each address
  std::set<std::string> own_bridges;  // those that exist
};

Result<HostAddressing> read_addressing(vxlan::NetlinkSocket& socket, const HostNetworks& networks) {
  HostAddressing out;
  std::set<std::string> own;
  for (const vxlan::DesiredHostNetwork& network : networks) {
    if (network.parent || vxlan::is_host_bridge(network)) continue;
    own.insert(network.rules.bridge);
    std::ranges::copy(network.rules.subnets, std::back_inserter(out.facts.own_bridges));
  }
  out.facts.has_mesh = vxlan::get_link(socket, std::string(vxlan::kIngressLink)).ok();
  for (const auto& [index, address] : SHOAL_TRY(vxlan::dump_addresses(socket))) {
    if (!is_routable(address.ip)) continue;
    // A dump of all links would grow with the number of endpoints.
    const Result<vxlan::Link> link = vxlan::get_link(socket, index);
    if (!link && link.error().code == ErrorClass::kNotFound) continue;
    if (!link) return link.error();
    if (own.contains(link->name)) {
      out.own_bridges.insert(link->name);
      continue;
    }
    out.facts.addresses.push_back(address.ip);
    out.links.emplace(address.ip, link->name);
    if (link->kind == vxlan::LinkKind::kBridge) out.facts.foreign_bridges.push_back(address);
  }
  return out;
}

}  // namespace

Status PolicyRouting::review(const vxlan::NamespaceFd& host, vxlan::NetlinkSocket& socket,
                             const HostNetworks& networks) {
  const PolicyRules present = SHOAL_TRY(vxlan::dump_rules(socket));
  HostAddressing addressing;
  if (has_foreign_routing(present)) addressing = SHOAL_TRY(read_addressing(socket, networks));
  marks_ = addressing.facts.has_mesh || !addressing.facts.own_bridges.empty();
  UplinkPlan plan = marks_ ? plan_uplinks(present, addressing.facts) : UplinkPlan();
  health_.set(std::move(plan.warnings));
  uplinks_ = std::move(plan.uplinks);
  SHOAL_TRY(vxlan::sync_rules(socket, present, plan.rules, is_uplink_rule));
  std::set<std::string> links;
  for (const auto& [address, bits] : uplinks_) {
    if (address.is_v4()) links.insert(addressing.links.at(address));
  }
  // The reverse path of a reply to the host's own uplink address would follow the source rule.
  if (!links.empty()) links.merge(addressing.own_bridges);
  return validate_marks_on(host, links);
}

Status PolicyRouting::validate_marks_on(const vxlan::NamespaceFd& host,
                                        const std::set<std::string>& links) {
  if (!enabled_) {
    const Result<std::string> text = read_file(marker_);
    enabled_.emplace();
    if (text) {
      for (const std::string_view link : split_words(*text, "\n")) enabled_->emplace(link);
    }
  }
  std::set<std::string>& enabled = *enabled_;
  if (links.empty() && enabled.empty()) return ok_status();
  return vxlan::run_in_namespace(host, [&]() -> Status {
    for (const std::string& link : links) {
      const bool strict = effective_ipv4_setting(link, "rp_filter") == 1;
      if (!strict || effective_ipv4_setting(link, "src_valid_mark") != 0) continue;
      enabled.insert(link);
      SHOAL_TRY(write_link_list(marker_, enabled));
      SHOAL_TRY(set_src_valid_mark(link, "1"));
      log::info("host_plane", "enabled src_valid_mark for source routing interface={}", link);
    }
    for (auto link = enabled.begin(); link != enabled.end();) {
      if (links.contains(*link)) {
        ++link;
        continue;
      }
      SHOAL_TRY(set_src_valid_mark(*link, "0"));
      link = enabled.erase(link);
      SHOAL_TRY(write_link_list(marker_, enabled));
    }
    return ok_status();
  });
}

bool PolicyRouting::review_endpoint(const HostEndpoint& endpoint, vxlan::NetlinkSocket& inside) {
  if (endpoint.ports.empty()) return false;
  // The namespace may be ending, which the endpoint's own pass reports.
  const auto addresses = vxlan::dump_addresses(inside);
  if (!addresses.ok()) return false;
  std::set<Ip> published;
  for (const vxlan::PortForward& forward : endpoint.ports) published.insert(forward.to);
  OtherSubnets subnets;
  for (const auto& [index, own] : *addresses) {
    if (!published.contains(own.ip)) continue;
    for (const auto& [other_index, other] : *addresses) {
      if (other_index == index || other.ip.family() != own.ip.family()) continue;
      if (is_routable(other.ip)) subnets.emplace(own.ip, other.network());
    }
  }
  // In this order, a subnet directly follows the one that contains it.
  for (auto outer = subnets.begin(); outer != subnets.end();) {
    const auto next = std::next(outer);
    if (next != subnets.end() && next->first == outer->first &&
        outer->second.contains(next->second)) {
      subnets.erase(next);
    } else {
      outer = next;
    }
  }
  const EndpointId& id = endpoint.desired.id;
  if (subnets.empty()) return other_subnets_.erase(id) > 0;
  return std::exchange(other_subnets_[id], subnets) != subnets;
}

vxlan::ReplyRouting PolicyRouting::table(const HostState& state) {
  std::erase_if(other_subnets_, [&](const auto& entry) {
    const HostEndpoint* const endpoint = state.endpoint(entry.first);
    return endpoint == nullptr || endpoint->ports.empty();
  });
  vxlan::ReplyRouting out{marks_, uplinks_, {}};
  for (const auto& [id, subnets] : other_subnets_) {
    out.other_subnets.insert(subnets.begin(), subnets.end());
  }
  return out;
}

}  // namespace shoal::worker
