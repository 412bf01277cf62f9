#include "model/wire/service_messages.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/crypto/crypto.h"
#include "model/weight.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/registry_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::manager::wire {
namespace {

Result<std::vector<Ip>> addresses(const google::protobuf::RepeatedPtrField<std::string>& values) {
  return list<Ip>(values, "addresses", kMaxList,
                  [](const std::string& address) { return Ip::parse(address); });
}

Result<std::vector<ServicePort>> ports(
    const google::protobuf::RepeatedPtrField<services::Port>& values) {
  return list<ServicePort>(values, "ports", kMaxPublished,
                           [](const services::Port& port) { return from_wire(port); });
}

Result<ServiceView::Backend> from_wire(const dispatch::ServiceView::Backend& backend) {
  ServiceView::Backend out;
  out.task = SHOAL_TRY(TaskId::parse(backend.task_id()));
  out.node = SHOAL_TRY(NodeId::parse(backend.node_id()));
  out.weight = std::clamp(backend.weight(), 1U, kMostWeight);
  SHOAL_TRY(count(static_cast<size_t>(backend.addresses_size()), "a task's networks", kMaxList));
  for (const auto& of : backend.addresses()) {
    const NetworkId network = SHOAL_TRY(NetworkId::parse(of.network_id()));
    out.addresses[network] = SHOAL_TRY(addresses(of.addresses()));
  }
  return out;
}

Result<ServiceView::Network> from_wire(const dispatch::ServiceView::Network& network) {
  ServiceView::Network out;
  out.id = SHOAL_TRY(NetworkId::parse(network.network_id()));
  out.aliases = SHOAL_TRY(list<std::string>(
      network.aliases(), "aliases", kMaxList,
      [](const std::string& alias) { return text(alias, "an alias", kMaxText); }));
  out.vips = SHOAL_TRY(addresses(network.vips()));
  return out;
}

void put(const ServiceView::Backend& backend, dispatch::ServiceView::Backend& out) {
  out.set_task_id(backend.task.str());
  out.set_node_id(backend.node.str());
  out.set_weight(backend.weight);
  for (const auto& [network, ips] : backend.addresses) {
    auto& of = *out.add_addresses();
    of.set_network_id(network.str());
    for (const Ip& ip : ips) of.add_addresses(ip.str());
  }
}

}  // namespace

dispatch::AssignedTask to_wire(const AssignedTask& task) {
  dispatch::AssignedTask out;
  *out.mutable_task() = to_wire(task.task);
  *out.mutable_spec() = to_wire(task.spec);
  out.set_service_name(task.service_name);
  out.mutable_service_labels()->insert(task.service_labels.begin(), task.service_labels.end());
  for (const ServicePort& port : task.host_ports) *out.add_host_ports() = to_wire(port);
  out.set_stop(task.stop);
  out.set_wait(task.wait);
  out.set_may_recover(task.may_recover);
  out.set_may_be_unhealthy(task.may_be_unhealthy);
  for (const CopyOrder& order : task.copy_orders) {
    dispatch::CopyOrder& added = *out.add_copy_orders();
    added.set_name(order.name);
    added.set_kind(static_cast<dispatch::CopyOrder::Kind>(order.kind));
    added.set_id(order.id);
    added.set_chosen_at(order.chosen_at.nanoseconds);
    added.set_source(order.source);
  }
  out.set_of_job(task.of_job);
  out.set_keeps_volumes(task.keeps_volumes);
  out.mutable_slot_volumes()->insert(task.slot_volumes.begin(), task.slot_volumes.end());
  out.set_last_container(task.last_container);
  for (const std::string& id : task.earlier_containers) out.add_earlier_containers(id);
  put_credentials(task.registry_credentials, out);
  return out;
}

Result<AssignedTask> from_wire(const dispatch::AssignedTask& task) {
  AssignedTask out;
  out.task = SHOAL_TRY(from_wire(task.task()));
  out.spec = SHOAL_TRY(from_wire(task.spec()));
  out.service_name = SHOAL_TRY(text(task.service_name(), "the service's name", kMaxText));
  out.service_labels = SHOAL_TRY(labels(task.service_labels(), "labels"));
  out.host_ports = SHOAL_TRY(ports(task.host_ports()));
  out.stop = task.stop();
  out.wait = task.wait();
  out.may_recover = task.may_recover();
  out.may_be_unhealthy = task.may_be_unhealthy();
  for (const dispatch::CopyOrder& order : task.copy_orders()) {
    // An unknown kind changes no files, and accepts no outdated copy.
    const auto kind = dispatch::CopyOrder::Kind_IsValid(order.kind())
                          ? static_cast<CopyOrder::Kind>(order.kind())
                          : CopyOrder::Kind::kRecorded;
    out.copy_orders.push_back(
        {order.name(), kind, order.id(), WallTime{order.chosen_at()}, order.source()});
  }
  out.of_job = task.of_job();
  out.keeps_volumes = task.keeps_volumes();
  out.slot_volumes = {task.slot_volumes().begin(), task.slot_volumes().end()};
  out.last_container = SHOAL_TRY(text(task.last_container(), "the last container", kMaxText));
  for (const std::string& id : task.earlier_containers()) {
    out.earlier_containers.push_back(SHOAL_TRY(text(id, "an earlier container", kMaxText)));
  }
  out.registry_credentials = SHOAL_TRY(credentials_in(task));
  return out;
}

