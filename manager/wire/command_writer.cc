// Writes the operation of a command. command_wire.cc reads it.
#include "manager/wire/store_messages.h"
#include "manager/wire/store_wire.h"
#include "model/released_sentences.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/copy_wire.h"
#include "model/wire/registry_wire.h"
#include "model/wire/release_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::manager::wire {
namespace {

void put(store::Command& out, const InitCluster& op) {
  *out.mutable_init_cluster()->mutable_cluster() = to_wire(op.cluster);
  *out.mutable_init_cluster()->mutable_node() = to_wire(op.node);
}
void put(store::Command& out, const CreateNetwork& op) {
  out.mutable_create_network()->set_id(op.id.str());
  *out.mutable_create_network()->mutable_spec() = to_wire(op.spec);
  for (const Prefix& route : op.avoid) out.mutable_create_network()->add_avoid(route.str());
  if (op.first_vni) out.mutable_create_network()->set_first_vni(op.first_vni->value);
}
void put(store::Command& out, const RemoveNetwork& op) {
  out.mutable_remove_network()->set_id(op.id.str());
}
void put(store::Command& out, const UpdateNetwork& op) {
  out.mutable_update_network()->set_id(op.id.str());
  out.mutable_update_network()->set_expected_version(op.expected_version);
  *out.mutable_update_network()->mutable_update() = to_wire(op.update);
}
void put(store::Command& out, const AttachEndpoint& op) {
  auto* message = out.mutable_attach_endpoint();
  message->set_id(op.id.str());
  message->set_network_id(op.network_id.str());
  message->set_node_id(op.node_id.str());
  *message->mutable_spec() = to_wire(op.spec);
}
void put(store::Command& out, const DetachEndpoint& op) {
  out.mutable_detach_endpoint()->set_id(op.id.str());
  out.mutable_detach_endpoint()->set_node_id(op.node_id.str());
}
void put(store::Command& out, const RenameEndpoint& op) {
  out.mutable_rename_endpoint()->set_id(op.id.str());
  out.mutable_rename_endpoint()->set_node_id(op.node_id.str());
  out.mutable_rename_endpoint()->set_name(op.name);
}
void put(store::Command& out, const CreateNode& op) {
  *out.mutable_create_node()->mutable_node() = to_wire(op.node);
}
void put(store::Command& out, const UpdateNode& op) {
  auto* message = out.mutable_update_node();
  message->set_id(op.id.str());
  if (op.spec) *message->mutable_spec() = to_wire(*op.spec);
  if (op.description) *message->mutable_description() = to_wire(*op.description);
  if (op.addresses) *message->mutable_addresses() = to_wire(*op.addresses);
  if (op.status) *message->mutable_status() = to_wire(*op.status);
  if (op.raft_id) {
    message->set_raft_id(*op.raft_id);
    message->set_clear_raft_id(*op.raft_id == 0);
  }
  if (op.certified_role) message->set_certified_role(to_wire(*op.certified_role));
  message->set_expected_version(op.expected_version);
}
void put(store::Command& out, const RemoveNode& op) {
  out.mutable_remove_node()->set_id(op.id.str());
  out.mutable_remove_node()->set_force(op.force);
}
void put(store::Command& out, const RotateJoinToken& op) {
  out.mutable_rotate_join_token()->set_role(to_wire(op.role));
  out.mutable_rotate_join_token()->set_secret(op.secret);
}
void put(store::Command& out, const RotateGossipKey& op) {
  out.mutable_rotate_gossip_key()->set_id(op.key.id);
  out.mutable_rotate_gossip_key()->set_key(op.key.key);
}
void put(store::Command& out, const SetUnlockKey& op) {
  out.mutable_set_unlock_key()->set_key(op.key);
}
void put(store::Command& out, const SetHeartbeat& op) {
  out.mutable_set_heartbeat()->set_period_ms(static_cast<uint32_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(op.period).count()));
}
void put(store::Command& out, const StartCaRotation& op) {
  auto* message = out.mutable_start_ca_rotation();
  message->set_old_root_certificate(op.old_root_certificate);
  *message->mutable_rotation() = to_wire(op.rotation);
  message->set_node_certificate_validity(op.node_certificate_validity.count());
}
void put(store::Command& out, const FinishCaRotation& op) {
  auto* message = out.mutable_finish_ca_rotation();
  message->set_new_root_certificate(op.new_root_certificate);
  message->set_worker_secret(op.worker_secret);
  message->set_manager_secret(op.manager_secret);
}
void put(store::Command& out, const SetCertificateGrace& op) {
  out.mutable_set_certificate_grace()->set_period(op.period.count());
}
void put(store::Command& out, const RecordCopies& op) {
  *out.mutable_record_copies() = to_wire(NodeCopies{op.node, op.copies});
}
void put(store::Command& out, const RaiseClusterVersion& op) {
  out.mutable_raise_cluster_version()->set_version(op.version);
}
void put(store::Command& out, const CreateService& op) {
  out.mutable_create_service()->set_id(op.id.str());
  *out.mutable_create_service()->mutable_spec() = to_wire(op.spec);
  put_credentials(op.registry_credentials, *out.mutable_create_service());
  out.mutable_create_service()->set_ingress_vip(op.ingress_vip);
  *out.mutable_create_service()->mutable_slots() = to_wire(op.slots);
  out.mutable_create_service()->set_scheduled(op.scheduled);
  out.mutable_create_service()->set_stopped(op.stopped);
}
void put_relocation(store::RelocateServices::Service& out, const ServiceRelocation& service) {
  out.set_id(service.id.str());
  out.set_version(service.version);
  out.mutable_labels()->insert(service.labels.begin(), service.labels.end());
  out.mutable_constraints()->Assign(service.constraints.begin(), service.constraints.end());
  out.set_stopped(service.stopped);
}
void put(store::Command& out, const UpdateService& op) {
  auto* message = out.mutable_update_service();
  for (const ServiceRelocation& each : op.followers) {
    put_relocation(*message->add_followers(), each);
  }
  message->set_id(op.id.str());
  message->set_spec_version(op.spec_version);
  message->set_rollback(op.rollback);
  put_credentials(op.registry_credentials, *message);
  message->set_adapted(op.adapted);
  if (!op.rollback || op.adapted) *message->mutable_spec() = to_wire(op.spec);
  message->set_ingress_vip(op.ingress_vip);
  message->set_new_revision(op.new_revision);
  message->set_automatic(op.automatic);
  message->set_keeps_earlier(op.keeps_earlier);
  message->set_to_earlier(op.to_earlier);
  message->set_schedule(static_cast<uint32_t>(op.schedule));
  message->set_run_state(static_cast<uint32_t>(op.run_state));
  message->set_decided_on(op.decided_on);
  message->set_decided_at(op.decided_at.nanoseconds);
  message->set_rollback_message(op.rollback_message);
  *message->mutable_slots() = to_wire(op.slots);
}
void put(store::Command& out, const RemoveService& op) {
  out.mutable_remove_service()->set_id(op.id.str());
  out.mutable_remove_service()->set_keeps_releases(op.keeps_releases);
  out.mutable_remove_service()->set_releases_names(op.releases_names);
}
void put(store::Command& out, const RelocateServices& op) {
  auto* message = out.mutable_relocate_services();
  for (const ServiceRelocation& each : op.services) put_relocation(*message->add_services(), each);
  if (op.move) *message->mutable_move() = to_wire(*op.move);
  *message->mutable_slots() = to_wire(op.slots);
}
void put(store::Command& out, const RecordRelease& op) {
  *out.mutable_record_release() = to_wire(op);
}
void put(store::Command& out, const ChangeTasks& op) {
  auto* message = out.mutable_change_tasks();
  message->set_service_id(op.service.str());
  message->set_revision(op.revision);
  for (const PlacedTask& placed : op.create) {
    auto* task = message->add_create();
    task->set_id(placed.id.str());
    task->set_slot(placed.slot);
    task->set_attempt(placed.attempt);
    task->set_node_id(placed.node.str());
    task->set_message(placed.message);
    task->set_reason(static_cast<uint32_t>(placed.reason));
    task->set_predecessor(placed.predecessor.str());
    task->set_ready(placed.ready);
    task->set_note(placed.note);
    task->set_stands_in_for(placed.stands_in_for.str());
    *task->mutable_generic_resources() = to_wire(placed.generic_resources);
  }
  for (const TaskId& id : op.stop) message->add_stop(id.str());
  for (const TaskId& id : op.remove) message->add_remove(id.str());
  for (const TaskId& id : op.forget) message->add_forget(id.str());
  for (const TaskId& id : op.start) message->add_start(id.str());
  for (const TaskId& id : op.adopt) message->add_adopt(id.str());
  for (const TaskId& id : op.evict) message->add_evict(id.str());
  for (const TaskId& id : op.keep) message->add_keep(id.str());
  *message->mutable_slots() = to_wire(op.slots);
  if (op.update) *message->mutable_update() = to_wire(*op.update);
}
void put(store::Command& out, const RecordSlots& op) {
  *out.mutable_record_slots()->mutable_slots() = to_wire(op.slots);
}
void put(store::Command& out, const RecoverNode& op) {
  auto* message = out.mutable_recover_node();
  message->set_id(op.id.str());
  if (op.recovery) *message->mutable_recovery() = to_wire(*op.recovery);
  for (const Quarantined& each : op.quarantined) {
    *message->add_quarantined() = to_wire(Object(each)).quarantined();
  }
}
void put(store::Command& out, const MoveTasks& op) {
  auto* message = out.mutable_move_tasks();
  for (const TaskMove& move : op.moves) {
    auto* added = message->add_moves();
    added->set_id(move.id.str());
    added->set_to(move.to.str());
  }
}
void put(store::Command& out, const ReportTasks& op) {
  out.mutable_report_tasks()->set_node_id(op.node.str());
  for (const TaskReport& report : op.reports) {
    auto* message = out.mutable_report_tasks()->add_reports();
    message->set_id(report.id.str());
    *message->mutable_status() = to_wire(report.status);
  }
  for (const TaskId& id : op.keep_addresses) {
    out.mutable_report_tasks()->add_keep_addresses(id.str());
  }
}

