#include <type_traits>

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

Result<Operation> read(const store::InitCluster& message) {
  InitCluster op;
  op.cluster = SHOAL_TRY(from_wire(message.cluster()));
  op.node = SHOAL_TRY(from_wire(message.node()));
  return Operation(std::move(op));
}

Result<Operation> read(const store::CreateNetwork& message) {
  CreateNetwork op;
  op.id = SHOAL_TRY(NetworkId::parse(message.id()));
  op.spec = SHOAL_TRY(from_wire(message.spec()));
  op.avoid = SHOAL_TRY(list<Prefix>(message.avoid(), "the routes to avoid", kMaxAvoided,
                                    [](const std::string& route) { return Prefix::parse(route); }));
  if (message.first_vni() != 0) op.first_vni = Vni{message.first_vni()};
  return Operation(std::move(op));
}

Result<Operation> read(const store::AttachEndpoint& message) {
  AttachEndpoint op;
  op.id = SHOAL_TRY(EndpointId::parse(message.id()));
  op.network_id = SHOAL_TRY(NetworkId::parse(message.network_id()));
  op.node_id = SHOAL_TRY(NodeId::parse(message.node_id()));
  op.spec = SHOAL_TRY(from_wire(message.spec()));
  return Operation(std::move(op));
}

Result<Operation> read(const store::DetachEndpoint& message) {
  DetachEndpoint op;
  op.id = SHOAL_TRY(EndpointId::parse(message.id()));
  op.node_id = SHOAL_TRY(optional_id<NodeId>(message.node_id()));
  return Operation(std::move(op));
}

Result<Operation> read(const store::RenameEndpoint& message) {
  RenameEndpoint op;
  op.id = SHOAL_TRY(EndpointId::parse(message.id()));
  op.node_id = SHOAL_TRY(NodeId::parse(message.node_id()));
  op.name = message.name();
  return Operation(std::move(op));
}

Result<Operation> read(const store::UpdateNode& message) {
  UpdateNode op;
  op.id = SHOAL_TRY(NodeId::parse(message.id()));
  if (message.has_spec()) op.spec = SHOAL_TRY(from_wire(message.spec()));
  if (message.has_description()) op.description = SHOAL_TRY(from_wire(message.description()));
  if (message.has_addresses()) op.addresses = SHOAL_TRY(from_wire(message.addresses()));
  if (message.has_status()) op.status = SHOAL_TRY(from_wire(message.status()));
  if (message.clear_raft_id()) {
    op.raft_id = 0;
  } else if (message.raft_id() != 0) {
    op.raft_id = message.raft_id();
  }
  if (message.certified_role() != common::ROLE_UNSPECIFIED) {
    op.certified_role = SHOAL_TRY(from_wire(message.certified_role()));
  }
  op.expected_version = message.expected_version();
  return Operation(std::move(op));
}

Result<Operation> read(const store::SetFileLabels& message) {
  SetFileLabels op;
  op.id = SHOAL_TRY(TaskFileId::parse(message.id()));
  op.expected_version = message.expected_version();
  op.labels = SHOAL_TRY(labels(message.labels(), "labels"));
  return Operation(std::move(op));
}

Result<Operation> read(const store::SetFileData& message) {
  SetFileData op;
  op.id = SHOAL_TRY(TaskFileId::parse(message.id()));
  op.expected_version = message.expected_version();
  op.labels = SHOAL_TRY(labels(message.labels(), "labels"));
  op.data = message.data();
  op.deferred = message.deferred();
  return Operation(std::move(op));
}

Result<Operation> read(const store::SetClusterSettings& message) {
  SetClusterSettings op;
  op.expected_version = message.expected_version();
  op.settings = SHOAL_TRY(from_wire(message.settings()));
  op.heartbeat_period = Duration(message.heartbeat_period());
  op.node_certificate_validity = Duration(message.node_certificate_validity());
  return Operation(std::move(op));
}

Result<Operation> read(const store::RotateJoinToken& message) {
  if (message.secret().size() != kSecretSize) {
    return invalid_argument("a join secret must be 16 bytes long");
  }
  return Operation(RotateJoinToken{SHOAL_TRY(from_wire(message.role())), message.secret()});
}

