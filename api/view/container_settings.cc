#include "api/view/container_settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "model/container/protected_paths.h"
#include "model/port.h"

namespace shoal::cli {
namespace {

constexpr uint32_t kDefaultStopSeconds = 10;
constexpr int64_t kDefaultShmBytes = 64 << 20;
constexpr char kLogDriver[] = "local";

uint32_t stop_seconds(const containers::ContainerSpec& spec) {
  return spec.has_stop_timeout() ? spec.stop_timeout() : kDefaultStopSeconds;
}

// Returns a size in the largest unit that is exact, such as "10m".
std::string exact_size(uint64_t bytes) {
  std::string unit;
  for (const char* larger : {"k", "m", "g"}) {
    if (bytes % 1024 != 0) break;
    bytes /= 1024;
    unit = larger;
  }
  return std::to_string(bytes) + unit;
}

Value ulimits_value(const containers::ContainerSpec& spec) {
  Value out = Value::array();
  for (const containers::Ulimit& limit : spec.ulimits()) {
    out.push(
        Value::object({{"Name", limit.name()}, {"Soft", limit.soft()}, {"Hard", limit.hard()}}));
  }
  return out;
}

Value log_options_value(const containers::ContainerSpec& spec) {
  if (!spec.log_options().empty()) return map_value(spec.log_options());
  Value out = Value::object({});
  if (spec.log_max_files() != 0) out.set("max-file", std::to_string(spec.log_max_files()));
  if (spec.log_max_bytes() != 0) out.set("max-size", exact_size(spec.log_max_bytes()));
  if (!spec.log_tag().empty()) out.set("tag", spec.log_tag());
  return out;
}

Value bind_options_value(const containers::Mount& mount) {
  Value out = Value::object({});
  if (!mount.propagation().empty()) out.set("Propagation", mount.propagation());
  if (mount.long_form()) out.set("CreateMountpoint", true);
  if (mount.bind_recursive() == "disabled") out.set("NonRecursive", true);
  if (mount.bind_recursive() == "writable") out.set("ReadOnlyNonRecursive", true);
  if (mount.bind_recursive() == "readonly") out.set("ReadOnlyForceRecursive", true);
  return out;
}

Value volume_options_value(const containers::Mount& mount) {
  Value out = Value::object({});
  if (mount.no_copy()) out.set("NoCopy", true);
  if (!mount.volume_labels().empty()) out.set("Labels", map_value(mount.volume_labels()));
  if (!mount.volume_driver().empty() || !mount.volume_options().empty()) {
    out.set("DriverConfig", Value::object({{"Name", mount.volume_driver()},
                                           {"Options", map_value(mount.volume_options())}}));
  }
  return out;
}

Value mount_value(const containers::Mount& mount) {
  Value out = Value::object({{"Type", mount.type()},
                             {"Source", mount.anonymous() ? "" : mount.source()},
                             {"Target", mount.target()},
                             {"ReadOnly", mount.read_only()}});
  if (Value bind = bind_options_value(mount); !bind.as_object()->empty()) {
    out.set("BindOptions", std::move(bind));
  }
  if (Value volume = volume_options_value(mount); !volume.as_object()->empty()) {
    out.set("VolumeOptions", std::move(volume));
  }
  if (mount.tmpfs_bytes() != 0 || mount.tmpfs_mode() != 0) {
    out.set("TmpfsOptions",
            Value::object({{"SizeBytes", mount.tmpfs_bytes()}, {"Mode", mount.tmpfs_mode()}}));
  }
  return out;
}

// Docker lists the image's VOLUME paths and each `--volume TARGET` under Config.Volumes.
Value config_volumes_value(const containers::ContainerSpec& spec) {
  std::set<std::string> paths(spec.volumes().begin(), spec.volumes().end());
  for (const containers::Mount& mount : spec.mounts()) {
    const bool listed = paths.contains(mount.target() + "/");
    if (mount.anonymous() && mount.short_form() && !listed) paths.insert(mount.target());
  }
  Value out = Value::object({});
  for (const std::string& path : paths) out.set(path, Value::object({}));
  return out;
}

Value devices_value(const containers::ContainerSpec& spec) {
  Value out = Value::array();
  for (const containers::Device& device : spec.devices()) {
    out.push(Value::object({{"PathOnHost", device.host_path()},
                            {"PathInContainer", device.container_path()},
                            {"CgroupPermissions", device.permissions()}}));
  }
  return out;
}

// Returns the options of a mount as --volume and --tmpfs take them.
std::string short_mount_options(const containers::Mount& mount) {
  if (mount.has_options_text()) return mount.options_text();
  std::string out;
  if (mount.read_only()) out += ",ro";
  if (mount.no_copy()) out += ",nocopy";
  if (!mount.propagation().empty()) out += "," + mount.propagation();
  if (mount.tmpfs_bytes() != 0) out += ",size=" + exact_size(mount.tmpfs_bytes());
  if (mount.tmpfs_mode() != 0) {
    std::array<char, 16> octal{};
    char* end = std::to_chars(octal.begin(), octal.end(), mount.tmpfs_mode(), 8).ptr;
    out += ",mode=" + std::string(octal.data(), end);
  }
  for (const std::string& option : mount.tmpfs_options()) out += "," + option;
  return out.empty() ? out : out.substr(1);
}

// Docker lists --volume under Binds, --tmpfs under Tmpfs and --mount under Mounts.
void set_host_mounts(const containers::ContainerSpec& spec, Value& host_config) {
  Value binds = Value::array();
  Value tmpfs = Value::object({});
  Value mounts = Value::array();
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.inherited()) continue;
    const std::string options = short_mount_options(mount);
    if (mount.long_form() || (!mount.short_form() && !mount.make_source())) {
      mounts.push(mount_value(mount));
    } else if (mount.type() == "tmpfs") {
      tmpfs.set(mount.target(), options);
    } else if (!mount.anonymous()) {
      binds.push(mount.source() + ":" + mount.target() + (options.empty() ? "" : ":" + options));
    }
  }
  host_config.set("Binds", std::move(binds));
  host_config.set("Tmpfs", std::move(tmpfs));
  host_config.set("Mounts", std::move(mounts));
}

