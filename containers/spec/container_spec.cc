#include "containers/spec/container_spec.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ranges>
#include <set>
#include <unordered_map>

#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "containers/host/bind_source.h"
#include "containers/oci/accounts.h"
#include "containers/oci/image_platform.h"
#include "containers/oci/systemd_slice.h"
#include "model/port.h"
#include "model/project_data.h"
#include "model/quote.h"
#include "model/settings/container_table.h"
#include "model/spec/ipv6_sysctls.h"
#include "model/spec/mount_rules.h"
#include "model/spec/security_options.h"

namespace shoal::worker {
namespace {

constexpr char kPath[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

std::string_view key_of(std::string_view variable) {
  return variable.substr(0, variable.find('='));
}

std::vector<std::string> tmpfs_options_of(const containers::Mount& mount) {
  std::array<char, 16> mode{};
  std::to_chars(mode.data(), mode.data() + 15, mount.tmpfs_mode() ? mount.tmpfs_mode() : 01777, 8);
  std::vector<std::string> out = {"nosuid", "nodev", "noexec", std::string("mode=") + mode.data()};
  if (mount.tmpfs_bytes() > 0) out.push_back("size=" + std::to_string(mount.tmpfs_bytes()));
  // A later option overrides an earlier one. crun 1.8 would keep "noexec" in spite of "exec".
  for (const std::string& option : mount.tmpfs_options()) {
    std::erase(out, "no" + option);
    out.push_back(option);
  }
  return out;
}

OciMount oci_mount_of(const containers::Mount& mount) {
  OciMount out{mount.type(), bind_source_of(mount), clean_path(mount.target()), {}};
  if (mount.type() == "tmpfs") {
    out.source = "tmpfs";
    out.options = tmpfs_options_of(mount);
  } else {
    const std::string& recursive = mount.bind_recursive();
    out.options = {recursive == "disabled" ? "bind" : "rbind", bind_propagation_of(mount)};
    // crun 1.8 makes a bind recursive if its propagation is.
    if (recursive == "disabled" && out.options[1].starts_with('r')) out.options[1].erase(0, 1);
    // "ro" alone leaves the mounts below the source writable.
    if (mount.read_only() && recursive != "writable") out.options.emplace_back("rro");
  }
  out.options.emplace_back(mount.read_only() ? "ro" : "rw");
  return out;
}

void set_limits(const containers::Resources& limits, OciContainer& out) {
  out.memory = limits.memory();
  out.memory_swap = limits.memory_swap();
  out.memory_reservation = limits.memory_reservation();
  out.nano_cpus = limits.nano_cpus();
  out.cpu_quota = limits.cpu_quota();
  out.cpu_period = limits.cpu_period();
  out.cpu_shares = limits.cpu_shares();
  out.pids = limits.pids();
  out.cpuset_cpus = limits.cpuset_cpus();
  out.cpuset_mems = limits.cpuset_mems();
  out.shm_bytes = static_cast<uint64_t>(std::max<int64_t>(0, limits.shm_bytes()));
}

void set_host_access(const containers::ContainerSpec& spec, OciContainer& out) {
  out.privileged = spec.privileged();
  out.host_pid = spec.pid_mode() == "host";
  out.host_ipc = spec.ipc_mode() == "host";
  out.no_shm = spec.ipc_mode() == "none";
  out.host_uts = spec.uts_mode() == "host";
  if (const Result<SecurityOptions> security = parse_security_options(spec)) {
    out.unmasked_paths = security->unmasked_paths;
    out.seccomp = security->seccomp;
  }
  const auto paths = [](const containers::PathList& list) {
    return std::vector<std::string>(list.paths().begin(), list.paths().end());
  };
  if (spec.has_masked_paths()) out.masked_paths = paths(spec.masked_paths());
  if (spec.has_readonly_paths()) out.readonly_paths = paths(spec.readonly_paths());
  for (const std::string& text : spec.device_cgroup_rules()) {
    if (const Result<DeviceRule> rule = parse_device_rule(text)) {
      out.device_rules.push_back({rule->type, rule->major, rule->minor, rule->access});
    }
  }
}

// Returns the image's values in the fields that the table of settings names.
containers::ContainerSpec settings_of(const ImageConfig& image) {
  containers::ContainerSpec out;
  out.mutable_env()->Assign(image.env.begin(), image.env.end());
  out.set_user(image.user);
  out.set_working_dir(image.working_dir);
  for (const auto& [key, value] : image.labels) {
    if (!key.starts_with(kTaskLabels)) out.mutable_labels()->insert({key, value});
  }
  // With one that is none it could not be stopped.
  if (parse_signal(image.stop_signal).ok()) out.set_stop_signal(image.stop_signal);
  containers::Health& health = *out.mutable_health();
  const std::vector<std::string>& test = image.health.test;
  if (test.size() > 1 && test.front() != "NONE") {
    health.set_shell(test.front() == "CMD-SHELL");
    health.mutable_test()->Assign(test.begin() + 1, test.end());
  }
  health.set_interval(image.health.interval);
  health.set_timeout(image.health.timeout);
  health.set_start_period(image.health.start_period);
  health.set_start_interval(image.health.start_interval);
  health.set_retries(image.health.retries);
  return out;
}

containers::Health with_default_times(const containers::Health& health) {
  if (health.none()) return health;
  containers::ContainerSpec spec;
  containers::Health& out = *spec.mutable_health() = health;
  if (out.interval() < 0) out.clear_interval();
  if (out.timeout() < 0) out.clear_timeout();
  settings::container_table().apply_defaults(spec);
  return out;
}

// As in Docker, a port that has a mapping already gets no second one.
void publish_image_ports(const ImageConfig& image, common::EndpointSpec& endpoint) {
  std::vector<PortSpec> mapped;
  for (const std::string& text : endpoint.ports()) {
    if (const Result<PortSpec> port = parse_port_spec(text)) mapped.push_back(*port);
  }
  for (const std::string& text : image.exposed) {
    const Result<PortSpec> port = parse_port_spec(text);
    const bool covered = port && std::ranges::any_of(mapped, [&](const PortSpec& other) {
                           return other.protocol == port->protocol &&
                                  other.port.first <= port->port.first &&
                                  port->port.last <= other.port.last;
                         });
    if (!covered) endpoint.add_ports(text);
  }
}

}  // namespace

std::vector<std::string> merge_env(std::vector<std::string> base,
                                   const std::vector<std::string>& env) {
  std::unordered_map<std::string, size_t> places;
  for (size_t i = 0; i < base.size(); ++i) places.emplace(key_of(base[i]), i);
  for (const std::string& variable : env) {
    const auto [place, is_new] = places.emplace(key_of(variable), base.size());
    if (is_new) base.emplace_back();
    // A name without a value removes the variable. Its entry stays empty until the end.
    const bool removes = variable.find('=') == variable.npos;
    base[place->second] = removes ? "" : variable;
    if (removes) places.erase(place);
  }
  std::erase(base, "");
  return base;
}

Result<OciProcess> process_of(const containers::ContainerSpec& spec, const ImageConfig& image) {
  OciProcess out;
  const bool own_entrypoint = !spec.entrypoint().empty() || spec.no_entrypoint();
  if (own_entrypoint) {
    out.args.assign(spec.entrypoint().begin(), spec.entrypoint().end());
  } else {
    out.args = image.entrypoint;
  }
  // The image's command belongs to the image's entrypoint.
  if (!spec.command().empty()) {
    out.args.insert(out.args.end(), spec.command().begin(), spec.command().end());
  } else if (!own_entrypoint) {
    out.args.insert(out.args.end(), image.command.begin(), image.command.end());
  }
  if (out.args.empty()) {
    return invalid_argument(
        "No command specified: the image has no CMD or ENTRYPOINT; add a command after the image "
        "name");
  }
  out.env = {kPath};
  if (!spec.hostname().empty()) out.env.push_back("HOSTNAME=" + spec.hostname());
  if (spec.tty()) out.env.emplace_back("TERM=xterm");
  out.env = merge_env(std::move(out.env), image.env);
  out.env = merge_env(std::move(out.env), {spec.env().begin(), spec.env().end()});
  out.cwd = !spec.working_dir().empty()  ? spec.working_dir()
            : !image.working_dir.empty() ? image.working_dir
                                         : "/";
  out.terminal = spec.tty();
  out.no_new_privileges = SHOAL_TRY(parse_security_options(spec)).no_new_privileges;
  for (const containers::Ulimit& limit : spec.ulimits()) {
    std::string type = "RLIMIT_" + to_uppercase(limit.name());
    // -1, which is none, is the highest number here as for the kernel.
    out.limits.push_back({std::move(type), static_cast<uint64_t>(limit.soft()),
                          static_cast<uint64_t>(limit.hard())});
  }
  out.capabilities =
      SHOAL_TRY(capabilities({spec.cap_add().begin(), spec.cap_add().end()},
                             {spec.cap_drop().begin(), spec.cap_drop().end()}, spec.privileged()));
  return out;
}

OciContainer container_of(const containers::ContainerSpec& spec, OciProcess process,
                          const std::string& files, bool all_groups) {
  OciContainer out;
  out.process = std::move(process);
  out.hostname = spec.hostname();
  out.read_only = spec.read_only();
  out.oom_score_adj = spec.oom_score_adj();
  out.annotations.insert(spec.annotations().begin(), spec.annotations().end());
  set_host_access(spec, out);
  set_limits(spec.resources(), out);
  // Docker's: any user may listen on port 80, and ping. Not in a namespace that is another's.
  if (spec.network_mode().empty() || spec.network_mode() == "none") {
    out.sysctls = {{"net.ipv4.ip_unprivileged_port_start", "0"}};
    // The kernel refuses a range whose ends are no groups here.
    if (all_groups) out.sysctls.emplace_back("net.ipv4.ping_group_range", "0 2147483647");
  }
  if (!spec.domainname().empty()) out.sysctls.emplace_back("kernel.domainname", spec.domainname());
  for (const auto& [key, value] : spec.sysctls()) out.sysctls.emplace_back(key, value);
  for (const char* file : {"resolv.conf", "hosts", "hostname"}) {
    const std::string target = std::string("/etc/") + file;
    const bool replaced = std::ranges::any_of(
        spec.mounts(), [&](const auto& mount) { return clean_path(mount.target()) == target; });
    if (replaced) continue;
    out.mounts.push_back({"bind",
                          files + "/" + file,
                          target,
                          {"rbind", "rprivate", spec.read_only() ? "ro" : "rw"}});
  }
  for (const containers::Mount& mount : spec.mounts()) out.mounts.push_back(oci_mount_of(mount));
  // Their places, which runc makes: given_files.h covers them.
  for (const std::string& target : spec.files()) {
    out.mounts.push_back({"bind", "/dev/null", target, {"bind", "rprivate", "ro"}});
  }
  return out;
}

std::string cgroup_path_of(const containers::Container& container, const std::string& space) {
  const std::string& parent = container.spec().cgroup_parent();
  const auto slice = SystemdSlice::parse(parent);
  if (slice && slice->has_value()) return (*slice)->cgroup_of(container.id());
  return clean_path((parent.empty() ? space : parent) + "/" + container.id());
}

std::optional<std::string> systemd_scope_of(const containers::ContainerSpec& spec,
                                            const std::string& id, bool has_systemd) {
  const auto slice = SystemdSlice::parse(spec.cgroup_parent());
  if (!has_systemd || !slice || !slice->has_value()) return std::nullopt;
  return (*slice)->scope_of(id);
}

bool has_cgroup_namespace(const containers::ContainerSpec& spec, bool unified) {
  return spec.cgroupns_mode().empty() ? unified : spec.cgroupns_mode() == "private";
}

Status check_platform(const containers::ContainerSpec& spec, const ImageConfig& image) {
  if (spec.platform().empty()) return ok_status();
  auto parts = std::ranges::to<std::vector<std::string>>(split(to_lowercase(spec.platform()), '/'));
  if (parts.size() > 3 || std::ranges::count(parts, "") != 0) {
    return invalid_argument("invalid platform " + quote_input(spec.platform()) +
                            ": expected OS/ARCHITECTURE, such as linux/amd64");
  }
  const ImagePlatform host = host_platform();
  // A single word is the operating system or the architecture.
  if (parts.size() == 1 && (parts[0] == "linux" || parts[0] == "windows")) {
    parts.push_back(host.architecture);
  } else if (parts.size() == 1) {
    parts.insert(parts.begin(), host.os);
  }
  parts.resize(3);
  const ImagePlatform wanted{parts[0], parts[1], parts[2]};
  const ImagePlatform& found = image.platform.architecture.empty() ? host : image.platform;
  const bool same_variant =
      wanted.variant.empty() || found.variant.empty() || wanted.variant == found.variant;
  if (same_variant && platform_text({wanted.os, wanted.architecture, ""}) ==
                          platform_text({found.os, found.architecture, ""})) {
    return ok_status();
  }
  return not_found("image with reference " + spec.image() +
                   " was found but does not match the specified platform: wanted " +
                   platform_text(wanted) + ", actual: " + platform_text(found))
      .because(ErrorReason::kWrongPlatform);
}

void inherit_mounts(const containers::ContainerSpec& source, bool read_only,
                    containers::ContainerSpec& spec) {
  std::set<std::string> taken;
  for (const containers::Mount& mount : spec.mounts()) taken.insert(clean_path(mount.target()));
  for (const containers::Mount& mount : source.mounts()) {
    if (mount.type() == "tmpfs" || taken.contains(clean_path(mount.target()))) continue;
    containers::Mount& copy = *spec.add_mounts();
    copy = mount;
    copy.set_inherited(true);
    if (!read_only) continue;
    copy.set_read_only(true);
    copy.clear_options_text();
  }
}

Status add_groups(const containers::ContainerSpec& spec, std::string_view group_file,
                  OciUser& user) {
  for (const std::string& group : spec.group_add()) {
    const uint32_t id = SHOAL_TRY(resolve_user("0:" + group, "", group_file)).gid;
    if (id != user.gid && std::ranges::count(user.groups, id) == 0) user.groups.push_back(id);
  }
  return ok_status();
}

Status add_image_volumes(const ImageConfig& image, containers::ContainerSpec& spec) {
  std::set<std::string> covered(spec.files().begin(), spec.files().end());
  for (const containers::Mount& mount : spec.mounts()) covered.insert(clean_path(mount.target()));
  const std::set<std::string> outer = covered;
  const bool is_task = spec.labels().contains(std::string(kTaskLabels) + "task.id");
  for (const std::string& path : image.volumes) spec.add_volumes(path);
  for (const std::string& path : spec.volumes()) {
    const std::string target = clean_path(path);
    if (target == "/") {
      return invalid_argument("invalid VOLUME in image " + spec.image() +
                              ": a volume cannot be mounted at /");
    }
    // The first release kept such files in the outer mount. A volume on top of that mount would
    // hide a service's data as soon as a node is upgraded.
    const bool inside = is_task && std::ranges::any_of(outer, [&](const std::string& other) {
                          return target.starts_with(other + "/");
                        });
    if (inside || !covered.insert(target).second) continue;
    containers::Mount& mount = *spec.add_mounts();
    mount.set_type("volume");
    mount.set_target(target);
    mount.set_short_form(true);
  }
  return ok_status();
}

void inherit(const ImageConfig& image, containers::ContainerSpec& spec) {
  containers::ContainerSpec provided = settings_of(image);
  containers::Health& health = *spec.mutable_health();
  if (health.none()) {
    health.clear_test();
    provided.clear_health();
  } else if (health.test().empty()) {
    health.set_shell(provided.health().shell());
  }
  settings::container_table().inherit(provided, spec);
  if (spec.publish_all() && !spec.networks().empty()) {
    publish_image_ports(image, *spec.mutable_networks(0)->mutable_spec());
  }
  spec.mutable_image_entrypoint()->Assign(image.entrypoint.begin(), image.entrypoint.end());
  *spec.mutable_configured_health() = health;
  health = with_default_times(health);
}

RestartPolicy policy_of(const containers::RestartPolicy& policy) {
  RestartPolicy out;
  out.most_retries = policy.most_retries();
  switch (policy.condition()) {
    case containers::RestartPolicy::ON_FAILURE:
      out.condition = RestartCondition::kOnFailure;
      break;
    case containers::RestartPolicy::ALWAYS:
      out.condition = RestartCondition::kAlways;
      break;
    case containers::RestartPolicy::UNLESS_STOPPED:
      out.condition = RestartCondition::kUnlessStopped;
      break;
    default:
      break;
  }
  return out;
}

Error start_error(const Error& error) {
  std::string text = error.message;
  for (const char* before :
       {"OCI runtime create failed: ", "unable to start container process: "}) {
    const size_t at = text.find(before);
    if (at != text.npos) text = text.substr(at + std::string_view(before).size());
  }
  if (text.ends_with(": unknown")) text.resize(text.size() - std::string_view(": unknown").size());
  // The runtime ended before it wrote its log. That log is the missing file, and not the command.
  if (text.starts_with("unable to retrieve OCI runtime error")) return {error.code, text};
  // These are crun's messages for a command that cannot run.
  if (text.find("executable file `") != text.npos || text.find("open executable: ") != text.npos) {
    return invalid_argument(text).because(text.ends_with("No such file or directory")
                                              ? ErrorReason::kCommandNotFound
                                              : ErrorReason::kCommandNotExecutable);
  }
  const bool users = text.starts_with("exec") || text.find("no such file") != text.npos;
  const Error out{users ? ErrorClass::kInvalidArgument : error.code, text};
  const auto says = [&text](const char* words) { return text.find(words) != text.npos; };
  if (says("executable file not found") || says("no such file or directory")) {
    return out.because(ErrorReason::kCommandNotFound);
  }
  if (says("permission denied")) {
    return out.because(says("exec") ? ErrorReason::kCommandNotExecutable
                                    : ErrorReason::kStartDenied);
  }
  return out.because(says("is a directory") ? ErrorReason::kCommandIsDirectory : error.reason);
}

bool is_writable_storage(const containers::Mount& mount) {
  if (mount.read_only()) return false;
  if (mount.type() != "bind") return mount.type() == "volume";
  // A placeholder binds its volumes, and the state directory may be anywhere.
  return manager::is_data_path(mount.source()) ||
         mount.source().find("/_data") != std::string::npos;
}

bool writes_storage(const containers::ContainerSpec& spec) {
  return std::ranges::any_of(spec.mounts(), is_writable_storage);
}

}  // namespace shoal::worker
