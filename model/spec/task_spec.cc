#include "model/spec/task_spec.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/template/characters.h"
#include "base/template/template.h"
#include "model/data_ties.h"
#include "model/port.h"
#include "model/project_data.h"
#include "model/settings/ignored_settings.h"
#include "model/settings/service_spec.h"
#include "model/settings/setting.h"
#include "model/spec/container_rules.h"
#include "model/spec/log_config.h"
#include "model/spec/mount_rules.h"
#include "model/spec/runtime.h"
#include "proto/services.pb.h"

namespace shoal {

gotemplate::Value template_data(const TaskContext& context, const std::string& name) {
  using gotemplate::Value;
  const uint32_t slot = context.task.slot;
  const Value labels(Value::Object(context.service_labels.begin(), context.service_labels.end()));
  const Value platform =
      Value::object({{"Architecture", context.architecture}, {"OS", context.os}});
  return Value::object(
      {{"Service", Value::object({{"ID", context.task.service_id.str()},
                                  {"Name", context.service_name},
                                  {"Labels", labels}})},
       {"Node",
        Value::object(
            {{"ID", context.node.str()}, {"Hostname", context.hostname}, {"Platform", platform}})},
       {"Task", Value::object({{"ID", context.task.id.str()},
                               {"Name", name},
                               {"Slot", slot != 0 ? std::to_string(slot) : context.node.str()}})}});
}

namespace {

using gotemplate::Value;

// A container's record is a protobuf message, which cannot be read back with invalid UTF-8 in it.
bool is_protobuf_text(std::string_view text) {
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    if (length == 0 || text[0] == '\0') return false;
    text.remove_prefix(length);
  }
  return true;
}

Status expand_templates(containers::ContainerSpec& spec, const Value& data) {
  // All templates of a task share one budget, because the leader expands them on its main thread.
  gotemplate::Budget budget{.steps = 200'000, .bytes = size_t{8} << 20};
  const auto expand = [&](std::string& text) -> Status {
    if (text.find("{{") == std::string::npos) return ok_status();
    const auto parsed = SHOAL_TRY(gotemplate::Template::parse(text, gotemplate::Dialect::kTask));
    std::string expanded = SHOAL_TRY(parsed.execute(data, budget));
    if (!is_protobuf_text(expanded)) {
      return invalid_argument("template " + gotemplate::excerpt(text) +
                              " produces a null byte or text that is not UTF-8");
    }
    text = std::move(expanded);
    return ok_status();
  };
  SHOAL_TRY(expand(*spec.mutable_hostname()));
  for (std::string& variable : *spec.mutable_env()) SHOAL_TRY(expand(variable));
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    SHOAL_TRY(expand(*mount.mutable_source()));
    SHOAL_TRY(expand(*mount.mutable_target()));
    for (auto& option : *mount.mutable_volume_options()) SHOAL_TRY(expand(option.second));
    for (auto& label : *mount.mutable_volume_labels()) SHOAL_TRY(expand(label.second));
  }
  return ok_status();
}

bool differs_for_each_task(const std::string& name) {
  return name.contains(".Task.ID") || name.contains(".Task.Name");
}

// The managers know a volume only by the options in the service's spec. A device outside /dev is a
// network file system, a tmpfs or a bind mount. A name that differs for each task is never reused.
bool is_lasting_local_volume(const containers::Mount& mount) {
  const std::string& name = mount.source();
  if (mount.type() != "volume" || name.empty()) return false;
  if (!mount.volume_driver().empty() && mount.volume_driver() != "local") return false;
  const auto device = mount.volume_options().find("device");
  if (device != mount.volume_options().end() && !device->second.starts_with("/dev/")) return false;
  return !differs_for_each_task(name);
}

// A server's export is written HOST:PATH for NFS and Ceph, and //HOST/SHARE for CIFS.
bool is_shared_volume(const containers::Mount& mount) {
  if (mount.type() != "volume" || differs_for_each_task(mount.source())) return false;
  if (names_volume_plugin(mount.volume_driver())) return !mount.source().empty();
  const auto device = mount.volume_options().find("device");
  if (device == mount.volume_options().end()) return false;
  const std::string& source = device->second;
  return source.starts_with("//") || (!source.starts_with('/') && source.contains(':'));
}

// Returns the template itself if it is invalid, because no task can then create the volume.
std::string expand_volume(const std::string& volume, const manager::Service& service, uint32_t slot,
                          const manager::Node& node) {
  if (volume.find("{{") == std::string::npos) return volume;
  const manager::Task task{.service_id = service.id, .slot = slot};
  const manager::NodeDescription& host = node.description;
  const TaskContext context{task,          service.spec.name, service.spec.labels, node.id,
                            host.hostname, host.os,           host.architecture};
  containers::ContainerSpec spec;
  spec.add_mounts()->set_source(volume);
  const bool valid = expand_templates(spec, template_data(context, "")).ok() &&
                     check_volume_name(spec.mounts(0).source()).ok();
  return valid ? spec.mounts(0).source() : volume;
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
  spec.set_image_id(task.image_id);
  if (!task.runtime.empty()) set_runtime(task.runtime, spec);
  SHOAL_TRY(expand_templates(spec, template_data(context, spec.name())));
  // The managers start another task in its place; until then its log is there.
  spec.clear_restart();
  spec.clear_auto_remove();
  spec.clear_interactive();
  spec.clear_publish_all();
  spec.clear_networks();
  spec.clear_files();
  for (const manager::FileUse& use : task.files) spec.add_files(use.target);
  return spec;
}

namespace {

Status check_sample_task(const manager::ServiceSpec& spec, const std::string& hostname) {
  const std::string id(kIdLength, 'a');
  const bool global =
      spec.mode == manager::ServiceMode::kGlobal || spec.mode == manager::ServiceMode::kGlobalJob;
  manager::Task sample;
  sample.id = manager::TaskId(id);
  sample.service_id = manager::ServiceId(id);
  sample.node_id = NodeId(id);
  sample.slot = global ? 0 : 1;
  const std::string os = "linux";
  const std::string architecture = "x86_64";
  const TaskContext context{sample,   spec.name, spec.labels, sample.node_id,
                            hostname, os,        architecture};
  const containers::ContainerSpec container = SHOAL_TRY(expand_task_spec(spec.task, context));
  SHOAL_TRY(check_container_spec(container));
  return check_task_networks(spec, container.network_mode());
}

}  // namespace

std::string unapplied_log_setting(const manager::ServiceSpec& spec) {
  services::DockerForm form;
  if (spec.docker_form.find("LogDriver") == std::string::npos ||
      !form.ParseFromString(spec.docker_form))
    return "";
  gotemplate::Value sent;
  for (const services::DockerForm::Override& change : form.overrides()) {
    std::string path;
    for (const std::string& step : change.path()) path += (path.empty() ? "" : ".") + step;
    if (!path.starts_with("TaskTemplate.LogDriver")) continue;
    if (const auto value = JsonInput::parse(change.sent_json())) {
      settings::put_at(sent, path, value->value());
    }
  }
  const auto in = JsonInput::parse(sent.json());
  containers::ContainerSpec stored;
  if (!in || !stored.ParseFromString(spec.task.container) || !stored.log_driver().empty())
    return "";
  const JsonInput driver = (*in)["TaskTemplate"]["LogDriver"];
  LogOptions options;
  for (const auto& [key, text] : driver["Options"].members()) {
    if (!stored.log_options().contains(key)) options[key] = text.string();
  }
  const std::string name = driver["Name"].string();
  std::string setting = log_setting_since_0_3(name, options);
  // The form omits the name json-file if the generated JSON has it too.
  if (setting.empty() && !decode_log_options(name.empty() ? "json-file" : name, options)) {
    return "log configuration";
  }
  return setting;
}

std::string bound_host_path(const containers::Mount& mount) {
  if (mount.type() == "bind") return mount.source();
  const auto device = mount.volume_options().find("device");
  if (device == mount.volume_options().end() || names_volume_plugin(mount.volume_driver()))
    return "";
  return device->second.starts_with("//") ? "" : device->second;
}

manager::ContainerSummary summarize_container(const manager::TaskSpec& task) {
  manager::ContainerSummary out;
  containers::ContainerSpec spec;
  if (!spec.ParseFromString(task.container)) return out;
  out.labels.insert(spec.labels().begin(), spec.labels().end());
  out.network_mode = spec.network_mode();
  out.ignored = settings::ignored_settings(spec, true);
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() == "volume" && !mount.source().empty()) {
      (is_lasting_local_volume(mount) ? out.local_volumes : out.other_volumes)
          .insert(mount.source());
    }
    if (mount.type() == "bind") out.has_bind_mounts = true;
    const std::string path = bound_host_path(mount);
    const bool is_data = manager::is_service_data(path) && !differs_for_each_task(path);
    if (mount.read_only() && is_data) out.read_only_paths.insert(path);
    if (!mount.source().empty() || mount.type() != "volume") {
      out.sourced_targets.insert(clean_path(mount.target()));
    }
    if (mount.type() == "tmpfs" || mount.read_only()) continue;
    // The options of a volume without a name can still lead to shared data, as with NFS.
    const bool anonymous = mount.source().empty() && mount.volume_options().empty();
    (anonymous ? out.has_anonymous_volume : out.has_writable_mount) = true;
    if (is_data) out.data_paths.insert(path);
    if (is_shared_volume(mount)) out.writes_shared_volume = true;
    if (mount.type() == "volume" || manager::is_data_path(path)) out.writes_data = true;
  }
  out.has_device = !spec.devices().empty();
  if (spec.privileged() || !spec.devices().empty()) {
    out.has_bind_mounts = true;
    out.has_writable_mount = true;
  }
  if (!spec.volumes().empty()) out.has_anonymous_volume = true;
  if (spec.has_stop_timeout()) out.stop_grace_period = std::chrono::seconds(spec.stop_timeout());
  out.expand_volume = expand_volume;
  return out;
}

