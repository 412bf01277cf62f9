#include "worker/host/hostnet/edge_policy.h"

#include <string>
#include <utility>

#include "model/policy/match.h"
#include "vxlan/filter/guard_table.h"
#include "worker/sandbox/endpoint_table.h"

namespace shoal::worker {
namespace {

bool has_edge_policy(const HostEndpoint& endpoint) {
  return !endpoint.policy.text.empty() && !endpoint.desired.port.bridge.empty();
}

std::vector<PortTranslation> translations_of(const std::vector<PortBinding>& bindings) {
  std::set<PortTranslation> out;
  for (const PortBinding& each : bindings) {
    const PortRange& published = each.is_routed() ? each.port : each.host;
    out.insert(
        {static_cast<uint8_t>(each.protocol), published.first, published.last, each.port.first});
  }
  return {out.begin(), out.end()};
}

void add_published_limits(const HostEndpoint& endpoint, AllowLists& lists,
                          std::vector<vxlan::MapElement>& out) {
  const HostPolicy& policy = endpoint.policy;
  AllowListSpec spec{.text = policy.text.published, .audit = policy.text.audit};
  const uint32_t list = lists.use(spec);
  spec.translations = translations_of(policy.ports);
  const uint32_t direct = lists.use(spec);
  for (const Prefix& address : endpoint.desired.addresses) {
    vxlan::add_publisher(address.ip, list, direct, out);
  }
  for (const PortBinding& each : policy.ports) {
    const Ip& at = each.host_ip;
    const bool relayed = each.protocol != PortProtocol::kSctp && !each.is_routed() && at.is_v6() &&
                         (at.is_unspecified() || at.is_loopback());
    for (uint32_t port = each.host.first; relayed && port <= each.host.last; ++port) {
      vxlan::add_limited_port(static_cast<uint8_t>(each.protocol), static_cast<uint16_t>(port),
                              list, out);
    }
  }
}

}  // namespace

std::vector<Ip> bridge_addresses(const vxlan::DesiredEndpoint& endpoint) {
  std::vector<Ip> out = {vxlan::link_local_of(endpoint.mac)};
  for (const Prefix& address : endpoint.addresses) out.push_back(address.ip);
  return out;
}

std::vector<vxlan::MapElement> edge_elements(const HostState& state, AllowLists& lists) {
  std::vector<vxlan::MapElement> out;
  // A workload on several bridges may send from any of its addresses on each.
  struct Workload {
    std::vector<std::string> ports;
    std::vector<Ip> addresses;
  };
  std::map<std::string, Workload> restricted;
  for (const auto& endpoint : state.endpoints) {
    if (!has_edge_policy(*endpoint)) continue;
    const manager::PolicyText& text = endpoint->policy.text;
    if (text.published || text.audit) add_published_limits(*endpoint, lists, out);
    if (!text.out && !text.audit) continue;
    const uint32_t list = lists.use({true, text.out, text.audit, endpoint->policy.name_servers});
    const std::vector<Ip> addresses = bridge_addresses(endpoint->desired);
    for (const Ip& address : addresses) vxlan::add_sender(address, list, out);
    if (text.audit) continue;
    Workload& workload = restricted[space_key(endpoint->space)];
    workload.ports.push_back(vxlan::port_name(endpoint->desired.id));
    workload.addresses.insert(workload.addresses.end(), addresses.begin(), addresses.end());
  }
  for (const auto& [key, workload] : restricted) {
    for (const std::string& port : workload.ports) {
      vxlan::add_pinned_port(port, workload.addresses, out);
    }
  }
  lists.collect(out);
  if (out.empty()) return out;
  for (const vxlan::DesiredHostNetwork& network : *state.networks) {
    for (const Prefix& subnet : network.rules.subnets) vxlan::add_neighbours(subnet, out);
  }
  if (state.cluster_addresses == nullptr) return out;
  for (const Ip& address : *state.cluster_addresses) out.push_back(vxlan::node_element(address));
  return out;
}

EdgePolicy::EdgePolicy() : filter_(vxlan::render_edge_tables(policy::non_internet_ranges())) {}

void EdgePolicy::set_state(const HostState& state, const std::set<EndpointId>& changed) {
  bool stale = !guarded_.empty() &&
               (networks_ != state.networks || cluster_addresses_ != state.cluster_addresses);
  networks_ = state.networks;
  cluster_addresses_ = state.cluster_addresses;
  for (const EndpointId& id : changed) {
    const HostEndpoint* const endpoint = state.endpoint(id);
    const bool guarded = endpoint != nullptr && has_edge_policy(*endpoint);
    if (guarded_.erase(id) > 0 || guarded) stale = true;
    if (guarded) guarded_.insert(id);
  }
  if (!stale) return;
  filter_.want(edge_elements(state, lists_),
               state.cluster_confirmed ? EdgeFilter::Trust::kAll : EdgeFilter::Trust::kNotNodes);
}

}  // namespace shoal::worker
