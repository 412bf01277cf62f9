#include "model/spec/task_spec.h"

#include "model/container/placeholders.h"
#include "model/port.h"
#include "model/spec/container_rules.h"

namespace shoal {
namespace {

Placeholders placeholders_of(const TaskContext& context, const std::string& name) {
  const uint32_t slot = context.task.slot;
  Placeholders out = {
      {"Service.ID", context.task.service_id.str()},
      {"Service.Name", context.service_name},
      {"Task.ID", context.task.id.str()},
      {"Task.Name", name},
      {"Task.Slot", slot != 0 ? std::to_string(slot) : context.node.str()},
      {"Node.ID", context.node.str()},
      {"Node.Hostname", context.hostname},
  };
  for (const auto& [key, value] : context.service_labels) out["Service.Labels." + key] = value;
  return out;
}

Status fill(std::string* text, const Placeholders& values) {
  *text = SHOAL_TRY(fill_placeholders(*text, values));
  return ok_status();
}

Status check_task_networks(const manager::ServiceSpec& spec, const std::string& mode) {
  if (!mode.empty() && !spec.task.networks.empty()) {
    return invalid_argument("conflicting options: network " + mode + " excludes other networks");
  }
  for (const manager::ServicePort& port : spec.ports) {
    SHOAL_TRY(parse_port_spec(port_spec_text(port)));
    if (mode.empty() || port.mode != manager::PublishMode::kIngress) continue;
    return invalid_argument("cannot publish an ingress port with --network " + mode +
                            ": remove --publish or use an overlay network");
  }
  return ok_status();
}

}  // namespace

Result<containers::ContainerSpec> expand_task_spec(const manager::TaskSpec& task,
                                                   const TaskContext& context) {
  containers::ContainerSpec spec;
  if (!spec.ParseFromString(task.container)) {
    return invalid_argument("the container of the service is not a valid ContainerSpec message");
  }
  manager::Service service;
  service.spec.name = context.service_name;
  spec.set_name(manager::name_of(service, context.task));
  spec.set_image(task.image);
  const Placeholders values = placeholders_of(context, spec.name());
  SHOAL_TRY(fill(spec.mutable_hostname(), values));
  for (std::string& variable : *spec.mutable_env()) SHOAL_TRY(fill(&variable, values));
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    SHOAL_TRY(fill(mount.mutable_source(), values));
    SHOAL_TRY(fill(mount.mutable_target(), values));
  }
  // The managers start another task in its place; until then its log is there.
  spec.clear_restart();
  spec.clear_auto_remove();
  spec.clear_interactive();
  spec.clear_open_stdin();
  spec.clear_publish_all();
  spec.clear_networks();
  spec.clear_files();
  for (const manager::FileUse& use : task.files) spec.add_files(use.target);
  return spec;
}

Status check_tasks_can_run(const manager::ServiceSpec& spec) {
  const std::string id(kIdLength, 'a');
  const bool global =
      spec.mode == manager::ServiceMode::kGlobal || spec.mode == manager::ServiceMode::kGlobalJob;
  manager::Task sample;
  sample.id = manager::TaskId(id);
  sample.service_id = manager::ServiceId(id);
  sample.node_id = NodeId(id);
  sample.slot = global ? 0 : 1;
  // The hostname is short, so that a name is too long only if it is too long on every node.
  const std::string hostname = "h1";
  const containers::ContainerSpec container = SHOAL_TRY(
      expand_task_spec(spec.task, {sample, spec.name, spec.labels, sample.node_id, hostname}));
  SHOAL_TRY(check_container_spec(container));
  return check_task_networks(spec, container.network_mode());
}

}  // namespace shoal