dispatch::ServiceView to_wire(const ServiceView& service) {
  dispatch::ServiceView out;
  out.set_id(service.id.str());
  out.set_name(service.name);
  out.set_client_affinity(service.client_affinity);
  if (!service.policy.empty()) *out.mutable_policy() = to_wire(service.policy);
  out.set_stack(service.stack);
  for (const Ip& address : service.floating) out.add_floating(address.str());
  out.set_prefers_local(service.prefers_local);
  for (const ServicePort& port : service.ports) *out.add_ports() = to_wire(port);
  for (const ServiceView::Network& network : service.networks) {
    auto& of = *out.add_networks();
    of.set_network_id(network.id.str());
    for (const std::string& alias : network.aliases) of.add_aliases(alias);
    for (const Ip& vip : network.vips) of.add_vips(vip.str());
  }
  for (const ServiceView::Backend& backend : service.backends) put(backend, *out.add_backends());
  return out;
}

Result<ServiceView> from_wire(const dispatch::ServiceView& service) {
  ServiceView out;
  out.id = SHOAL_TRY(ServiceId::parse(service.id()));
  out.name = SHOAL_TRY(text(service.name(), "the service's name", kMaxText));
  out.client_affinity = service.client_affinity();
  out.policy = SHOAL_TRY(from_wire(service.policy()));
  out.stack = service.stack();
  out.floating = SHOAL_TRY(addresses(service.floating()));
  out.prefers_local = service.prefers_local();
  out.ports = SHOAL_TRY(ports(service.ports()));
  out.networks = SHOAL_TRY(list<ServiceView::Network>(
      service.networks(), "the service's networks", kMaxList,
      [](const dispatch::ServiceView::Network& network) { return from_wire(network); }));
  std::vector<ServiceView::Backend> backends = SHOAL_TRY(list<ServiceView::Backend>(
      service.backends(), "the service's tasks", kMaxBackends,
      [](const dispatch::ServiceView::Backend& backend) { return from_wire(backend); }));
  std::ranges::move(backends, std::inserter(out.backends, out.backends.end()));
  return out;
}

dispatch::BackendEdit to_wire(const BackendEdit& edit) {
  dispatch::BackendEdit out;
  out.set_service_id(edit.service.str());
  if (edit.backend) {
    put(*edit.backend, *out.mutable_backend());
  } else {
    out.set_removed_task(edit.task.str());
  }
  return out;
}

Result<BackendEdit> from_wire(const dispatch::BackendEdit& edit) {
  BackendEdit out;
  out.service = SHOAL_TRY(ServiceId::parse(edit.service_id()));
  if (edit.has_backend()) {
    out.backend = SHOAL_TRY(from_wire(edit.backend()));
    out.task = out.backend->task;
  } else {
    out.task = SHOAL_TRY(TaskId::parse(edit.removed_task()));
  }
  return out;
}

dispatch::Identity to_wire(const EndpointIdentity& identity) {
  dispatch::Identity out;
  out.set_endpoint_id(identity.id.str());
  out.set_network_id(identity.network.str());
  out.set_node_id(identity.node.str());
  out.set_mac(identity.mac.str());
  for (const Ip& address : identity.addresses) out.add_addresses(address.str());
  out.set_service_id(identity.service.str());
  out.set_name(identity.name);
  out.set_ingress(identity.ingress);
  return out;
}

Result<EndpointIdentity> from_wire(const dispatch::Identity& identity) {
  EndpointIdentity out;
  out.id = SHOAL_TRY(EndpointId::parse(identity.endpoint_id()));
  out.network = SHOAL_TRY(NetworkId::parse(identity.network_id()));
  out.node = SHOAL_TRY(NodeId::parse(identity.node_id()));
  out.mac = SHOAL_TRY(Mac::parse(identity.mac()));
  out.addresses = SHOAL_TRY(addresses(identity.addresses()));
  if (!identity.service_id().empty()) {
    out.service = SHOAL_TRY(ServiceId::parse(identity.service_id()));
  }
  out.name = SHOAL_TRY(text(identity.name(), "the endpoint's name", kMaxText));
  out.ingress = identity.ingress();
  return out;
}

dispatch::TaskReports to_wire(const std::vector<TaskReport>& reports) {
  dispatch::TaskReports out;
  for (const TaskReport& report : reports) {
    auto& one = *out.add_reports();
    one.set_task_id(report.id.str());
    *one.mutable_status() = to_wire(report.status);
  }
  return out;
}