Result<Operation> read(const store::RotateGossipKey& message) {
  if (message.key().size() != kGossipKeySize) {
    return invalid_argument("a gossip key must be 32 bytes long");
  }
  return Operation(RotateGossipKey{{message.id(), message.key()}});
}

Result<Operation> read(const store::SetUnlockKey& message) {
  if (!message.key().empty() && message.key().size() != kUnlockKeySize) {
    return invalid_argument("an unlock key must be 32 bytes long");
  }
  return Operation(SetUnlockKey{message.key()});
}

Result<Operation> read(const store::StartCaRotation& message) {
  StartCaRotation op;
  op.old_root_certificate =
      SHOAL_TRY(text(message.old_root_certificate(), "the root certificate", kMaxPem));
  op.rotation = SHOAL_TRY(from_wire(message.rotation()));
  op.node_certificate_validity = Duration(message.node_certificate_validity());
  return Operation(std::move(op));
}

Result<Operation> read(const store::FinishCaRotation& message) {
  if (message.worker_secret().size() != kSecretSize ||
      message.manager_secret().size() != kSecretSize) {
    return invalid_argument("a join secret must be 16 bytes long");
  }
  FinishCaRotation op{{}, message.worker_secret(), message.manager_secret()};
  op.new_root_certificate =
      SHOAL_TRY(text(message.new_root_certificate(), "the root certificate", kMaxPem));
  return Operation(std::move(op));
}

Result<Operation> read(const store::CreateService& message) {
  CreateService op;
  op.id = SHOAL_TRY(ServiceId::parse(message.id()));
  op.registry_credentials = SHOAL_TRY(credentials_in(message));
  op.spec = SHOAL_TRY(from_wire(message.spec()));
  op.ingress_vip = message.ingress_vip();
  op.scheduled = message.scheduled();
  op.stopped = message.stopped();
  op.slots = SHOAL_TRY(from_wire(message.slots()));
  return Operation(std::move(op));
}

Result<ServiceRelocation> read_relocation(const store::RelocateServices::Service& service) {
  ServiceRelocation out{SHOAL_TRY(ServiceId::parse(service.id())), service.version()};
  out.labels.insert(service.labels().begin(), service.labels().end());
  out.constraints.assign(service.constraints().begin(), service.constraints().end());
  out.stopped = service.stopped();
  return out;
}

Result<Operation> read(const store::UpdateService& message) {
  UpdateService op;
  for (const store::RelocateServices::Service& service : message.followers()) {
    op.followers.push_back(SHOAL_TRY(read_relocation(service)));
  }
  op.id = SHOAL_TRY(ServiceId::parse(message.id()));
  op.spec_version = message.spec_version();
  op.rollback = message.rollback();
  op.registry_credentials = SHOAL_TRY(credentials_in(message));
  op.adapted = message.adapted();
  if (!op.rollback || op.adapted) op.spec = SHOAL_TRY(from_wire(message.spec()));
  op.ingress_vip = message.ingress_vip();
  op.new_revision = message.new_revision();
  op.automatic = message.automatic();
  op.keeps_earlier = message.keeps_earlier();
  op.to_earlier = message.to_earlier();
  if (message.schedule() > static_cast<uint32_t>(ScheduleStep::kEnd)) {
    return invalid_argument("unknown step of a schedule");
  }
  op.schedule = static_cast<ScheduleStep>(message.schedule());
  if (message.run_state() > static_cast<uint32_t>(RunState::kStopAndUpdate)) {
    return invalid_argument("unknown run state of a service");
  }
  op.run_state = static_cast<RunState>(message.run_state());
  op.decided_on = message.decided_on();
  op.decided_at = {message.decided_at()};
  op.slots = SHOAL_TRY(from_wire(message.slots()));
  op.rollback_message =
      SHOAL_TRY(text(message.rollback_message(), "the rollback's message", kMaxText));
  return Operation(std::move(op));
}

Result<Operation> read(const store::RelocateServices& message) {
  RelocateServices op;
  for (const store::RelocateServices::Service& service : message.services()) {
    op.services.push_back(SHOAL_TRY(read_relocation(service)));
  }
  if (message.has_move()) op.move = SHOAL_TRY(from_wire(message.move()));
  op.slots = SHOAL_TRY(from_wire(message.slots()));
  return Operation(std::move(op));
}

