#include "manager/dispatcher/wire.h"

#include <cstring>

#include "model/spec/task_spec.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"
#include "model/wire/service_messages.h"
#include "model/wire/service_wire.h"

namespace shoal::manager::wire {
namespace {

void put(dispatch::ManagerMessage& out, const Registered& message) {
  out.mutable_registered()->set_session_id(message.session_id);
  out.mutable_registered()->set_heartbeat_period_ms(static_cast<uint32_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(message.heartbeat_period).count()));
  out.mutable_registered()->set_asks_holdings(message.asks_holdings);
}

void put(dispatch::ManagerMessage& out, const ClusterInfo& message) {
  auto& info = *out.mutable_cluster();
  info.set_cluster_id(message.cluster_id.str());
  *info.mutable_node() = to_wire(message.node);
  for (const Node& manager : message.managers) *info.add_managers() = to_wire(manager);
  *info.mutable_gossip_keys() = to_wire(message.gossip_keys);
  info.set_data_path_port(message.data_path_port);
  for (const HostPort& seed : message.gossip_seeds) info.add_gossip_seeds(seed.str());
  for (const NodeId& node : message.removed_nodes) info.add_removed_nodes(node.str());
  info.set_encrypt_by_default(message.encrypt_by_default);
  for (const HealthWarning& warning : message.warnings) *info.add_warnings() = to_wire(warning);
  info.set_root_certificates(message.root_certificates);
  info.set_checking_nat(message.checking_nat);
  info.set_cluster_version(message.cluster_version);
  info.set_encryption_waits_for(message.encryption_waits_for);
}

void put(dispatch::ManagerMessage& out, const Assignments& message) {
  *out.mutable_assignments() = assignments_to_wire(message);
  auto next = out.mutable_assignments()->mutable_tasks()->begin();
  for (const AssignedTask& task : message.tasks) {
    dispatch::AssignedTask& added = *next++;
    if (task.hostname.empty() && task.existing_paths.empty() && task.shared_paths.empty()) continue;
    added.mutable_spec()->set_container(with_slot_settings(task.spec.container, task.hostname,
                                                           task.existing_paths, task.shared_paths));
  }
}

void put(dispatch::ManagerMessage& out, const HeartbeatAck&) { out.mutable_heartbeat_ack(); }

void put(dispatch::ManagerMessage& out, const ReadLogs& message) {
  *out.mutable_read_logs() = to_wire(message);
}

}  // namespace

dispatch::ManagerMessage to_wire(const SessionMessage& message) {
  dispatch::ManagerMessage out;
  std::visit([&out](const auto& value) { put(out, value); }, message);
  return out;
}

dispatch::ManagerMessage to_wire(const Assignments& message) {
  dispatch::ManagerMessage out;
  put(out, message);
  return out;
}

PartPtr encode_part(const Assignments& lists) { return to_part(to_wire(lists)); }

Result<Registration> from_wire(const dispatch::Register& message) {
  Registration out;
  out.description = SHOAL_TRY(from_wire(message.description()));
  out.addresses = SHOAL_TRY(from_wire(message.addresses()));
  constexpr size_t kMaxHostId = 128;
  out.host.host_id = message.host().host_id().substr(0, kMaxHostId);
  out.host.unconfirmed = message.host().unconfirmed();
  out.host.probation = std::chrono::seconds(message.host().probation_seconds());
  out.host.refused = message.host().refused();
  if (!message.has_offered_parts()) return out;
  const std::string& digests = message.offered_parts();
  if (digests.size() % sizeof(PartDigest) != 0 ||
      digests.size() / sizeof(PartDigest) > kMaxOfferedParts) {
    return out;  // The node then gets all of its assignments.
  }
  const char* next = digests.data();
  for (PartDigest& digest : out.offer.emplace(digests.size() / sizeof(PartDigest))) {
    std::memcpy(digest.data(), next, digest.size());
    next += digest.size();
  }
  return out;
}

Result<control::PreviousLease> previous_lease_of(const dispatch::AttachEndpointRequest& message) {
  constexpr size_t kFamilies = 2;
  const auto parse = [](const std::string& text) {
    return parsed<Ip>(text, "a preferred address");
  };
  control::PreviousLease out;
  out.preferred =
      SHOAL_TRY(list<Ip>(message.preferred_addresses(), "preferred addresses", kFamilies, parse));
  out.replaces = SHOAL_TRY(optional_id<EndpointId>(message.replaces()));
  out.confirmed_at = {message.confirmed_at()};
  return out;
}

}  // namespace shoal::manager::wire