Result<std::vector<TaskReport>> from_wire(const dispatch::TaskReports& reports) {
  return list<TaskReport>(reports.reports(), "reports", kMaxBackends,
                          [](const dispatch::TaskReports::Report& report) -> Result<TaskReport> {
                            TaskReport out{SHOAL_TRY(TaskId::parse(report.task_id())), {}};
                            out.status = SHOAL_TRY(from_wire(report.status()));
                            return out;
                          });
}

dispatch::NetworkProgress to_wire(const NetworkProgress& progress) {
  dispatch::NetworkProgress out;
  out.set_network_id(progress.network.str());
  out.set_version(progress.version);
  for (size_t i = 0; i < std::min(progress.unreachable.size(), kMaxUpdateNodes); ++i) {
    out.add_unreachable(progress.unreachable[i].str());
  }
  out.set_problem(printable_text(progress.problem, kMaxText / 2, ""));
  return out;
}

Result<NetworkProgress> from_wire(const dispatch::NetworkProgress& progress) {
  NetworkProgress out;
  out.network = SHOAL_TRY(NetworkId::parse(progress.network_id()));
  out.version = progress.version();
  const auto parse = [](const std::string& id) { return NodeId::parse(id); };
  out.unreachable =
      SHOAL_TRY(list<NodeId>(progress.unreachable(), "unreachable nodes", kMaxUpdateNodes, parse));
  out.problem = printable_text(progress.problem(), kMaxText / 2, "");
  return out;
}

services::LogPosition to_wire(const LogPosition& position) {
  services::LogPosition out;
  out.set_task_id(position.task.str());
  out.set_time(position.time.nanoseconds);
  out.set_lines(position.lines);
  return out;
}

Result<LogPosition> from_wire(const services::LogPosition& position) {
  return LogPosition{
      SHOAL_TRY(TaskId::parse(position.task_id())), {position.time()}, position.lines()};
}

dispatch::ReadLogs to_wire(const ReadLogs& read) {
  dispatch::ReadLogs out;
  out.set_errand(read.subscription);
  for (const ReadLogs::Task& task : read.tasks) {
    auto& one = *out.add_tasks();
    one.set_id(task.id.str());
    one.set_container(task.container);
    if (task.read) *one.mutable_read() = to_wire(*task.read);
  }
  out.set_follow(read.follow);
  if (read.tail) out.set_tail(*read.tail);
  out.set_since(read.since.nanoseconds);
  return out;
}

Result<ReadLogs> from_wire(const dispatch::ReadLogs& read) {
  ReadLogs out;
  out.subscription = read.errand();
  out.tasks = SHOAL_TRY(
      list<ReadLogs::Task>(read.tasks(), "tasks", kMaxBackends,
                           [](const dispatch::ReadLogs::Task& task) -> Result<ReadLogs::Task> {
                             ReadLogs::Task one{SHOAL_TRY(TaskId::parse(task.id())), {}, {}};
                             one.container = SHOAL_TRY(text(task.container(), "id", kMaxText));
                             if (task.has_read()) one.read = SHOAL_TRY(from_wire(task.read()));
                             return one;
                           }));
  out.follow = read.follow();
  if (read.has_tail()) out.tail = read.tail();
  out.since = {read.since()};
  return out;
}

dispatch::Assignments assignments_to_wire(const Assignments& message) {
  dispatch::Assignments set;
  set.set_complete(message.complete);
  set.set_more(message.more);
  set.set_sequence(message.sequence);
  for (const Network& network : message.networks) *set.add_networks() = to_wire(network);
  for (const NetworkId& id : message.removed_networks) set.add_removed_networks(id.str());
  for (const Endpoint& endpoint : message.endpoints) *set.add_endpoints() = to_wire(endpoint);
  for (const EndpointId& id : message.removed_endpoints) set.add_removed_endpoints(id.str());
  for (const Node& node : message.nodes) *set.add_nodes() = to_wire(node);
  for (const NodeId& id : message.removed_nodes) set.add_removed_nodes(id.str());
  for (const AssignedTask& task : message.tasks) *set.add_tasks() = to_wire(task);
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
  return set;
}

PartPtr to_part(const dispatch::ManagerMessage& message) {
  AssignmentPart part;
  part.bytes.resize(message.ByteSizeLong());
  {
    google::protobuf::io::ArrayOutputStream array(part.bytes.data(),
                                                  static_cast<int>(part.bytes.size()));
    google::protobuf::io::CodedOutputStream out(&array);
    out.SetSerializationDeterministic(true);  // It sorts the maps.
    message.SerializeWithCachedSizes(&out);
  }
  const crypto::Sha256 digest = crypto::sha256(as_bytes(part.bytes));
  std::copy_n(digest.begin(), part.digest.size(), part.digest.begin());
  return std::make_shared<const AssignmentPart>(std::move(part));
}

}  // namespace shoal::manager::wire