Result<std::vector<TaskId>> task_ids(
    const google::protobuf::RepeatedPtrField<std::string>& values) {
  return list<TaskId>(values, "tasks", kMaxTasks,
                      [](const std::string& id) { return TaskId::parse(id); });
}

Result<Operation> read(const store::ChangeTasks& message) {
  ChangeTasks op;
  op.service = SHOAL_TRY(ServiceId::parse(message.service_id()));
  op.revision = message.revision();
  op.create = SHOAL_TRY(list<PlacedTask>(
      message.create(), "tasks", kMaxTasks,
      [](const store::PlacedTask& task) -> Result<PlacedTask> {
        PlacedTask out{SHOAL_TRY(TaskId::parse(task.id())), task.slot(), task.attempt(), {}, {}};
        out.node = SHOAL_TRY(optional_id<NodeId>(task.node_id()));
        out.message = SHOAL_TRY(text(task.message(), "a task's message", kMaxText));
        out.reason = task.reason() != 0 ? static_cast<TaskReason>(task.reason())
                                        : released_reason(TaskState::kPending, out.message);
        out.predecessor = SHOAL_TRY(optional_id<TaskId>(task.predecessor()));
        out.stands_in_for = SHOAL_TRY(optional_id<NodeId>(task.stands_in_for()));
        out.ready = task.ready();
        out.note = SHOAL_TRY(text(task.note(), "a task's note", kMaxText));
        out.generic_resources = SHOAL_TRY(from_wire(task.generic_resources()));
        return out;
      }));
  op.stop = SHOAL_TRY(task_ids(message.stop()));
  op.remove = SHOAL_TRY(task_ids(message.remove()));
  op.forget = SHOAL_TRY(task_ids(message.forget()));
  op.start = SHOAL_TRY(task_ids(message.start()));
  op.adopt = SHOAL_TRY(task_ids(message.adopt()));
  op.evict = SHOAL_TRY(task_ids(message.evict()));
  op.keep = SHOAL_TRY(task_ids(message.keep()));
  op.slots = SHOAL_TRY(from_wire(message.slots()));
  if (message.has_update()) op.update = SHOAL_TRY(from_wire(message.update()));
  return Operation(std::move(op));
}

Result<Operation> read(const store::MoveTasks& message) {
  const auto read_move = [](const store::MoveTasks::Move& move) -> Result<TaskMove> {
    TaskMove out{SHOAL_TRY(TaskId::parse(move.id())), {}};
    out.to = SHOAL_TRY(optional_id<NodeId>(move.to()));
    return out;
  };
  MoveTasks op;
  op.moves = SHOAL_TRY(list<TaskMove>(message.moves(), "moves", kMaxTasks, read_move));
  return Operation(std::move(op));
}

Result<Operation> read(const store::ReportTasks& message) {
  ReportTasks op;
  op.node = SHOAL_TRY(NodeId::parse(message.node_id()));
  op.reports =
      SHOAL_TRY(list<TaskReport>(message.reports(), "reports", kMaxTasks,
                                 [](const store::TaskReport& report) -> Result<TaskReport> {
                                   TaskReport out{SHOAL_TRY(TaskId::parse(report.id())), {}};
                                   out.status = SHOAL_TRY(from_wire(report.status()));
                                   return out;
                                 }));
  op.keep_addresses = SHOAL_TRY(task_ids(message.keep_addresses()));
  return Operation(std::move(op));
}

Result<Operation> read(const store::RecoverNode& message) {
  RecoverNode op{SHOAL_TRY(NodeId::parse(message.id()))};
  if (message.has_recovery()) op.recovery = recovery_of(message.recovery());
  const auto read_one = [](const store::Quarantined& each) -> Result<Quarantined> {
    Quarantined out{SHOAL_TRY(NetworkId::parse(each.network_id())), {}, {each.until()}};
    out.address = SHOAL_TRY(parsed<Ip>(each.address(), "a quarantined address"));
    return out;
  };
  op.quarantined = SHOAL_TRY(
      list<Quarantined>(message.quarantined(), "addresses", kMaxQuarantinedAtOnce, read_one));
  return Operation(std::move(op));
}

Result<Operation> read(const copies::NodeCopies& message) {
  NodeCopies report = SHOAL_TRY(from_wire(message));
  return Operation(RecordCopies{report.node, std::move(report.copies)});
}

