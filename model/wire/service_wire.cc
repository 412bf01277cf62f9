#include "model/wire/service_wire.h"

#include <cmath>

#include "model/released_sentences.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/registry_wire.h"

namespace shoal::manager::wire {
namespace {

// Every manager must accept the same specs, so this limit can rise only with the cluster version.
constexpr size_t kMaxDockerForm = kMaxUnknown - 1024;

// Enumerations of both sides have the same order, so that one table serves both ways.
template <typename To, typename From>
Result<To> choice(From value, int most, const char* field) {
  if (static_cast<int>(value) < 0 || static_cast<int>(value) > most) {
    return invalid_argument(std::string(field) + " " + std::to_string(static_cast<int>(value)) +
                            " is not known to this version");
  }
  return static_cast<To>(static_cast<int>(value));
}

Result<uint16_t> port_number(uint32_t value) {
  if (value > UINT16_MAX) return invalid_argument("invalid port " + std::to_string(value));
  return static_cast<uint16_t>(value);
}

Result<TaskState> task_state(uint32_t value) {
  const auto state = static_cast<TaskState>(value);
  if (value > UINT16_MAX || name_of(state) == "unknown") {
    return invalid_argument("unknown task state " + std::to_string(value));
  }
  return state;
}

Result<Duration> duration(int64_t value, const char* field) {
  if (value < 0) return invalid_argument(std::string(field) + " must not be negative");
  return Duration(value);
}

Result<std::vector<std::string>> texts(const google::protobuf::RepeatedPtrField<std::string>& in,
                                       const char* field) {
  return list<std::string>(in, field, kMaxList,
                           [field](const std::string& one) { return text(one, field, kMaxText); });
}

services::Protocol protocol(Protocol value) {
  if (value == Protocol::kUdp) return services::UDP;
  return value == Protocol::kSctp ? services::SCTP : services::TCP;
}

services::Restart to_wire(const Restart& restart) {
  services::Restart out;
  switch (restart.condition) {
    case RestartCondition::kAny:
      out.set_condition(services::Restart::ANY);
      break;
    case RestartCondition::kNone:
      out.set_condition(services::Restart::NONE);
      break;
    case RestartCondition::kOnFailure:
      out.set_condition(services::Restart::ON_FAILURE);
      break;
  }
  out.set_delay(restart.delay.count());
  out.set_most_attempts(restart.most_attempts);
  out.set_window(restart.window.count());
  return out;
}

Result<Restart> from_wire(const services::Restart& restart) {
  Restart out;
  switch (restart.condition()) {
    case services::Restart::ANY:
      out.condition = RestartCondition::kAny;
      break;
    case services::Restart::NONE:
      out.condition = RestartCondition::kNone;
      break;
    case services::Restart::ON_FAILURE:
      out.condition = RestartCondition::kOnFailure;
      break;
    default:
      return invalid_argument("the restart condition is not known to this version");
  }
  out.delay = SHOAL_TRY(duration(restart.delay(), "the restart delay"));
  out.most_attempts = restart.most_attempts();
  out.window = SHOAL_TRY(duration(restart.window(), "the restart window"));
  return out;
}

services::UpdateConfig to_wire(const UpdateConfig& config) {
  services::UpdateConfig out;
  out.set_parallelism(config.parallelism);
  out.set_delay(config.delay.count());
  out.set_monitor(config.monitor.count());
  out.set_on_failure(static_cast<services::UpdateConfig::Action>(config.on_failure));
  out.set_most_failures(config.most_failures);
  out.set_start_first(config.order == UpdateOrder::kStartFirst);
  return out;
}

Result<UpdateConfig> from_wire(const services::UpdateConfig& config) {
  UpdateConfig out;
  out.parallelism = config.parallelism();
  out.delay = SHOAL_TRY(duration(config.delay(), "the update delay"));
  out.monitor = SHOAL_TRY(duration(config.monitor(), "the update monitor"));
  out.on_failure = SHOAL_TRY(choice<FailureAction>(config.on_failure(), 2, "the failure action"));
  out.most_failures = config.most_failures();
  if (!std::isfinite(out.most_failures) || out.most_failures < 0 || out.most_failures > 1) {
    return invalid_argument("the failure ratio must be from 0 to 1");
  }
  out.order = config.start_first() ? UpdateOrder::kStartFirst : UpdateOrder::kStopFirst;
  return out;
}

Result<NetworkUse> from_wire(const services::NetworkUse& use) {
  NetworkUse out;
  out.network = SHOAL_TRY(NetworkId::parse(use.network_id()));
  out.aliases = SHOAL_TRY(texts(use.aliases(), "aliases"));
  out.driver_options = SHOAL_TRY(labels(use.driver_options(), "driver options"));
  return out;
}

services::FileUse to_wire(const FileUse& use) {
  services::FileUse out;
  out.set_file_id(use.file.str());
  out.set_kind(wire::to_wire(use.kind));
  out.set_name(use.name);
  out.set_target(use.target);
  out.set_uid(use.uid);
  out.set_gid(use.gid);
  out.set_mode(use.mode);
  if (use.data_version > 1) out.set_data_version(use.data_version);
  out.set_templated(use.templated);
  return out;
}

Result<FileUse> from_wire(const services::FileUse& use) {
  FileUse out;
  out.file = SHOAL_TRY(TaskFileId::parse(use.file_id()));
  out.kind = SHOAL_TRY(wire::from_wire(use.kind()));
  out.name = SHOAL_TRY(text(use.name(), "the file's name", kMaxText));
  out.target = SHOAL_TRY(text(use.target(), "the file's target", kMaxLabelValue));
  out.uid = use.uid();
  out.gid = use.gid();
  out.mode = use.mode();
  out.data_version = std::max<uint64_t>(use.data_version(), 1);
  out.templated = use.templated();
  return out;
}

Result<std::vector<ServicePort>> ports_from_wire(
    const google::protobuf::RepeatedPtrField<services::Port>& ports) {
  return list<ServicePort>(ports, "ports", kMaxPublished,
                           [](const services::Port& port) { return wire::from_wire(port); });
}

}  // namespace

services::Port to_wire(const ServicePort& port) {
  services::Port out;
  out.set_target(port.target);
  out.set_published(port.published);
  out.set_protocol(protocol(port.protocol));
  out.set_mode(port.mode == PublishMode::kHost ? services::HOST : services::INGRESS);
  if (port.address) out.set_address(port.address->str());
  out.set_prefer_local(port.prefer_local);
  return out;
}

Result<ServicePort> from_wire(const services::Port& port) {
  constexpr Protocol kProtocols[] = {Protocol::kTcp, Protocol::kUdp, Protocol::kSctp};
  ServicePort out;
  out.target = SHOAL_TRY(port_number(port.target()));
  out.published = SHOAL_TRY(port_number(port.published()));
  out.protocol = kProtocols[SHOAL_TRY(choice<size_t>(port.protocol(), 2, "the protocol"))];
  out.mode = SHOAL_TRY(choice<PublishMode>(port.mode(), 1, "the publish mode"));
  out.address = SHOAL_TRY(optionally_parsed<Ip>(port.address(), "the port's address"));
  out.prefer_local = port.prefer_local();
  return out;
}

services::FileKind to_wire(FileKind kind) {
  return kind == FileKind::kConfig ? services::CONFIG : services::SECRET;
}

Result<FileKind> from_wire(services::FileKind kind) {
  return choice<FileKind>(kind, 1, "the kind of a file");
}

services::File to_wire(const TaskFile& file) {
  services::File out;
  out.set_id(file.id.str());
  out.set_kind(to_wire(file.kind));
  out.set_name(file.name);
  out.mutable_labels()->insert(file.labels.begin(), file.labels.end());
  out.set_data(file.data);
  out.set_created_at(file.created_at.nanoseconds);
  out.set_version(file.version);
  out.set_updated_at(file.updated_at.nanoseconds);
  if (file.data_version > 1) out.set_data_version(file.data_version);
  out.set_superseded(file.superseded);
  out.set_rollout_index(file.rollout_index);
  out.set_rollout_at(file.rollout_at.nanoseconds);
  out.set_template_driver(file.template_driver);
  put_unknown(file.unknown, out);
  return out;
}

Result<TaskFile> from_wire(const services::File& file) {
  TaskFile out;
  out.id = SHOAL_TRY(optional_id<TaskFileId>(file.id()));
  out.kind = SHOAL_TRY(from_wire(file.kind()));
  out.name = SHOAL_TRY(text(file.name(), "the file's name", kMaxText));
  out.labels = SHOAL_TRY(labels(file.labels(), "labels"));
  out.data = SHOAL_TRY(text(file.data(), "the file", kMaxFileData));
  out.created_at = {file.created_at()};
  out.version = file.version();
  out.updated_at = {file.updated_at()};
  out.data_version = std::max<uint64_t>(file.data_version(), 1);
  out.superseded = file.superseded();
  out.rollout_index = file.rollout_index();
  out.rollout_at = {file.rollout_at()};
  out.template_driver = SHOAL_TRY(text(file.template_driver(), "the template driver", kMaxText));
  out.unknown = SHOAL_TRY(unknown_of(file));
  return out;
}

services::TaskSpec to_wire(const TaskSpec& spec) {
  services::TaskSpec out;
  out.set_image(spec.image);
  out.set_image_digest(spec.image_digest);
  out.set_image_id(spec.image_id);
  out.set_container(spec.container);
  out.set_runtime(spec.runtime);
  out.set_reserved_nano_cpus(spec.reserved.nano_cpus);
  out.set_reserved_memory(spec.reserved.memory);
  *out.mutable_generic_resources() = to_wire(spec.reserved.generic);
  *out.mutable_restart() = to_wire(spec.restart);
  auto& placement = *out.mutable_placement();
  for (const std::string& each : spec.placement.constraints) placement.add_constraints(each);
  for (const std::string& label : spec.placement.spread) placement.add_spread(label);
  placement.set_most_per_node(spec.placement.most_per_node);
  for (const std::string& platform : spec.placement.platforms) placement.add_platforms(platform);
  for (const NetworkUse& use : spec.networks) {
    auto& network = *out.add_networks();
    network.set_network_id(use.network.str());
    for (const std::string& alias : use.aliases) network.add_aliases(alias);
    network.mutable_driver_options()->insert(use.driver_options.begin(), use.driver_options.end());
  }
  out.set_force(spec.force);
  for (const FileUse& use : spec.files) *out.add_files() = to_wire(use);
  put_unknown(spec.unknown, out);
  return out;
}

Result<TaskSpec> from_wire(const services::TaskSpec& spec) {
  TaskSpec out;
  out.image = SHOAL_TRY(text(spec.image(), "the image", kMaxText));
  out.image_digest = SHOAL_TRY(text(spec.image_digest(), "the image digest", kMaxText));
  out.image_id = SHOAL_TRY(text(spec.image_id(), "the image ID", kMaxText));
  out.container = SHOAL_TRY(text(spec.container(), "the container", kMaxContainer));
  out.runtime = SHOAL_TRY(text(spec.runtime(), "the runtime", kMaxUnknown));
  if (spec.reserved_nano_cpus() < 0 || spec.reserved_memory() < 0) {
    return invalid_argument("a reservation must not be negative");
  }
  out.reserved = {spec.reserved_nano_cpus(), spec.reserved_memory()};
  out.reserved.generic = SHOAL_TRY(from_wire(spec.generic_resources()));
  out.restart = SHOAL_TRY(from_wire(spec.restart()));
  out.placement.constraints = SHOAL_TRY(texts(spec.placement().constraints(), "constraints"));
  out.placement.spread = SHOAL_TRY(texts(spec.placement().spread(), "placement preferences"));
  out.placement.most_per_node = spec.placement().most_per_node();
  out.placement.platforms = SHOAL_TRY(texts(spec.placement().platforms(), "platforms"));
  out.networks =
      SHOAL_TRY(list<NetworkUse>(spec.networks(), "networks", kMaxList,
                                 [](const services::NetworkUse& use) { return from_wire(use); }));
  out.force = spec.force();
  out.files = SHOAL_TRY(list<FileUse>(spec.files(), "files", kMaxList,
                                      [](const services::FileUse& use) { return from_wire(use); }));
  out.unknown = SHOAL_TRY(unknown_of(spec));
  return out;
}

services::ServiceSpec to_wire(const ServiceSpec& spec) {
  services::ServiceSpec out;
  out.set_name(spec.name);
  out.mutable_labels()->insert(spec.labels.begin(), spec.labels.end());
  out.set_mode(static_cast<services::Mode>(spec.mode));
  out.set_replicas(spec.replicas);
  out.set_most_concurrent(spec.most_concurrent);
  *out.mutable_task() = to_wire(spec.task);
  *out.mutable_update() = to_wire(spec.update);
  *out.mutable_rollback() = to_wire(spec.rollback);
  out.set_endpoint_mode(spec.endpoint_mode == EndpointMode::kVip ? services::VIP : services::DNSRR);
  for (const ServicePort& port : spec.ports) *out.add_ports() = to_wire(port);
  out.set_client_affinity(spec.client_affinity);
  out.set_docker_form(spec.docker_form);
  out.set_force_offset(spec.force_offset);
  put_unknown(spec.unknown, out);
  return out;
}

Result<ServiceSpec> from_wire(const services::ServiceSpec& spec) {
  ServiceSpec out;
  out.name = SHOAL_TRY(text(spec.name(), "the service's name", kMaxText));
  out.labels = SHOAL_TRY(labels(spec.labels(), "labels"));
  out.mode = SHOAL_TRY(choice<ServiceMode>(spec.mode(), 3, "the mode"));
  out.replicas = spec.replicas();
  out.most_concurrent = spec.most_concurrent();
  out.task = SHOAL_TRY(from_wire(spec.task()));
  out.update = SHOAL_TRY(from_wire(spec.update()));
  out.rollback = SHOAL_TRY(from_wire(spec.rollback()));
  out.endpoint_mode = SHOAL_TRY(choice<EndpointMode>(spec.endpoint_mode(), 1, "the endpoint mode"));
  out.ports = SHOAL_TRY(ports_from_wire(spec.ports()));
  out.client_affinity = spec.client_affinity();
  out.docker_form = SHOAL_TRY(text(spec.docker_form(), "the Docker form", kMaxDockerForm));
  out.force_offset = spec.force_offset();
  out.unknown = SHOAL_TRY(unknown_of(spec));
  return out;
}

services::UpdateStatus to_wire(const UpdateStatus& status) {
  services::UpdateStatus out;
  out.set_state(static_cast<services::UpdateStatus::State>(status.state));
  out.set_started_at(status.started_at.nanoseconds);
  out.set_completed_at(status.completed_at.nanoseconds);
  out.set_stop_first_reason(status.stop_first_reason);
  out.set_message(status.message);
  out.set_summary(status.summary);
  return out;
}

Result<UpdateStatus> from_wire(const services::UpdateStatus& status) {
  UpdateStatus out;
  out.state = SHOAL_TRY(choice<UpdateState>(status.state(), 6, "the update's state"));
  out.started_at = {status.started_at()};
  out.completed_at = {status.completed_at()};
  out.message = SHOAL_TRY(text(status.message(), "the update's message", kMaxText));
  out.stop_first_reason =
      SHOAL_TRY(text(status.stop_first_reason(), "the update's reason to stop first", kMaxText));
  out.summary = SHOAL_TRY(text(status.summary(), "the update's summary", kMaxText));
  return out;
}

services::Service to_wire(const Service& service) {
  services::Service out;
  out.set_id(service.id.str());
  *out.mutable_spec() = to_wire(service.spec);
  out.set_spec_version(service.spec_version);
  for (const ServicePort& port : service.ports) *out.add_ports() = to_wire(port);
  out.set_revision(service.revision);
  for (const auto& [revision, task] : service.former) {
    auto& former = *out.add_former();
    former.set_revision(revision);
    *former.mutable_task() = to_wire(task);
  }
  if (service.previous) *out.mutable_previous() = to_wire(*service.previous);
  if (service.earlier) *out.mutable_earlier() = to_wire(*service.earlier);
  *out.mutable_update() = to_wire(service.update);
  out.set_created_at(service.created_at.nanoseconds);
  out.set_updated_at(service.updated_at.nanoseconds);
  out.set_version(service.version);
  out.set_stopped(service.stopped);
  out.set_started_at(service.started_at.nanoseconds);
  out.set_files_index(service.files_index);
  out.set_spec_version_before_files(service.spec_version_before_files);
  if (const auto& schedule = service.schedule) {
    out.mutable_schedule()->set_through(schedule->through.nanoseconds);
    out.mutable_schedule()->set_last_run(schedule->last_run.nanoseconds);
    out.mutable_schedule()->set_running(schedule->running);
    out.mutable_schedule()->set_requested(schedule->requested);
  }
  put_unknown(service.unknown, out);
  return out;
}

Result<Service> from_wire(const services::Service& service) {
  Service out;
  out.id = SHOAL_TRY(ServiceId::parse(service.id()));
  out.spec = SHOAL_TRY(from_wire(service.spec()));
  out.spec_version = service.spec_version();
  out.ports = SHOAL_TRY(ports_from_wire(service.ports()));
  out.revision = service.revision();
  SHOAL_TRY(count(static_cast<size_t>(service.former_size()), "former revisions", kMaxFormer));
  for (const auto& former : service.former()) {
    out.former.emplace(former.revision(), SHOAL_TRY(from_wire(former.task())));
  }
  if (service.has_previous()) out.previous = SHOAL_TRY(from_wire(service.previous()));
  if (service.has_earlier()) out.earlier = SHOAL_TRY(from_wire(service.earlier()));
  out.update = SHOAL_TRY(from_wire(service.update()));
  out.created_at = {service.created_at()};
  out.updated_at = {service.updated_at()};
  out.version = service.version();
  for (const auto& credentials : service.registry_credentials()) {
    out.registry_credentials.push_back(SHOAL_TRY(from_wire(credentials)));
  }
  out.stopped = service.stopped();
  out.started_at = {service.started_at()};
  out.files_index = service.files_index();
  out.spec_version_before_files = service.spec_version_before_files();
  if (const auto& schedule = service.schedule(); service.has_schedule()) {
    out.schedule = {
        {schedule.through()}, {schedule.last_run()}, schedule.running(), schedule.requested()};
  }
  out.unknown = SHOAL_TRY(unknown_of(service));
  return out;
}

services::TaskStatus to_wire(const TaskStatus& status) {
  services::TaskStatus out;
  out.set_state(static_cast<uint32_t>(status.state));
  out.set_at(status.at.nanoseconds);
  out.set_running_at(status.running_at.nanoseconds);
  out.set_message(status.message);
  out.set_reason(static_cast<uint32_t>(status.reason));
  out.set_exit_code(status.exit_code);
  out.set_container(status.container);
  out.set_pid(status.pid);
  for (const ServicePort& port : status.ports) *out.add_ports() = to_wire(port);
  out.mutable_anonymous_volumes()->insert(status.anonymous_volumes.begin(),
                                          status.anonymous_volumes.end());
  out.mutable_shared_paths()->Assign(status.shared_paths.begin(), status.shared_paths.end());
  return out;
}

TaskReason reason_of(const services::TaskStatus& status) {
  if (status.reason() != 0) return static_cast<TaskReason>(status.reason());
  return released_reason(static_cast<TaskState>(status.state()), status.message());
}

Result<TaskStatus> from_wire(const services::TaskStatus& status) {
  TaskStatus out;
  out.state = SHOAL_TRY(task_state(status.state()));
  out.at = {status.at()};
  out.running_at = {status.running_at()};
  out.message = SHOAL_TRY(text(status.message(), "the task's message", kMaxText));
  out.reason = reason_of(status);
  out.exit_code = status.exit_code();
  out.container = SHOAL_TRY(text(status.container(), "the task's container", kMaxText));
  out.pid = status.pid();
  SHOAL_TRY(count(static_cast<size_t>(status.ports_size()), "ports of a task", kMaxReportedPorts));
  out.ports = SHOAL_TRY(ports_from_wire(status.ports()));
  SHOAL_TRY(count(status.anonymous_volumes().size(), "volumes of a task", kMaxReportedVolumes));
  out.anonymous_volumes = {status.anonymous_volumes().begin(), status.anonymous_volumes().end()};
  for (const auto& [target, name] : out.anonymous_volumes)
    SHOAL_TRY(text(target + name, "a volume's target and name", 2 * kMaxReportedVolumeText));
  SHOAL_TRY(count(static_cast<size_t>(status.shared_paths_size()), "paths", kMaxReportedVolumes));
  for (const std::string& path : status.shared_paths()) {
    out.shared_paths.push_back(SHOAL_TRY(text(path, "a shared path", kMaxReportedVolumeText)));
  }
  return out;
}

services::Task to_wire(const Task& task) {
  services::Task out;
  out.set_id(task.id.str());
  out.set_service_id(task.service_id.str());
  out.set_revision(task.revision);
  out.set_slot(task.slot);
  out.set_node_id(task.node_id.str());
  out.set_desired(static_cast<uint32_t>(task.desired));
  *out.mutable_status() = to_wire(task.status);
  out.set_attempt(task.attempt);
  out.set_created_at(task.created_at.nanoseconds);
  out.set_version(task.version);
  out.set_move_to(task.move_to.str());
  out.set_move_requested_at(task.move_requested_at.nanoseconds);
  out.set_revocable(task.revocable);
  out.set_stands_in_for(task.stands_in_for.str());
  *out.mutable_generic_resources() = to_wire(task.generic_resources);
  put_unknown(task.unknown, out);
  return out;
}

Result<Task> from_wire(const services::Task& task) {
  Task out;
  out.id = SHOAL_TRY(TaskId::parse(task.id()));
  out.service_id = SHOAL_TRY(ServiceId::parse(task.service_id()));
  out.revision = task.revision();
  out.slot = task.slot();
  out.node_id = SHOAL_TRY(optional_id<NodeId>(task.node_id()));
  out.desired = SHOAL_TRY(task_state(task.desired()));
  out.status = SHOAL_TRY(from_wire(task.status()));
  out.attempt = task.attempt();
  out.created_at = {task.created_at()};
  out.version = task.version();
  out.move_to = SHOAL_TRY(optional_id<NodeId>(task.move_to()));
  out.move_requested_at = {task.move_requested_at()};
  out.revocable = task.revocable();
  out.stands_in_for = SHOAL_TRY(optional_id<NodeId>(task.stands_in_for()));
  out.generic_resources = SHOAL_TRY(from_wire(task.generic_resources()));
  out.unknown = SHOAL_TRY(unknown_of(task));
  return out;
}

}  // namespace shoal::manager::wire
