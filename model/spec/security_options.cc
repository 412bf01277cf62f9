#include "model/spec/security_options.h"

#include <algorithm>
#include <set>

#include "base/types/number.h"
#include "model/container/gpu_remedy.h"
#include "model/quote.h"
#include "model/spec/container_checks.h"
#include "model/spec/mount_rules.h"

namespace shoal {
namespace {

// Accepts the spellings of Go's strconv.ParseBool, as Docker does.
Result<bool> security_switch(const std::string& key, const std::string& value) {
  for (const char* word : {"1", "t", "T", "true", "True", "TRUE"}) {
    if (value == word) return true;
  }
  for (const char* word : {"0", "f", "F", "false", "False", "FALSE"}) {
    if (value == word) return false;
  }
  return invalid_argument("invalid value " + quote_input(value) + " for " + key +
                          ": expected true or false");
}

Status add_security_option(const std::string& text, SecurityOptions& out) {
  // Docker still accepts a colon, which was the separator in its first versions.
  const size_t end = text.find_first_of("=:");
  const std::string key = text.substr(0, end);
  const std::string value = end == text.npos ? "" : text.substr(end + 1);
  if (key == "no-new-privileges") {
    out.no_new_privileges = end == text.npos || SHOAL_TRY(security_switch(key, value));
  } else if (key == "seccomp" && value.size() > kMaxSeccompProfile) {
    return invalid_argument("the seccomp profile is too large: the limit is " +
                            std::to_string(kMaxSeccompProfile) + " bytes");
  } else if (key == "seccomp" &&
             (value == "unconfined" || value == "builtin" || value.starts_with('{'))) {
    out.seccomp = value;
  } else if (key == "apparmor" && !value.empty()) {
    out.apparmor = value;
  } else if (key == "systempaths" && value == "unconfined") {
    out.unmasked_paths = true;
  } else if (key != "label" || value != "disable") {  // Shoal never sets SELinux labels.
    return invalid_argument("invalid --security-opt " + quote_input(text) +
                            ": expected no-new-privileges, seccomp=unconfined|builtin|FILE, "
                            "apparmor=PROFILE, systempaths=unconfined or label=disable");
  }
  return ok_status();
}

Status check_device(const containers::Device& device, bool privileged) {
  const std::string& inside = device.container_path();
  if (!device.host_path().starts_with('/') && device.host_path().find('=') != std::string::npos) {
    return invalid_argument("invalid device " + quote_input(device.host_path()) + ": " +
                            kGpuRefusal);
  }
  if (!device.host_path().starts_with('/') || (!inside.empty() && !inside.starts_with('/'))) {
    return invalid_argument(
        "invalid device path " +
        quote_input(device.host_path().starts_with('/') ? inside : device.host_path()) +
        ": the path must be absolute");
  }
  const std::string& access = device.permissions();
  const std::set<char> letters(access.begin(), access.end());
  if (access.find_first_not_of("rwm") != access.npos || letters.size() != access.size()) {
    return invalid_argument("invalid device permissions " + quote_input(access) +
                            ": expected a combination of r, w and m");
  }
  if (!privileged || access.empty() || access.size() == 3) return ok_status();
  return invalid_argument("cannot restrict device " + quote_input(device.host_path()) +
                          " in a privileged container: remove --privileged or the permissions");
}

// Removes a device number or "*", and the character `end` that follows it, from `rest`.
bool take_device_number(std::string_view& rest, char end, int64_t& number) {
  const size_t size = rest.find(end);
  if (size == rest.npos) return false;
  const std::string_view text = rest.substr(0, size);
  rest.remove_prefix(size + 1);
  if (text == "*") return true;
  const auto parsed = parse_number<uint32_t>(text);
  if (parsed) number = *parsed;
  return parsed.has_value();
}

Status check_protected_paths(const containers::PathList& list) {
  for (const std::string& path : list.paths()) {
    if (path.starts_with('/')) continue;
    return invalid_argument("invalid masked or read-only path " + quote_input(path) +
                            ": the path must be absolute");
  }
  return ok_status();
}

}  // namespace

Result<DeviceRule> parse_device_rule(const std::string& text) {
  DeviceRule rule;
  std::string_view rest = text;
  if (rest.starts_with("a ") || rest.starts_with("b ") || rest.starts_with("c ")) {
    rule.type = rest.front();
    rest.remove_prefix(2);
    const bool numbers =
        take_device_number(rest, ':', rule.major) && take_device_number(rest, ' ', rule.minor);
    rule.access = rest;
    if (numbers && !rest.empty() && rest.size() <= 3 &&
        rest.find_first_not_of("rwm") == rest.npos) {
      return rule;
    }
  }
  return invalid_argument("invalid device cgroup rule format: " + quote_input(text) +
                          ": expected TYPE MAJOR:MINOR ACCESS, such as \"c 7:* rwm\"");
}

Result<SecurityOptions> parse_security_options(const containers::ContainerSpec& spec) {
  SecurityOptions out;
  for (const std::string& text : spec.security_options()) SHOAL_TRY(add_security_option(text, out));
  return out;
}

Status check_security_options(const containers::ContainerSpec& spec) {
  SHOAL_TRY(parse_security_options(spec));
  return ok_status();
}

Status check_ipc_mode(const containers::ContainerSpec& spec) {
  const std::string& ipc = spec.ipc_mode();
  if (ipc.starts_with("container:") && ipc != "container:") {
    for (const containers::Mount& mount : spec.mounts()) {
      if (!clean_path(mount.target()).starts_with("/dev/shm/")) continue;
      return invalid_argument("cannot mount " + quote_input(mount.target()) +
                              " inside the /dev/shm of another container: choose another target");
    }
    return ok_status();
  }
  if (!ipc.empty() && ipc != "private" && ipc != "shareable" && ipc != "host" && ipc != "none") {
    return invalid_argument("invalid IPC mode: " + quote_input(ipc) +
                            ": expected private, shareable, container:NAME, host or none");
  }
  return ok_status();
}

Status check_uts_mode(const containers::ContainerSpec& spec) {
  if (!spec.uts_mode().empty() && spec.uts_mode() != "host") {
    return invalid_argument("invalid UTS mode: " + quote_input(spec.uts_mode()) +
                            ": expected host");
  }
  if (spec.uts_mode() == "host" && !(spec.hostname().empty() && spec.domainname().empty())) {
    return invalid_argument(
        "conflicting options: hostname and the UTS mode: remove the hostname and the domain name");
  }
  return ok_status();
}

Status check_cgroupns_mode(const containers::ContainerSpec& spec) {
  const std::string& cgroup = spec.cgroupns_mode();
  if (cgroup.empty() || cgroup == "host" || cgroup == "private") return ok_status();
  return invalid_argument("invalid cgroup namespace mode: " + quote_input(cgroup) +
                          ": expected host or private");
}

Status check_masked_paths(const containers::ContainerSpec& spec) {
  return check_protected_paths(spec.masked_paths());
}

Status check_readonly_paths(const containers::ContainerSpec& spec) {
  return check_protected_paths(spec.readonly_paths());
}

Status check_device_rules(const containers::ContainerSpec& spec) {
  for (const std::string& rule : spec.device_cgroup_rules()) SHOAL_TRY(parse_device_rule(rule));
  return ok_status();
}

Status check_devices(const containers::ContainerSpec& spec) {
  std::set<std::string> paths;
  for (const containers::Device& device : spec.devices()) {
    SHOAL_TRY(check_device(device, spec.privileged()));
    const std::string path =
        clean_path(device.container_path().empty() ? device.host_path() : device.container_path());
    if (paths.insert(path).second) continue;
    return invalid_argument("two devices have the path " + quote_input(path) + ": remove one");
  }
  return ok_status();
}

Status check_groups(const containers::ContainerSpec& spec) {
  for (const std::string& group : spec.group_add()) {
    if (!group.empty() && group.find(':') == group.npos) continue;
    return invalid_argument("invalid group " + quote_input(group) +
                            ": expected a name or a number");
  }
  return ok_status();
}

Status check_pid_mode(const containers::ContainerSpec& spec) {
  constexpr std::string_view kContainer = "container:";
  const std::string& pid = spec.pid_mode();
  if (pid.empty() || pid == "host" || (pid.starts_with(kContainer) && pid != kContainer)) {
    return ok_status();
  }
  return invalid_argument("invalid PID mode " + quote_input(pid) +
                          ": expected host or container:NAME");
}

}  // namespace shoal