std::string with_slot_settings(const std::string& container, const std::string& hostname,
                               const std::vector<std::string>& existing_paths,
                               const std::vector<std::string>& shared_paths) {
  containers::ContainerSpec spec;
  if (!spec.ParseFromString(container)) return container;
  spec.mutable_shared_paths()->Assign(shared_paths.begin(), shared_paths.end());
  if (spec.hostname().empty() && spec.network_mode() != "host") spec.set_hostname(hostname);
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    if (std::ranges::count(existing_paths, mount.source()) != 0) mount.set_make_source(false);
  }
  return spec.SerializeAsString();
}

std::string with_data_of(const std::string& earlier, const std::string& current) {
  containers::ContainerSpec spec;
  containers::ContainerSpec present;
  if (!spec.ParseFromString(earlier) || !present.ParseFromString(current)) return earlier;
  const auto describe = [](const containers::Mount& mount) {
    const bool lasts =
        mount.type() == "volume" ? !mount.source().empty() : manager::is_data_path(mount.source());
    return manager::MountPlace{mount.source(), mount.target(), lasts && !mount.read_only()};
  };
  const std::string unchanged = settings::deterministic_bytes(spec);
  const std::vector<containers::Mount> mounts = manager::with_data_mounts<containers::Mount>(
      {spec.mounts().begin(), spec.mounts().end()},
      {present.mounts().begin(), present.mounts().end()}, describe);
  spec.mutable_mounts()->Assign(mounts.begin(), mounts.end());
  const std::string adapted = settings::deterministic_bytes(spec);
  return adapted == unchanged ? earlier : adapted;
}

Status check_tasks_can_run(const manager::ServiceSpec& spec) {
  // With the short hostname, a name is too long only if it is too long on every node. The long one
  // suits templates that take a part of the hostname.
  Status status = check_sample_task(spec, "h1");
  if (status || check_sample_task(spec, "sample-node-0001.rack-01.zone-a.example.com")) {
    return ok_status();
  }
  return status;
}

}  // namespace shoal
