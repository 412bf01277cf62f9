#include "manager/dispatcher/wire.h"

#include "model/spec/task_spec.h"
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
}

void put(dispatch::ManagerMessage& out, const Assignments& message) {
  auto& set = *out.mutable_assignments();
  set.set_complete(message.complete);
  set.set_more(message.more);
  set.set_sequence(message.sequence);
  for (const Network& network : message.networks) *set.add_networks() = to_wire(network);
  for (const NetworkId& id : message.removed_networks) set.add_removed_networks(id.str());
  for (const Endpoint& endpoint : message.endpoints) *set.add_endpoints() = to_wire(endpoint);
  for (const EndpointId& id : message.removed_endpoints) set.add_removed_endpoints(id.str());
  for (const Node& node : message.nodes) *set.add_nodes() = to_wire(node);
  for (const NodeId& id : message.removed_nodes) set.add_removed_nodes(id.str());
  for (const AssignedTask& task : message.tasks) {
    dispatch::AssignedTask& added = *set.add_tasks() = to_wire(task);
    if (task.hostname.empty() && task.existing_paths.empty()) continue;
    added.mutable_spec()->set_container(
        with_slot_settings(task.spec.container, task.hostname, task.existing_paths));
  }
  for (const TaskId& id : message.removed_tasks) set.add_removed_tasks(id.str());
  for (const ServiceView& service : message.services) *set.add_services() = to_wire(service);
  for (const ServiceId& id : message.removed_services) set.add_removed_services(id.str());
  for (const BackendEdit& edit : message.backend_edits) *set.add_backend_edits() = to_wire(edit);
  set.set_services_round(message.services_round);
  for (const TaskFile& file : message.files) *set.add_files() = to_wire(file);
  for (const TaskFileId& id : message.removed_files) set.add_removed_files(id.str());
  for (const NetworkId& id : message.reset_identities) set.add_reset_identities(id.str());
  for (const EndpointId& id : message.removed_identities) set.add_removed_identities(id.str());
  for (const EndpointIdentity& each : message.identities) *set.add_identities() = to_wire(each);
  set.set_identities_round(message.identities_round);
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

Result<Registration> from_wire(const dispatch::Register& message) {
  Registration out;
  out.description = SHOAL_TRY(from_wire(message.description()));
  out.addresses = SHOAL_TRY(from_wire(message.addresses()));
  constexpr size_t kMaxHostId = 128;
  out.host.host_id = message.host().host_id().substr(0, kMaxHostId);
  out.host.unconfirmed = message.host().unconfirmed();
  out.host.probation = std::chrono::seconds(message.host().probation_seconds());
  out.host.refused = message.host().refused();
  return out;
}

}  // namespace shoal::manager::wire
