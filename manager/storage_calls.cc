#include "manager/storage_calls.h"

#include <array>
#include <set>
#include <utility>

#include "base/types/format.h"
#include "model/registry.h"
#include "model/settings/service_labels.h"
#include "model/wire/registry_wire.h"
#include "model/wire/service_wire.h"
#include "proto/agent_storage.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

using StorageKind = control::StorageCall::Kind;

void add_needs_of_services(const Store& store, const DataMove& move,
                           agent::ExamineStorageRequest& out) {
  std::set<std::string> images;
  for (const MovedService& moved : move.services) {
    const Service* service = store.service(moved.id);
    if (service == nullptr) continue;
    const ServiceSpec& spec = service->spec;
    const std::string reference = image_to_run(spec.task);
    if (images.insert(reference).second) {
      agent::ExamineStorageRequest::Image& image = *out.add_images();
      image.set_reference(reference);
      const auto login = credentials_for(*service, spec.task.image);
      if (login) *image.mutable_login() = wire::to_wire(*login);
    }
    for (const ServicePort& port : with_port_labels(service->ports, parse_service_labels(spec))) {
      *out.add_ports() = wire::to_wire(port);
    }
  }
}

std::string examination_of(const Store& store, const DataMove& move, const NodeId& node) {
  agent::ExamineStorageRequest out;
  out.set_id(format("{}-{}", move.id, move.version));
  for (const MovedStorage& storage : move.storage) {
    out.add_names(node == move.from ? storage.source : storage.target);
  }
  if (node == move.to && move.stage == DataMove::Stage::kCheck) {
    add_needs_of_services(store, move, out);
  }
  return out.SerializeAsString();
}

std::string storage_step_of(const Store& store, const DataMove& move,
                            const control::StorageCall& call) {
  agent::StorageStep out;
  out.set_move_id(move.id);
  out.mutable_fence()->set_cluster_id(store.cluster()->id.str());
  out.mutable_fence()->set_generation(store.cluster()->generation);
  out.mutable_fence()->set_index(store.applied_index());
  const bool is_source = call.node == move.from;
  const bool marks = call.kind == StorageKind::kMark || call.kind == StorageKind::kUnmark;
  for (const MovedStorage& storage : move.storage) {
    if (marks ? !control::changes_hands(storage) : !storage.copies) continue;
    agent::StorageStep::Item& item = *out.add_items();
    item.set_name(is_source ? storage.source : storage.target);
    item.set_read_only(storage.read_only);
    item.set_replace(storage.replaces);
  }
  const NodeId& peer = is_source ? move.to : move.from;
  out.set_peer_id(peer.str());
  out.set_peer_name(store.node_name(peer));
  return out.SerializeAsString();
}

control::StorageReport read_storage_report(const agent::StorageReport& report) {
  control::StorageReport out{.exists = report.exists(),
                             .has_files = report.has_files(),
                             .bytes = report.bytes(),
                             .inodes = report.inodes(),
                             .file_system = report.file_system(),
                             .free_bytes = report.free_bytes(),
                             .free_inodes = report.free_inodes(),
                             .identity = report.identity(),
                             .fingerprint = report.fingerprint(),
                             .problem = report.problem(),
                             .is_mount_point = report.is_mount_point(),
                             .outdated = report.outdated(),
                             .diverged = report.diverged()};
  for (const agent::StorageReport::Writer& writer : report.writers()) {
    out.writers.push_back({writer.container(), writer.service()});
  }
  return out;
}

}  // namespace

shoal::control::CallNodeRequest storage_request(const Store& store,
                                                const control::StorageCall& call) {
  // They are in the order of StorageCall::Kind.
  const std::array methods = {rpc::kExamineStorage.name, rpc::kSendStorage.name,
                              rpc::kReceiveStorage.name, rpc::kInstallStorage.name,
                              rpc::kMarkStorage.name,    rpc::kUnmarkStorage.name,
                              rpc::kDiscardStorage.name};
  const DataMove& move = store.moves().at(call.move);
  shoal::control::CallNodeRequest out;
  out.set_node_id(call.node.str());
  out.set_method(methods.at(std::to_underlying(call.kind)));
  out.set_request(call.kind == StorageKind::kExamine ? examination_of(store, move, call.node)
                                                     : storage_step_of(store, move, call));
  return out;
}

Result<control::StorageAnswer> storage_answer(const control::StorageCall& call,
                                              const Result<std::string>& response) {
  if (!response) return response.error();
  const bool examines = call.kind == StorageKind::kExamine;
  agent::StorageFindings findings;
  agent::StorageProgress progress;
  if (!(examines ? findings.ParseFromString(*response) : progress.ParseFromString(*response))) {
    return data_loss("its answer cannot be read");
  }
  control::StorageAnswer out{findings.pending() || progress.pending(), progress.bytes()};
  out.notes.assign(progress.notes().begin(), progress.notes().end());
  out.obstacles.assign(findings.obstacles().begin(), findings.obstacles().end());
  for (const agent::StorageReport& report : findings.reports()) {
    out.reports.push_back(read_storage_report(report));
  }
  return out;
}

}  // namespace shoal::manager
