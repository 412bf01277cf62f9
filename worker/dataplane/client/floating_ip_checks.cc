#include "worker/dataplane/client/floating_ip_checks.h"

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "vxlan/filter/ingress_table.h"
#include "worker/kernel/firewall_watch.h"

namespace shoal::worker::dataplane {
namespace {

// The firewall is asked about this many ports at most. Any further ones count as open.
constexpr size_t kMaxFirewallFlows = 256;

std::set<Ip> find_unforwarded(const std::map<Ip, std::string>& interfaces) {
  std::map<std::string, bool> read;
  const auto is_off = [&read](const std::string& key) {
    const auto [known, is_new] = read.try_emplace(key);
    if (is_new) {
      const Result<std::string> value = read_file("/proc/sys/net/" + key + "/forwarding", 64);
      known->second = value && value->starts_with('0');
    }
    return known->second;
  };
  // IPv4 forwarding depends on the interface at which a packet arrives.
  const std::string replies = "ipv4/conf/" + std::string(vxlan::kIngressLink);
  std::set<Ip> out;
  for (const auto& [address, name] : interfaces) {
    if (address.is_v4() ? is_off("ipv4/conf/" + name) || is_off(replies)
                        : is_off("ipv6/conf/all")) {
      out.insert(address);
    }
  }
  return out;
}

}  // namespace

FloatingIpChecks::FloatingIpChecks(const NodeId& self) : self_(self) {
  const Result<vxlan::NamespaceFd> host = vxlan::NamespaceFd::open_own();
  if (host) firewall_ = FirewallWatch::of(*host);
}

FloatingIpChecks::~FloatingIpChecks() {
  if (firewall_) firewall_->watch_flows({});
}

const FloatingIpObstacles& FloatingIpChecks::run(const std::vector<const ServiceView*>& services,
                                                 const std::vector<FloatingIpStatus>& statuses,
                                                 MeshCondition mesh,
                                                 const std::set<NodeId>& missing,
                                                 const PeerReach& reach, Instant now) {
  Interfaces interfaces;
  std::set<Ip> held;
  for (const FloatingIpStatus& status : statuses) {
    if (!status.interface.empty()) interfaces.emplace(status.address, status.interface);
    if (status.holder == self_) held.insert(status.address);
  }
  mesh.unforwarded = find_unforwarded(interfaces);
  mesh.firewalled = ask_firewall(services, interfaces);
  FloatingIpObstacles after =
      damper_.update(find_obstacles(services, mesh, missing, reach), held, now);
  log_changes(services, after);
  obstacles_ = std::move(after);
  return obstacles_;
}

std::set<PublishedFlow> FloatingIpChecks::ask_firewall(
    const std::vector<const ServiceView*>& services, const Interfaces& interfaces) {
  if (!firewall_) return {};
  FirewallWatch::Flows flows;
  for (const ServiceView* service : services) {
    for (const Ip& address : service->floating) {
      const auto name = interfaces.find(address);
      if (name == interfaces.end()) continue;
      for (const PublishedFlow& flow : flows_at(address, *service)) {
        if (flows.size() < kMaxFirewallFlows) flows.emplace(flow, name->second);
      }
    }
  }
  firewall_->watch_flows(std::move(flows));
  return firewall_->dropped_flows();
}

void FloatingIpChecks::log_changes(const std::vector<const ServiceView*>& services,
                                   const FloatingIpObstacles& after) const {
  for (const ServiceView* service : services) {
    for (const Ip& address : service->floating) {
      const auto was = obstacles_.find({address, service->id});
      const auto is = after.find({address, service->id});
      const std::string_view before = was == obstacles_.end() ? "" : was->second.reason;
      const std::string_view reason = is == after.end() ? "" : is->second.reason;
      if (reason == before) continue;
      if (reason.empty()) {
        log::info("floating_ip", "this node can serve a floating IP again address={} service={}",
                  address.str(), service->name);
      } else {
        log::info("floating_ip",
                  "this node cannot serve a floating IP address={} service={} reason={}",
                  address.str(), service->name, reason);
      }
    }
  }
}

}  // namespace shoal::worker::dataplane