Result<Operation> read(const store::UpdateNetwork& message) {
  UpdateNetwork op;
  op.id = SHOAL_TRY(NetworkId::parse(message.id()));
  op.expected_version = message.expected_version();
  op.update = SHOAL_TRY(from_wire(message.update()));
  return Operation(std::move(op));
}

}  // namespace

Result<Operation> operation_from_wire(const store::Command& message) {
  switch (message.op_case()) {
    case store::Command::kInitCluster:
      return read(message.init_cluster());
    case store::Command::kCreateNetwork:
      return read(message.create_network());
    case store::Command::kUpdateNetwork:
      return read(message.update_network());
    case store::Command::kRecordCopies:
      return read(message.record_copies());
    case store::Command::kRemoveNetwork:
      return Operation(RemoveNetwork{SHOAL_TRY(NetworkId::parse(message.remove_network().id()))});
    case store::Command::kAttachEndpoint:
      return read(message.attach_endpoint());
    case store::Command::kDetachEndpoint:
      return read(message.detach_endpoint());
    case store::Command::kRenameEndpoint:
      return read(message.rename_endpoint());
    case store::Command::kCreateNode:
      return Operation(CreateNode{SHOAL_TRY(from_wire(message.create_node().node()))});
    case store::Command::kUpdateNode:
      return read(message.update_node());
    case store::Command::kRemoveNode:
      return Operation(RemoveNode{SHOAL_TRY(NodeId::parse(message.remove_node().id())),
                                  message.remove_node().force()});
    case store::Command::kRotateJoinToken:
      return read(message.rotate_join_token());
    case store::Command::kRotateGossipKey:
      return read(message.rotate_gossip_key());
    case store::Command::kSetUnlockKey:
      return read(message.set_unlock_key());
    case store::Command::kSetHeartbeat:
      return Operation(
          SetHeartbeat{std::chrono::milliseconds(message.set_heartbeat().period_ms())});
    case store::Command::kStartCaRotation:
      return read(message.start_ca_rotation());
    case store::Command::kFinishCaRotation:
      return read(message.finish_ca_rotation());
    case store::Command::kSetCertificateGrace:
      return Operation(SetCertificateGrace{Duration(message.set_certificate_grace().period())});
    case store::Command::kRaiseClusterVersion:
      return Operation(RaiseClusterVersion{message.raise_cluster_version().version()});
    case store::Command::kCreateService:
      return read(message.create_service());
    case store::Command::kUpdateService:
      return read(message.update_service());
    case store::Command::kRemoveService:
      return Operation(RemoveService{SHOAL_TRY(ServiceId::parse(message.remove_service().id())),
                                     message.remove_service().keeps_releases(),
                                     message.remove_service().releases_names()});
    case store::Command::kRelocateServices:
      return read(message.relocate_services());
    case store::Command::kRecordRelease:
      return Operation(SHOAL_TRY(from_wire(message.record_release())));
    case store::Command::kChangeTasks:
      return read(message.change_tasks());
    case store::Command::kRecordSlots:
      return Operation(RecordSlots{SHOAL_TRY(from_wire(message.record_slots().slots()))});
    case store::Command::kRecoverNode:
      return read(message.recover_node());
    case store::Command::kMoveTasks:
      return read(message.move_tasks());
    case store::Command::kReportTasks:
      return read(message.report_tasks());
    case store::Command::kCreateFile:
      return Operation(CreateFile{SHOAL_TRY(from_wire(message.create_file().file()))});
    case store::Command::kRemoveFile:
      return Operation(RemoveFile{SHOAL_TRY(TaskFileId::parse(message.remove_file().id()))});
    case store::Command::kRetireNetwork:
      return Operation(RetireNetwork{SHOAL_TRY(NetworkId::parse(message.retire_network().id()))});
    case store::Command::kSetFileLabels:
      return read(message.set_file_labels());
    case store::Command::kSetFileData:
      return read(message.set_file_data());
    case store::Command::kSetClusterSettings:
      return read(message.set_cluster_settings());
    case store::Command::OP_NOT_SET:
      break;
  }
  return unimplemented("its operation is not known to this version of shoald: upgrade it");
}

}  // namespace shoal::manager::wire
