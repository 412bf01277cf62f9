#include "cli/commands/container_flags.h"

#include <algorithm>
#include <chrono>

#include "base/runtime/duration.h"
#include "model/settings/access_flags.h"
#include "model/settings/container_values.h"
#include "model/settings/mount_flags.h"
#include "model/settings/option_values.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli {
namespace {

using Spec = containers::ContainerSpec;
using Limits = containers::Resources;
using Health = containers::Health;
using Names = common::NameSettings;
using Texts = google::protobuf::RepeatedPtrField<std::string>;
using Pairs = google::protobuf::Map<std::string, std::string>;

template <typename List, typename Predicate>
void erase_where(List& list, Predicate predicate) {
  list.erase(std::remove_if(list.begin(), list.end(), predicate), list.end());
}

std::string key_of(const std::string& text, char separator = '=') {
  return text.substr(0, text.find(separator));
}

std::string value_of(const std::string& text) {
  const size_t equals = text.find('=');
  return equals == text.npos ? "" : text.substr(equals + 1);
}

template <std::string* (Spec::*Field)()>
Status set_text(const FlagValue& value, Spec& spec) {
  *(spec.*Field)() = value.text;
  return ok_status();
}

template <void (Spec::*Set)(bool)>
Status set_switch(const FlagValue& value, Spec& spec) {
  (spec.*Set)(value.text == "true");
  return ok_status();
}

template <Pairs* (Spec::*Field)()>
Status add_pair(const FlagValue& value, Spec& spec) {
  (*(spec.*Field)())[key_of(value.text)] = value_of(value.text);
  return ok_status();
}

template <Pairs* (Spec::*Field)()>
void remove_pair(const std::string& key, Spec& spec) {
  (spec.*Field)()->erase(key);
}

template <Texts* (Names::*Field)()>
void remove_name(const std::string& text, Spec& spec) {
  erase_where(*(spec.mutable_names()->*Field)(), [&](const auto& item) { return item == text; });
}

template <Texts* (Names::*Field)()>
Status add_name(const FlagValue& value, Spec& spec) {
  remove_name<Field>(value.text, spec);
  *(spec.mutable_names()->*Field)()->Add() = value.text;
  return ok_status();
}

// NAME removes all addresses of the host, and NAME:ADDRESS removes one.
void remove_host(const std::string& text, Spec& spec) {
  erase_where(*spec.mutable_names()->mutable_hosts(),
              [&](const auto& item) { return item == text || key_of(item, ':') == text; });
}

Status set_entrypoint(const FlagValue& value, Spec& spec) {
  spec.clear_entrypoint();
  spec.set_no_entrypoint(value.text.empty());
  if (!value.text.empty()) spec.add_entrypoint(value.text);
  return ok_status();
}

void remove_variable(const std::string& key, Spec& spec) {
  erase_where(*spec.mutable_env(), [&](const auto& item) { return key_of(item) == key; });
}

Status add_variable(const FlagValue& value, Spec& spec) {
  return add_env({value.text}, *spec.mutable_env());
}

Status add_env_file(const FlagValue& value, Spec& spec) {
  const std::vector<std::string> lines = SHOAL_TRY(read_env_file(value.text));
  for (const std::string& line : lines) {
    SHOAL_TRY(add_variable({value.flag, line, value.all}, spec));
  }
  return ok_status();
}

void remove_mount(const std::string& target, Spec& spec) {
  erase_where(*spec.mutable_mounts(),
              [&](const auto& mount) { return clean_path(mount.target()) == clean_path(target); });
}

// An update replaces the mount at the same target. Otherwise the daemon refuses the duplicate.
template <Result<containers::Mount> (*Parse)(const std::string&)>
Status add_mount(const FlagValue& value, Spec& spec) {
  containers::Mount mount = SHOAL_TRY(Parse(value.text));
  if (value.all.scope == FlagScope::kServiceUpdate) remove_mount(mount.target(), spec);
  *spec.add_mounts() = std::move(mount);
  return ok_status();
}

Status add_device(const FlagValue& value, Spec& spec) {
  containers::Device device = SHOAL_TRY(parse_device(value.text));
  *spec.add_devices() = std::move(device);
  return ok_status();
}

void remove_group(const std::string& group, Spec& spec) {
  erase_where(*spec.mutable_group_add(), [&](const auto& item) { return item == group; });
}

Status add_group(const FlagValue& value, Spec& spec) {
  remove_group(value.text, spec);
  spec.add_group_add(value.text);
  return ok_status();
}

Status add_security_option(const FlagValue& value, Spec& spec) {
  spec.add_security_options(SHOAL_TRY(inline_seccomp_profile(value.text)));
  return ok_status();
}

void remove_ulimit(const std::string& text, Spec& spec) {
  erase_where(*spec.mutable_ulimits(),
              [&](const auto& limit) { return limit.name() == key_of(text); });
}

Status add_ulimit(const FlagValue& value, Spec& spec) {
  containers::Ulimit limit = SHOAL_TRY(parse_ulimit(value.text));
  remove_ulimit(limit.name(), spec);
  *spec.add_ulimits() = std::move(limit);
  return ok_status();
}

// Adds a capability to one list and removes it from the other, however it is spelled there.
template <Texts* (Spec::*To)(), Texts* (Spec::*From)()>
Status move_capability(const FlagValue& value, Spec& spec) {
  const auto plain = [](const std::string& name) {
    const std::string lower = to_lowercase(name);
    return lower.starts_with("cap_") ? lower.substr(4) : lower;
  };
  const auto same = [&](const std::string& item) { return plain(item) == plain(value.text); };
  erase_where(*(spec.*From)(), same);
  erase_where(*(spec.*To)(), same);
  *(spec.*To)()->Add() = value.text;
  return ok_status();
}

template <void (Limits::*Set)(int64_t)>
Status set_size(const FlagValue& value, Spec& spec) {
  const int64_t bytes = SHOAL_TRY(parse_bytes(value.text));
  (spec.mutable_resources()->*Set)(bytes);
  return ok_status();
}

// A negative number means "unlimited", which the spec writes as 0.
template <void (Limits::*Set)(int64_t)>
Status set_limit(const FlagValue& value, Spec& spec) {
  (spec.mutable_resources()->*Set)(std::max<int64_t>(0, std::stoll(value.text)));
  return ok_status();
}

Status set_cpu_shares(const FlagValue& value, Spec& spec) {
  spec.mutable_resources()->set_cpu_shares(SHOAL_TRY(parse_unsigned(value.flag, value.text)));
  return ok_status();
}

Status set_cpus(const FlagValue& value, Spec& spec) {
  spec.mutable_resources()->set_nano_cpus(SHOAL_TRY(parse_cpus(value.flag, value.text)));
  return ok_status();
}

Status set_cpuset(const FlagValue& value, Spec& spec) {
  spec.mutable_resources()->set_cpuset_cpus(value.text);
  return ok_status();
}

Status set_restart(const FlagValue& value, Spec& spec) { return add_restart(value.text, spec); }

Status set_stop_timeout(const FlagValue& value, Spec& spec) {
  spec.set_stop_timeout(SHOAL_TRY(parse_unsigned(value.flag, value.text)));
  return ok_status();
}

Status set_stop_grace_period(const FlagValue& value, Spec& spec) {
  const auto time = std::chrono::ceil<std::chrono::seconds>(SHOAL_TRY(parse_duration(value.text)));
  spec.set_stop_timeout(static_cast<uint32_t>(time.count()));
  return ok_status();
}

Status add_log_option(const FlagValue& value, Spec& spec) {
  const std::string key = key_of(value.text);
  if (value.text == "max-size=0" || value.text == "max-file=0") {
    return invalid_argument("invalid log opt " + value.text + ": the value must be positive");
  }
  if (key == "max-size") {
    spec.set_log_max_bytes(static_cast<uint64_t>(SHOAL_TRY(parse_bytes(value_of(value.text)))));
  } else if (key == "max-file") {
    spec.set_log_max_files(SHOAL_TRY(parse_unsigned(key, value_of(value.text))));
  } else if (key == "tag") {
    spec.set_log_tag(value_of(value.text));
  } else {
    return invalid_argument("unknown log opt '" + key +
                            "': valid options are max-size, max-file, tag");
  }
  return ok_status();
}

// Each --health-* flag enables a check that an earlier --no-healthcheck disabled.
Result<Health*> enabled_health(const FlagValue& value, Spec& spec) {
  const auto none = value.all.values.find("--no-healthcheck");
  if (none != value.all.values.end() && none->second.add.back() == "true") {
    return invalid_argument("--no-healthcheck conflicts with --health-* options");
  }
  spec.mutable_health()->set_none(false);
  return spec.mutable_health();
}

Status set_health_command(const FlagValue& value, Spec& spec) {
  Health* health = SHOAL_TRY(enabled_health(value, spec));
  health->clear_test();
  health->add_test(value.text);
  health->set_shell(true);
  return ok_status();
}

template <void (Health::*Set)(int64_t)>
Status set_health_time(const FlagValue& value, Spec& spec) {
  Health* health = SHOAL_TRY(enabled_health(value, spec));
  const auto time = SHOAL_TRY(parse_duration(value.text));
  (health->*Set)(time.count());
  return ok_status();
}

Status set_health_retries(const FlagValue& value, Spec& spec) {
  const uint32_t retries = SHOAL_TRY(parse_unsigned(value.flag, value.text));
  if (retries != 0) SHOAL_TRY(enabled_health(value, spec));
  if (spec.has_health()) spec.mutable_health()->set_retries(retries);  // 0 restores the default.
  return ok_status();
}

Status disable_health(const FlagValue& value, Spec& spec) {
  if (value.text != "true") return ok_status();
  spec.mutable_health()->Clear();
  spec.mutable_health()->set_none(true);
  return ok_status();
}

using enum FlagKind;

constexpr ContainerFlag kContainerFlags[] = {
    {"--name", "", kValue, "Name of the container (default: generated)",
     set_text<&Spec::mutable_name>},
    {"--entrypoint", "--entrypoint", kText, "Override the entrypoint of the image", set_entrypoint},
    {"--env-file", "--env-file", kCreateList, "Read environment variables from a file",
     add_env_file},
    {"-e,--env", "-e,--env", kList,
     "Environment variable: KEY=VALUE, or KEY to pass its current value", add_variable,
     remove_variable, "Remove an environment variable by its name"},
    {"-w,--workdir", "-w,--workdir", kText, "Working directory inside the container",
     set_text<&Spec::mutable_working_dir>},
    {"-u,--user", "-u,--user", kText, "User to run as: USER[:GROUP], as names or numbers",
     set_text<&Spec::mutable_user>},
    {"--label-file", "", kList, "Read labels from a file", add_label_file},
    {"-l,--label", "--container-label", kPairs, "Container label: KEY=VALUE",
     add_pair<&Spec::mutable_labels>, remove_pair<&Spec::mutable_labels>,
     "Remove a container label by its key"},
    {"-i,--interactive", "", kSwitch, "Keep standard input open",
     set_switch<&Spec::set_open_stdin>},
    {"-t,--tty", "-t,--tty", kSwitch, "Allocate a terminal", set_switch<&Spec::set_tty>},
    {"--init", "--init", kSwitch, "Run a small init that forwards signals and reaps children",
     set_switch<&Spec::set_init>},
    {"--rm", "", kSwitch, "Remove the container when it exits", set_switch<&Spec::set_auto_remove>},
    {"--restart", "", kValue, "Restart policy: no, on-failure[:N], always or unless-stopped",
     set_restart},
    {"--stop-signal", "--stop-signal", kValue,
     "Signal that stops the container (default: the image's, or TERM)",
     set_text<&Spec::mutable_stop_signal>},
    {"--stop-timeout", "", kCount,
     "Seconds to wait for the container to stop before killing it (default 10)", set_stop_timeout},
    {"", "--stop-grace-period", kValue,
     "Time to wait for a container to stop before killing it (default 10s)", set_stop_grace_period},
    {"--log-opt", "--log-opt", kPairs, "Log option: max-size=10m, max-file=3 or tag=TEMPLATE",
     add_log_option},

    {"-v,--volume", "", kList, "Mount a volume or a host directory: [SOURCE:]TARGET[:ro]",
     add_mount<parse_volume>},
    {"--mount", "--mount", kList,
     "Attach a mount: type=volume|bind|tmpfs,source=NAME|PATH,target=PATH[,readonly]",
     add_mount<parse_mount>, remove_mount, "Remove a mount by its target path"},
    {"--tmpfs", "", kList, "Mount a tmpfs: TARGET[:size=64m,exec]", add_mount<parse_tmpfs>},
    {"--read-only", "--read-only", kSwitch, "Mount the root file system read-only",
     set_switch<&Spec::set_read_only>},

    {"-h,--hostname", "--hostname", kText, "Hostname of the container",
     set_text<&Spec::mutable_hostname>},
    {"--dns", "--dns", kList, "DNS server for external names (default: the host's)",
     add_name<&Names::mutable_servers>, remove_name<&Names::mutable_servers>,
     "Remove a DNS server"},
    {"--dns-search", "--dns-search", kList,
     "DNS search domain, or \".\" for none (default: the host's)", add_name<&Names::mutable_search>,
     remove_name<&Names::mutable_search>, "Remove a DNS search domain"},
    {"--dns-option,--dns-opt", "--dns-option", kList,
     "Option for resolv.conf (default: the host's)", add_name<&Names::mutable_options>,
     remove_name<&Names::mutable_options>, "Remove a resolv.conf option"},
    {"--add-host", "--host", kList, "Entry for /etc/hosts: NAME:IP",
     add_name<&Names::mutable_hosts>, remove_host, "Remove an entry from /etc/hosts: NAME[:IP]"},

    {"-m,--memory", "--limit-memory", kValue, "Memory limit, such as 512m or 2g",
     set_size<&Limits::set_memory>},
    {"--cpus", "--limit-cpu", kValue, "CPU limit, such as 1.5", set_cpus},
    {"-c,--cpu-shares", "", kCount, "Relative CPU weight (default 1024)", set_cpu_shares},
    {"--cpuset-cpus", "", kValue, "CPUs that the container may use, such as 0-3 or 0,1",
     set_cpuset},
    {"--pids-limit", "--limit-pids", kInteger, "Maximum number of processes and threads",
     set_limit<&Limits::set_pids>},
    {"--shm-size", "", kValue, "Size of /dev/shm (default 64m)", set_size<&Limits::set_shm_bytes>},
    {"--ulimit", "--ulimit", kList, "Resource limit: NAME=SOFT[:HARD]", add_ulimit, remove_ulimit,
     "Remove a resource limit by its name"},
    {"--sysctl", "--sysctl", kPairs, "Namespaced kernel parameter: KEY=VALUE",
     add_pair<&Spec::mutable_sysctls>, remove_pair<&Spec::mutable_sysctls>,
     "Remove a kernel parameter by its key"},
    // As in Docker, adding a capability takes precedence over dropping it in the same command.
    {"--cap-drop", "--cap-drop", kList, "Drop a Linux capability",
     move_capability<&Spec::mutable_cap_drop, &Spec::mutable_cap_add>},
    {"--cap-add", "--cap-add", kList, "Add a Linux capability",
     move_capability<&Spec::mutable_cap_add, &Spec::mutable_cap_drop>},
    {"--privileged", "", kSwitch, "Give the container all capabilities and devices",
     set_switch<&Spec::set_privileged>},
    {"--device", "", kList, "Add a host device: PATH[:CONTAINER_PATH][:rwm]", add_device},
    {"--group-add", "--group", kList, "Supplementary group, as a name or a number", add_group,
     remove_group, "Remove a supplementary group"},
    {"--security-opt", "", kList,
     "Security option: no-new-privileges, seccomp=FILE|unconfined or apparmor=PROFILE",
     add_security_option},
    {"--pid", "", kValue, "PID namespace to join: host or container:NAME",
     set_text<&Spec::mutable_pid_mode>},

    {"--health-cmd", "--health-cmd", kValue, "Shell command that checks the container's health",
     set_health_command},
    {"--health-interval", "--health-interval", kValue,
     "Interval between health checks (default 30s)", set_health_time<&Health::set_interval>},
    {"--health-timeout", "--health-timeout", kValue,
     "Maximum duration of one health check (default 30s)", set_health_time<&Health::set_timeout>},
    {"--health-start-period", "--health-start-period", kValue,
     "Time after the start in which failed checks do not count (default 0s)",
     set_health_time<&Health::set_start_period>},
    {"--health-retries", "--health-retries", kCount,
     "Consecutive failures until the container is unhealthy (default 3)", set_health_retries},
    {"--no-healthcheck", "--no-healthcheck", kSwitch, "Disable the health check of the image",
     disable_health},
};

}  // namespace

std::string ContainerFlag::names(FlagScope scope) const {
  if (scope == FlagScope::kServiceUpdate && kind == FlagKind::kCreateList) return "";
  return scope == FlagScope::kRun ? run_names : service_names;
}

std::string ContainerFlag::long_name(FlagScope scope) const {
  const std::string all = names(scope);
  return all.empty() ? all : key_of(all.substr(all.find("--")), ',');
}

std::span<const ContainerFlag> container_flags() { return kContainerFlags; }

Status apply_container_flags(const ContainerFlags& flags, containers::ContainerSpec& spec) {
  for (const ContainerFlag& flag : container_flags()) {
    const auto typed = flags.values.find(flag.long_name(flags.scope));
    if (typed == flags.values.end()) continue;
    for (const std::string& text : typed->second.remove) flag.remove(text, spec);
    for (const std::string& text : typed->second.add) {
      SHOAL_TRY(flag.set({typed->first, text, flags}, spec));
    }
    if (typed->first.starts_with("--env")) drop_overridden_env(*spec.mutable_env());
  }
  return ok_status();
}

}  // namespace shoal::cli
