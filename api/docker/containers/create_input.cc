#include "api/docker/containers/create_input.h"

#include <algorithm>
#include <utility>

#include "api/backend/short_mounts.h"
#include "api/docker/containers/network_input.h"
#include "api/docker/containers/spec_input.h"

namespace shoal::api::docker {
namespace {

void append_strings(const JsonInput& in, google::protobuf::RepeatedPtrField<std::string>* out) {
  for (std::string& text : in.strings()) out->Add(std::move(text));
}

void insert_pairs(const JsonInput& in, google::protobuf::Map<std::string, std::string>* out) {
  for (const auto& [key, value] : in.members()) (*out)[key] = value.string();
}

void read_command(const JsonInput& body, CreateInput& out) {
  containers::ContainerSpec& spec = out.spec;
  append_strings(body["Cmd"], spec.mutable_command());
  const JsonInput entrypoint = body["Entrypoint"];
  const std::vector<std::string> words = entrypoint.strings();
  const bool cleared = words.empty() || (words.size() == 1 && words.front().empty());
  spec.set_no_entrypoint(entrypoint.present() && cleared);
  if (!cleared) append_strings(entrypoint, spec.mutable_entrypoint());
  out.needs_image_command = entrypoint.present() && words.empty() && spec.command().empty();
}

void read_config(const JsonInput& body, containers::ContainerSpec& spec) {
  spec.set_image(body["Image"].string());
  spec.set_hostname(body["Hostname"].string());
  spec.set_domainname(body["Domainname"].string());
  spec.set_user(body["User"].string());
  spec.set_working_dir(body["WorkingDir"].string());
  append_strings(body["Env"], spec.mutable_env());
  for (const std::string& variable : spec.env()) {
    if (!variable.empty() && !variable.starts_with('=')) continue;
    body["Env"].reject("invalid environment variable: " + variable.substr(0, 64) +
                       ": the name is missing");
  }
  insert_pairs(body["Labels"], spec.mutable_labels());
  spec.set_tty(body["Tty"].boolean());
  spec.set_open_stdin(body["OpenStdin"].boolean());
  spec.set_stdin_once(body["StdinOnce"].boolean());
  spec.set_attach_stdin(body["AttachStdin"].boolean());
  spec.set_attach_stdout(body["AttachStdout"].boolean());
  spec.set_attach_stderr(body["AttachStderr"].boolean());
  spec.set_stop_signal(body["StopSignal"].string());
  if (const JsonInput timeout = body["StopTimeout"]; timeout.present()) {
    spec.set_stop_timeout(stop_timeout_of(timeout.int64()));
  }
  if (body["Healthcheck"].present()) read_health(body["Healthcheck"], *spec.mutable_health());
  // Tools copy these from an image. They affect only builds and Windows, in Docker too.
  body["OnBuild"].value();
  body["ArgsEscaped"].value();
}

Status read_storage(const JsonInput& body, containers::ContainerSpec& spec) {
  const JsonInput host = body["HostConfig"];
  for (const std::string& text : host["Binds"].strings()) SHOAL_TRY(add_volume_mount(text, spec));
  for (const auto& [target, options] : host["Tmpfs"].string_map()) {
    SHOAL_TRY(add_tmpfs_mount(target, options, spec));
  }
  read_mounts(host["Mounts"], spec);
  for (const auto& volume : body["Volumes"].members()) spec.add_volumes(volume.first);
  append_strings(host["VolumesFrom"], spec.mutable_volumes_from());
  spec.set_read_only(host["ReadonlyRootfs"].boolean());
  if (host["ShmSize"].int64() < 0) host["ShmSize"].reject("SHM size can not be less than 0");
  if (host["ShmSize"].has_value()) spec.mutable_resources()->set_shm_bytes(host["ShmSize"].int64());
  return ok_status();
}

void read_host_access(const JsonInput& host, containers::ContainerSpec& spec) {
  spec.set_privileged(host["Privileged"].boolean());
  append_strings(host["CapAdd"], spec.mutable_cap_add());
  append_strings(host["CapDrop"], spec.mutable_cap_drop());
  append_strings(host["GroupAdd"], spec.mutable_group_add());
  append_strings(host["SecurityOpt"], spec.mutable_security_options());
  append_strings(host["DeviceCgroupRules"], spec.mutable_device_cgroup_rules());
  for (const JsonInput& item : host["Devices"].items()) {
    containers::Device& device = *spec.add_devices();
    device.set_host_path(item["PathOnHost"].string());
    device.set_container_path(item["PathInContainer"].string());
    device.set_permissions(item["CgroupPermissions"].string());
  }
  // An empty list differs from none: it is how clients send systempaths=unconfined.
  if (const JsonInput paths = host["MaskedPaths"]; paths.present()) {
    append_strings(paths, spec.mutable_masked_paths()->mutable_paths());
  }
  if (const JsonInput paths = host["ReadonlyPaths"]; paths.present()) {
    append_strings(paths, spec.mutable_readonly_paths()->mutable_paths());
  }
  spec.set_pid_mode(host["PidMode"].string());
  spec.set_ipc_mode(host["IpcMode"].string());
  spec.set_uts_mode(host["UTSMode"].string());
  spec.set_cgroupns_mode(host["CgroupnsMode"].string());
  spec.set_cgroup_parent(host["CgroupParent"].string());
  insert_pairs(host["Sysctls"], spec.mutable_sysctls());
  insert_pairs(host["Annotations"], spec.mutable_annotations());
  if (spec.annotations().contains("")) {
    host.reject("invalid Annotations: the empty string is not permitted as an annotation key");
  }
}

void read_limits(const JsonInput& host, CreateInput& out) {
  containers::Resources& limits = *out.spec.mutable_resources();
  read_resources(host, limits);
  if (limits.pids() < 0) limits.clear_pids();
  read_ulimits(host["Ulimits"], out.spec);
  const int64_t score = std::clamp<int64_t>(host["OomScoreAdj"].int64(), INT32_MIN, INT32_MAX);
  out.spec.set_oom_score_adj(static_cast<int32_t>(score));
  // Zero is a setting here, and clients send -1 for none.
  if (const JsonInput swappiness = host["MemorySwappiness"];
      swappiness.present() && swappiness.int64() != -1) {
    out.warnings.push_back(swappiness.path() + " is not supported and is ignored");
  }
}

// Reads the fields for which Shoal has no choice to offer.
void read_fixed_choices(const JsonInput& host, containers::ContainerSpec& spec) {
  const auto expect = [&](const char* key, std::initializer_list<std::string_view> values,
                          const char* error) {
    const std::string value = host[key].string();
    if (value.empty()) return;
    if (std::ranges::count(values, value) == 0) host[key].reject(error);
    (*spec.mutable_client_settings())[key] = value;
  };
  expect("Isolation", {"default"}, "invalid isolation on Linux: expected default");
  expect("Runtime", {"runc", "io.containerd.runc.v2"},
         "unknown or invalid runtime name: the only runtime is runc");
  expect("UsernsMode", {"host"}, "invalid user namespace mode: expected host");
  expect("VolumeDriver", {"local"}, "volume plugins are not supported: the only driver is local");
  if (std::string path = host["ContainerIDFile"].string(); !path.empty()) {
    (*spec.mutable_client_settings())["ContainerIDFile"] =
        std::move(path);  // The client writes it.
  }
  if (host["DeviceRequests"].has_value()) {
    host["DeviceRequests"].reject(
        "device requests, such as --gpus, are not supported: pass the device files with --device");
  }
  if (host["StorageOpt"].has_value()) {
    host["StorageOpt"].reject(
        "storage options are not supported, because Shoal sets no disk quotas: use a read-only "
        "root file system and a tmpfs with a size");
  }
}

}  // namespace

uint32_t stop_timeout_of(int64_t seconds) {
  return seconds < 0 || seconds > kNoStopTimeout ? kNoStopTimeout : static_cast<uint32_t>(seconds);
}

Result<CreateInput> read_create_input(const JsonInput& body) {
  if (!body.present()) {
    return invalid_argument("config cannot be empty in order to create a container");
  }
  CreateInput out;
  containers::ContainerSpec& spec = out.spec;
  const JsonInput host = body["HostConfig"];
  read_config(body, spec);
  read_command(body, out);
  SHOAL_TRY(read_storage(body, spec));
  read_host_access(host, spec);
  read_limits(host, out);
  read_fixed_choices(host, spec);
  SHOAL_TRY(read_networking(body, spec, out.warnings));
  spec.set_init(host["Init"].boolean());
  spec.set_auto_remove(host["AutoRemove"].boolean());
  read_restart_policy(host["RestartPolicy"], *spec.mutable_restart());
  const JsonInput log = host["LogConfig"];
  if (const std::string driver = log["Type"].string(); !is_log_driver(driver)) {
    // Clients compare this whole message.
    return invalid_argument("logger: no log driver named '" + driver + "' is registered");
  }
  read_log_config(log["Type"], log["Config"], spec, out.warnings);
  if (const std::vector<JsonInput> size = host["ConsoleSize"].items(); size.size() == 2) {
    spec.set_console_height(size[0].uint32());
    spec.set_console_width(size[1].uint32());
  }
  SHOAL_TRY(body.status());
  warn_of_unread(body, out.warnings);
  return out;
}

}  // namespace shoal::api::docker