void put(store::Command& out, const CreateFile& op) {
  *out.mutable_create_file()->mutable_file() = to_wire(op.file);
}
void put(store::Command& out, const RemoveFile& op) {
  out.mutable_remove_file()->set_id(op.id.str());
}
void put(store::Command& out, const RetireNetwork& op) {
  out.mutable_retire_network()->set_id(op.id.str());
}
void put(store::Command& out, const SetFileLabels& op) {
  auto* message = out.mutable_set_file_labels();
  message->set_id(op.id.str());
  message->set_expected_version(op.expected_version);
  message->mutable_labels()->insert(op.labels.begin(), op.labels.end());
}
void put(store::Command& out, const SetFileData& op) {
  auto* message = out.mutable_set_file_data();
  message->set_id(op.id.str());
  message->set_expected_version(op.expected_version);
  message->mutable_labels()->insert(op.labels.begin(), op.labels.end());
  message->set_data(op.data);
  message->set_deferred(op.deferred);
}
void put(store::Command& out, const SetClusterSettings& op) {
  auto* message = out.mutable_set_cluster_settings();
  message->set_expected_version(op.expected_version);
  *message->mutable_settings() = to_wire(op.settings);
  message->set_heartbeat_period(op.heartbeat_period.count());
  message->set_node_certificate_validity(op.node_certificate_validity.count());
}

}  // namespace

void put_operation(store::Command& message, const Operation& operation) {
  std::visit([&message](const auto& op) { put(message, op); }, operation);
}

}  // namespace shoal::manager::wire