// Maps each container port, such as "80/tcp", to the host ports that were requested for it.
using PortBindings = std::map<std::string, Value::Array>;

void add_port_bindings(const std::string& text, PortBindings& bindings) {
  const Result<PortSpec> spec = parse_port_spec(text);
  if (!spec) return;  // An older version stored the mapping without checking it.
  for (size_t i = 0; i < spec->port.size(); ++i) {
    std::string host;
    if (spec->host) {
      host = spec->port.size() == 1 ? spec->host->str() : std::to_string(spec->host->first + i);
    }
    const std::string protocol(manager::to_string(spec->protocol));
    bindings[std::to_string(spec->port.first + i) + "/" + protocol].push_back(
        Value::object({{"HostIp", spec->host_ip ? spec->host_ip->str() : ""}, {"HostPort", host}}));
  }
}

PortBindings port_bindings(const containers::ContainerSpec& spec) {
  PortBindings out;
  for (const containers::Attachment& network : spec.networks()) {
    for (const std::string& text : network.spec().ports()) add_port_bindings(text, out);
  }
  return out;
}

bool has_default_paths(const containers::ContainerSpec& spec) {
  return !spec.privileged() &&
         std::ranges::none_of(spec.security_options(),
                              [](const auto& option) { return option.starts_with("systempaths"); });
}

}  // namespace

Value health_value(const containers::Health& health) {
  Value test = Value::array();
  if (health.none()) test.push("NONE");
  if (!health.test().empty()) test.push(health.shell() ? "CMD-SHELL" : "CMD");
  for (const std::string& word : health.test()) test.push(word);
  Value out = Value::object({{"Test", std::move(test)},
                             {"Interval", health.interval()},
                             {"Timeout", health.timeout()},
                             {"StartPeriod", health.start_period()},
                             {"Retries", health.retries()}});
  if (health.start_interval() != 0) out.set("StartInterval", health.start_interval());
  return out;
}

Value masked_paths_value(const containers::ContainerSpec& spec) {
  if (spec.has_masked_paths()) return list_value(spec.masked_paths().paths());
  return has_default_paths(spec) ? list_value(kMaskedPaths) : Value();
}

Value readonly_paths_value(const containers::ContainerSpec& spec) {
  if (spec.has_readonly_paths()) return list_value(spec.readonly_paths().paths());
  return has_default_paths(spec) ? list_value(kReadOnlyPaths) : Value();
}

Value container_config(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  PortBindings ports = port_bindings(spec);
  for (const std::string& text : spec.exposed()) add_port_bindings(text, ports);
  for (const std::string& text : container.image_ports()) add_port_bindings(text, ports);
  Value exposed = Value::object({});
  for (const auto& port : ports) exposed.set(port.first, Value::object({}));
  Value entrypoint = list_value(spec.entrypoint());
  if (spec.no_entrypoint()) entrypoint.push("");
  return Value::object({{"Hostname", spec.hostname()},
                        {"User", spec.user()},
                        {"Tty", spec.tty()},
                        {"OpenStdin", spec.open_stdin()},
                        {"Env", list_value(spec.env())},
                        {"Cmd", list_value(container.status().command())},
                        {"Image", spec.image()},
                        {"WorkingDir", spec.working_dir()},
                        {"Volumes", config_volumes_value(spec)},
                        {"Labels", map_value(spec.labels())},
                        {"StopSignal", spec.stop_signal()},
                        {"StopTimeout", stop_seconds(spec)},
                        {"Entrypoint", std::move(entrypoint)},
                        {"ExposedPorts", std::move(exposed)},
                        {"Healthcheck", health_value(spec.health())}});
}

