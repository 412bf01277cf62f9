#include "worker/host/local/edge_flows.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "vxlan/filter/edge_table.h"
#include "vxlan/filter/elements.h"

namespace shoal::worker {
namespace {

bool is_in_ports(const PortRange& range, uint16_t port) {
  return range.first <= port && port <= range.last;
}

bool publishes_port(const EdgeOwner& owner, const vxlan::EdgeRecord& record) {
  return std::ranges::any_of(owner.ports, [&](const PortBinding& each) {
    return static_cast<uint8_t>(each.protocol) == record.protocol &&
           is_in_ports(each.host, record.port) &&
           (!record.local.is_loopback() || each.host_ip.is_v6());
  });
}

// A client that is routed to the workload's own address asks for the workload's own port.
uint16_t published_port_of(const EdgeOwner& owner, const vxlan::EdgeRecord& record) {
  if (publishes_port(owner, record)) return record.port;
  for (const PortBinding& each : owner.ports) {
    if (static_cast<uint8_t>(each.protocol) != record.protocol || each.is_routed()) continue;
    if (!is_in_ports(each.port, record.port)) continue;
    return static_cast<uint16_t>(record.port - each.port.first + each.host.first);
  }
  return record.port;
}

const EdgeOwner* owner_of_record(const EdgeOwners& owners, const vxlan::TableId& table,
                                 const vxlan::EdgeRecord& record) {
  if (table == vxlan::kMeshPolicyTable) {
    return owners.mesh_owner(record.protocol, {record.local, record.port});
  }
  const auto relays = [&](const auto& item) { return publishes_port(item.second, record); };
  const auto found = record.local.is_loopback() ? std::ranges::find_if(owners.workloads, relays)
                                                : owners.workloads.find(record.local);
  return found == owners.workloads.end() ? nullptr : &found->second;
}

EdgeFlow edge_flow_of(const vxlan::EdgeRecordSet& set, const vxlan::EdgeRecord& record,
                      const EdgeOwner& owner) {
  using enum EdgeFlow::Verdict;
  const EdgeFlow::Verdict verdict = set.verdict == vxlan::EdgeVerdict::kPassed   ? kAllowed
                                    : set.verdict == vxlan::EdgeVerdict::kDenied ? kDenied
                                                                                 : kWouldDeny;
  return {set.outgoing ? EdgeFlow::Direction::kOut : EdgeFlow::Direction::kPublished,
          verdict,
          owner.service,
          owner.endpoint,
          owner.name,
          record.peer,
          record.protocol,
          set.outgoing ? record.port : published_port_of(owner, record)};
}

// A port has a record for each address of the host, and ICMP has one for each type.
std::vector<EdgeFlow> merge_edge_flows(std::vector<EdgeFlow> flows) {
  const auto key = [](const EdgeFlow& each) {
    return std::tie(each.direction, each.verdict, each.service, each.endpoint, each.peer,
                    each.protocol, each.port);
  };
  std::ranges::sort(flows, {}, key);
  std::vector<EdgeFlow> out;
  for (EdgeFlow& each : flows) {
    if (out.empty() || key(out.back()) != key(each)) {
      out.push_back(std::move(each));
    } else {
      out.back().count += each.count;
      out.back().age = std::min(out.back().age, each.age);
    }
  }
  return out;
}

}  // namespace

const EdgeOwner* EdgeOwners::mesh_owner(uint8_t protocol, const HostPort& at) const {
  auto found = mesh.find({protocol, at.port, at.ip});
  if (found == mesh.end()) found = mesh.find({protocol, at.port, std::nullopt});
  return found == mesh.end() ? nullptr : &found->second;
}

Result<EdgeFlows> read_edge_flows(const vxlan::NamespaceFd& host, const EdgeOwners& owners) {
  EdgeFlows out;
  if (owners.empty()) return out;
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open(host));
  for (const vxlan::TableId& table : {vxlan::kEdgeTable, vxlan::kMeshPolicyTable}) {
    for (const vxlan::EdgeRecordSet& set : vxlan::edge_record_sets()) {
      const auto listed = socket.records(table, set.name);
      if (!listed && listed.error().code == ErrorClass::kNotFound) continue;
      if (!listed) return listed.error();
      out.full = out.full || listed->size() >= vxlan::kMaxEdgeRecords;
      for (const vxlan::ElementRecord& each : *listed) {
        const std::optional<vxlan::EdgeRecord> record = vxlan::parse_edge_record(each.key);
        const EdgeOwner* const owner = record ? owner_of_record(owners, table, *record) : nullptr;
        if (!record || owner == nullptr) continue;
        EdgeFlow& flow = out.flows.emplace_back(edge_flow_of(set, *record, *owner));
        flow.count = each.packets;
        const uint64_t left = std::min<uint64_t>(each.expires_ms, vxlan::kEdgeRecordMs);
        flow.age = std::chrono::milliseconds(vxlan::kEdgeRecordMs - left);
      }
    }
  }
  out.flows = merge_edge_flows(std::move(out.flows));
  return out;
}

}  // namespace shoal::worker