Value container_host_config(const containers::ContainerSpec& spec) {
  const bool attached = spec.network_mode().empty() && !spec.networks().empty();
  const common::NameSettings& names = attached ? spec.networks(0).spec().names() : spec.names();
  const containers::Resources& limits = spec.resources();
  constexpr std::array kPolicies = {"no", "on-failure", "always", "unless-stopped"};
  const auto policy = static_cast<size_t>(spec.restart().condition());
  Value bindings = Value::object({});
  for (auto& [port, hosts] : port_bindings(spec)) bindings.set(port, std::move(hosts));
  Value out = Value::object(
      {{"NetworkMode", attached ? spec.networks(0).network() : spec.network_mode()},
       {"AutoRemove", spec.auto_remove()},
       {"Privileged", spec.privileged()},
       {"ReadonlyRootfs", spec.read_only()},
       {"Memory", limits.memory()},
       {"NanoCpus", limits.nano_cpus()},
       {"CpuShares", limits.cpu_shares()},
       {"PidsLimit", limits.pids()},
       {"Ulimits", ulimits_value(spec)},
       {"Init", spec.init()},
       {"RestartPolicy", Value::object({{"Name", kPolicies[std::min(policy, kPolicies.size() - 1)]},
                                        {"MaximumRetryCount", spec.restart().most_retries()}})},
       {"CpusetCpus", limits.cpuset_cpus()},
       {"ShmSize", limits.shm_bytes() > 0 ? limits.shm_bytes() : kDefaultShmBytes},
       {"Sysctls", map_value(spec.sysctls())},
       {"CapAdd", list_value(spec.cap_add())},
       {"CapDrop", list_value(spec.cap_drop())},
       {"Devices", devices_value(spec)},
       {"GroupAdd", list_value(spec.group_add())},
       {"SecurityOpt", list_value(spec.security_options())},
       {"PidMode", spec.pid_mode()},
       {"Dns", list_value(names.servers())},
       {"DnsSearch", list_value(names.search())},
       {"DnsOptions", list_value(names.options())},
       {"ExtraHosts", list_value(names.hosts())},
       {"PortBindings", std::move(bindings)},
       {"PublishAllPorts", spec.publish_all()},
       {"LogConfig", Value::object({{"Type", kLogDriver}, {"Config", log_options_value(spec)}})}});
  set_host_mounts(spec, out);
  return out;
}

Value mount_point_value(const containers::Mount& mount) {
  const bool is_volume = mount.type() == "volume";
  Value out = Value::object({{"Type", mount.type()}});
  if (is_volume) out.set("Name", mount.source());
  out.set("Source", is_volume ? mount.volume_path() : mount.source());
  out.set("Destination", mount.target());
  if (is_volume) out.set("Driver", "local");
  out.set("Mode", mount.short_form() ? short_mount_options(mount) : "");
  out.set("RW", !mount.read_only());
  out.set("Propagation", mount.propagation());
  return out;
}

Value endpoint_settings(const common::EndpointSpec& spec) {
  Value ipam = Value::object({});
  for (const std::string& address : spec.addresses()) {
    ipam.set(address.find(':') == address.npos ? "IPv4Address" : "IPv6Address", address);
  }
  if (!spec.link_local().empty()) ipam.set("LinkLocalIPs", list_value(spec.link_local()));
  return Value::object({{"Aliases", list_value(spec.aliases())},
                        {"IPAMConfig", std::move(ipam)},
                        {"Links", list_value(spec.names().links())},
                        {"MacAddress", spec.mac()},
                        {"DriverOpts", map_value(spec.driver_options())},
                        {"GwPriority", spec.gateway_priority()}});
}

Value task_container_spec(const std::string& image, const containers::ContainerSpec& spec) {
  Value mounts = Value::array();
  for (const containers::Mount& mount : spec.mounts()) mounts.push(mount_value(mount));
  return Value::object(
      {{"Image", image},
       {"Labels", map_value(spec.labels())},
       {"Command", list_value(spec.entrypoint())},
       {"Args", list_value(spec.command())},
       {"Hostname", spec.hostname()},
       {"Env", list_value(spec.env())},
       {"Dir", spec.working_dir()},
       {"User", spec.user()},
       {"Init", spec.init()},
       {"Groups", list_value(spec.group_add())},
       {"TTY", spec.tty()},
       {"ReadOnly", spec.read_only()},
       {"StopSignal", spec.stop_signal()},
       {"StopGracePeriod", int64_t{stop_seconds(spec)} * 1'000'000'000},
       {"Mounts", std::move(mounts)},
       {"Healthcheck", health_value(spec.health())},
       {"Hosts", list_value(spec.names().hosts())},
       {"DNSConfig", Value::object({{"Nameservers", list_value(spec.names().servers())},
                                    {"Search", list_value(spec.names().search())},
                                    {"Options", list_value(spec.names().options())}})},
       {"CapabilityAdd", list_value(spec.cap_add())},
       {"CapabilityDrop", list_value(spec.cap_drop())},
       {"Sysctls", map_value(spec.sysctls())},
       {"Ulimits", ulimits_value(spec)}});
}

Value task_log_driver(const containers::ContainerSpec& spec) {
  return Value::object({{"Name", kLogDriver}, {"Options", log_options_value(spec)}});
}

}  // namespace shoal::cli
