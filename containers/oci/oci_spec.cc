#include "containers/oci/oci_spec.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "base/codec/json.h"
#include "containers/oci/seccomp.h"
#include "containers/oci/seccomp_file.h"
#include "model/container/protected_paths.h"

namespace shoal::worker {
namespace {

namespace json = boost::json;

constexpr uint64_t kShmBytes = 64U << 20;
constexpr int64_t kCpuPeriod = 100'000;  // microseconds; the kernel's own
constexpr int64_t kNanosPerCpu = 1'000'000'000;

template <typename Strings>
json::array strings(const Strings& from) {
  json::array out;
  for (const auto& each : from) out.emplace_back(json::string_view(each));
  return out;
}

json::object process_of(const OciProcess& process) {
  json::object user{{"uid", process.user.uid}, {"gid", process.user.gid}};
  // Its own too, or a set-group-ID program would shed it (CVE-2022-36109).
  json::array groups;
  groups.emplace_back(process.user.gid);
  for (const uint32_t group : process.user.groups) groups.emplace_back(group);
  user["additionalGids"] = std::move(groups);
  const json::array held = strings(process.capabilities);
  json::object capabilities;
  for (const char* set : {"bounding", "effective", "permitted"}) capabilities[set] = held;
  json::array limits;
  for (const OciLimit& limit : process.limits) {
    limits.emplace_back(
        json::object{{"type", limit.type}, {"soft", limit.soft}, {"hard", limit.hard}});
  }
  json::object out{{"terminal", process.terminal},
                   {"user", std::move(user)},
                   {"args", strings(process.args)},
                   {"env", strings(process.env)},
                   {"cwd", process.cwd},
                   {"capabilities", std::move(capabilities)},
                   {"rlimits", std::move(limits)},
                   {"noNewPrivileges", process.no_new_privileges}};
  // crun refuses an empty name.
  if (!process.apparmor_profile.empty()) out["apparmorProfile"] = process.apparmor_profile;
  return out;
}

json::object mount_of(const OciMount& mount) {
  return {{"destination", mount.target},
          {"type", mount.type},
          {"source", mount.source},
          {"options", strings(mount.options)}};
}

size_t depth_of(std::string_view path) {
  size_t depth = 0;
  for (size_t i = 1; i < path.size(); ++i) depth += path[i - 1] == '/' && path[i] != '/' ? 1 : 0;
  return depth;
}

json::array mounts_of(const OciContainer& container) {
  const std::string shm = std::to_string(container.shm_bytes ? container.shm_bytes : kShmBytes);
  const std::string access = container.privileged ? "rw" : "ro";
  std::vector<OciMount> usual = {
      {"proc", "proc", "/proc", {"nosuid", "noexec", "nodev"}},
      {"tmpfs", "tmpfs", "/dev", {"nosuid", "strictatime", "mode=755", "size=65536k"}},
      {"devpts",
       "devpts",
       "/dev/pts",
       {"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
      {"sysfs", "sysfs", "/sys", {"nosuid", "noexec", "nodev", access}},
      {"cgroup", "cgroup", "/sys/fs/cgroup", {"nosuid", "noexec", "nodev", "relatime", access}},
      {"mqueue", "mqueue", "/dev/mqueue", {"nosuid", "noexec", "nodev"}},
      {"tmpfs", "shm", "/dev/shm", {"nosuid", "noexec", "nodev", "mode=1777", "size=" + shm}}};
  if (container.host_ipc) usual.back() = {"bind", "/dev/shm", "/dev/shm", {"rbind", "rprivate"}};
  if (container.no_shm) usual.pop_back();
  json::array out;
  // What somebody mounts at the same place takes the place of it.
  for (const OciMount& mount : usual) {
    const bool replaced =
        std::any_of(container.mounts.begin(), container.mounts.end(),
                    [&](const OciMount& other) { return other.target == mount.target; });
    if (!replaced) out.emplace_back(mount_of(mount));
  }
  // A directory before what is mounted in it, which it would hide.
  std::vector<OciMount> own = container.mounts;
  std::ranges::stable_sort(own, {}, [](const OciMount& mount) { return depth_of(mount.target); });
  for (const OciMount& mount : own) out.emplace_back(mount_of(mount));
  return out;
}

json::object memory_of(const OciContainer& container) {
  json::object out;
  if (container.memory_reservation > 0) out["reservation"] = container.memory_reservation;
  if (container.memory <= 0) return out;
  out["limit"] = container.memory;
  if (!container.counts_swap) return out;
  // As in Docker, the default allows as much swap as memory.
  const int64_t twice = container.memory > INT64_MAX / 2 ? -1 : container.memory * 2;
  out["swap"] = container.memory_swap != 0 ? container.memory_swap : twice;
  return out;
}

json::object cpu_of(const OciContainer& container) {
  json::object out;
  if (container.nano_cpus > 0) {
    out["period"] = kCpuPeriod;
    out["quota"] = container.nano_cpus / (kNanosPerCpu / kCpuPeriod);
  } else if (container.cpu_quota > 0 || container.cpu_period > 0) {
    out["period"] = container.cpu_period > 0 ? container.cpu_period : kCpuPeriod;
    out["quota"] = container.cpu_quota > 0 ? container.cpu_quota : -1;
  }
  if (container.cpu_shares > 0) out["shares"] = container.cpu_shares;
  if (!container.cpuset_cpus.empty()) out["cpus"] = container.cpuset_cpus;
  if (!container.cpuset_mems.empty()) out["mems"] = container.cpuset_mems;
  return out;
}

json::object resources_of(const OciContainer& container) {
  json::array devices;
  const auto allow = [&](bool allowed, const char* access) -> json::object& {
    devices.emplace_back(json::object{{"allow", allowed}, {"access", access}});
    return devices.back().as_object();
  };
  allow(container.privileged, "rwm");
  if (!container.privileged) {
    for (const char* type : {"c", "b"}) allow(true, "m")["type"] = type;
    // null, zero, full, tty, random, urandom, console, ptmx, and pseudo terminals.
    constexpr std::array<std::pair<int, int>, 9> kDevices = {
        {{1, 3}, {1, 5}, {1, 7}, {5, 0}, {1, 8}, {1, 9}, {5, 1}, {5, 2}, {136, -1}}};
    for (const auto& [major, minor] : kDevices) {
      json::object& device = allow(true, "rwm");
      device["type"] = "c";
      device["major"] = major;
      if (minor >= 0) device["minor"] = minor;
    }
    for (const OciDevice& given : container.devices) {
      json::object& device = allow(true, given.access.c_str());
      device["type"] = given.block ? "b" : "c";
      device["major"] = given.major;
      device["minor"] = given.minor;
    }
    for (const OciDeviceRule& rule : container.device_rules) {
      json::object& device = allow(true, rule.access.c_str());
      device["type"] = std::string(1, rule.type);
      if (rule.major >= 0) device["major"] = rule.major;
      if (rule.minor >= 0) device["minor"] = rule.minor;
    }
  }
  json::object out{{"devices", std::move(devices)}};
  if (json::object memory = memory_of(container); !memory.empty()) {
    out["memory"] = std::move(memory);
  }
  if (json::object cpu = cpu_of(container); !cpu.empty()) out["cpu"] = std::move(cpu);
  if (container.pids > 0) out["pids"] = json::object{{"limit", container.pids}};
  return out;
}

// A mount can propagate no further than the container's root mount allows.
const char* root_propagation(const OciContainer& container) {
  const char* out = nullptr;
  for (const OciMount& mount : container.mounts) {
    for (const std::string& option : mount.options) {
      if (option == "shared" || option == "rshared") return "shared";
      if (option == "slave" || option == "rslave") out = "rslave";
    }
  }
  return out;
}

void add_seccomp(const OciContainer& container, json::object& out) {
  const std::string& chosen = container.seccomp;
  if (chosen == "unconfined" || (chosen.empty() && container.privileged)) return;
  const std::vector<std::string>& held = container.process.capabilities;
  if (!chosen.starts_with('{')) {
    out["seccomp"] = seccomp_profile(held);
    return;
  }
  // The profile was checked when the container was created. If it fails now, nothing may run.
  const auto converted = convert_seccomp_profile(chosen, held, container.kernel);
  out["seccomp"] = converted ? *converted : json::object{{"defaultAction", "SCMP_ACT_ERRNO"}};
}

json::object linux_of(const OciContainer& container) {
  json::array namespaces;
  namespaces.emplace_back(json::object{{"type", "mount"}});
  if (!container.host_uts) namespaces.emplace_back(json::object{{"type", "uts"}});
  json::object ipc{{"type", "ipc"}};
  if (!container.ipc_namespace.empty()) ipc["path"] = container.ipc_namespace;
  if (!container.host_ipc) namespaces.emplace_back(std::move(ipc));
  json::object pid{{"type", "pid"}};
  if (!container.pid_namespace.empty()) pid["path"] = container.pid_namespace;
  if (!container.host_pid) namespaces.emplace_back(std::move(pid));
  json::object network{{"type", "network"}};
  if (!container.netns.empty()) network["path"] = container.netns;
  namespaces.emplace_back(std::move(network));
  if (container.cgroup_namespace) namespaces.emplace_back(json::object{{"type", "cgroup"}});
  json::object out{{"namespaces", std::move(namespaces)},
                   {"cgroupsPath", container.cgroup_path},
                   {"resources", resources_of(container)}};
  if (!container.privileged && !container.unmasked_paths) {
    out["maskedPaths"] = strings(kMaskedPaths);
    out["readonlyPaths"] = strings(kReadOnlyPaths);
  }
  if (container.masked_paths) out["maskedPaths"] = strings(*container.masked_paths);
  if (container.readonly_paths) out["readonlyPaths"] = strings(*container.readonly_paths);
  add_seccomp(container, out);
  if (const char* propagation = root_propagation(container)) out["rootfsPropagation"] = propagation;
  json::array& devices = out["devices"].emplace_array();
  for (const OciDevice& device : container.devices) {
    devices.emplace_back(json::object{{"path", device.path},
                                      {"type", device.block ? "b" : "c"},
                                      {"major", device.major},
                                      {"minor", device.minor},
                                      {"fileMode", device.mode},
                                      {"uid", device.uid},
                                      {"gid", device.gid}});
  }
  if (!container.sysctls.empty()) {
    json::object sysctls;
    for (const auto& [key, value] : container.sysctls) sysctls[key] = value;
    out["sysctl"] = std::move(sysctls);
  }
  return out;
}

}  // namespace

std::string render_oci_spec(const OciContainer& container) {
  json::object process = process_of(container.process);
  // Without it, the container and its execs would inherit the score of containerd's shim.
  process["oomScoreAdj"] = container.oom_score_adj;
  json::object out{{"ociVersion", "1.0.2"},
                   {"process", std::move(process)},
                   {"root", json::object{{"path", "rootfs"}, {"readonly", container.read_only}}},
                   {"hostname", container.host_uts ? std::string() : container.hostname},
                   {"mounts", mounts_of(container)},
                   {"linux", linux_of(container)}};
  if (!container.annotations.empty()) {
    json::object& annotations = out["annotations"].emplace_object();
    for (const auto& [key, value] : container.annotations) annotations[key] = value;
  }
  if (!container.create_hook.empty()) {
    out["hooks"].emplace_object()["createRuntime"].emplace_array().emplace_back(
        json::object{{"path", container.create_hook[0]}, {"args", strings(container.create_hook)}});
  }
  return json::serialize(out);
}

std::string render_oci_process(const OciProcess& process) {
  json::object out = process_of(process);
  if (process.terminal && process.terminal_height > 0 && process.terminal_width > 0) {
    out["consoleSize"] =
        json::object{{"height", process.terminal_height}, {"width", process.terminal_width}};
  }
  return json::serialize(out);
}

std::vector<OciMount> parse_oci_binds(std::string_view spec) {
  const auto member = [](const json::value* from, std::string_view name) {
    return from != nullptr && from->is_object() ? find_json(from->get_object(), name) : nullptr;
  };
  const auto text = [](const json::value* value) {
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
  };
  std::vector<OciMount> out;
  const auto whole = parse_json(spec);
  const json::value* mounts = whole ? member(&*whole, "mounts") : nullptr;
  if (mounts == nullptr || !mounts->is_array()) return out;
  for (const json::value& each : mounts->get_array()) {
    if (text(member(&each, "type")) != "bind") continue;
    const std::string target = text(member(&each, "destination"));
    const json::value* pinned =
        member(member(&*whole, "annotations"), kPinnedSourceAnnotation + target);
    out.push_back({"bind", text(pinned != nullptr ? pinned : member(&each, "source")), target, {}});
    const json::value* options = member(&each, "options");
    if (options == nullptr || !options->is_array()) continue;
    for (const json::value& option : options->get_array())
      out.back().options.push_back(text(&option));
  }
  return out;
}

OciProcess parse_oci_process(std::string_view spec) {
  const auto whole = parse_json(spec);
  if (!whole || !whole->is_object()) return {};
  const json::value* found = find_json(whole->get_object(), "process");
  if (found == nullptr || !found->is_object()) return {};
  const json::object& process = found->get_object();
  const auto texts = [](const json::object& from, std::string_view name) {
    std::vector<std::string> out;
    const json::value* list = find_json(from, name);
    if (list == nullptr || !list->is_array()) return out;
    for (const json::value& each : list->get_array()) {
      if (each.is_string()) out.emplace_back(each.get_string());
    }
    return out;
  };
  const auto id = [](const json::value* value) {
    return value != nullptr && value->is_int64() ? static_cast<uint32_t>(value->get_int64()) : 0;
  };
  OciProcess out;
  out.args = texts(process, "args");
  out.env = texts(process, "env");
  const json::value* cwd = find_json(process, "cwd");
  if (cwd != nullptr && cwd->is_string()) out.cwd = std::string(cwd->get_string());
  const json::value* terminal = find_json(process, "terminal");
  out.terminal = terminal != nullptr && terminal->is_bool() && terminal->get_bool();
  const json::value* restricted = find_json(process, "noNewPrivileges");
  out.no_new_privileges = restricted != nullptr && restricted->is_bool() && restricted->get_bool();
  const json::value* profile = find_json(process, "apparmorProfile");
  if (profile != nullptr && profile->is_string())
    out.apparmor_profile = profile->get_string().c_str();
  const json::value* capabilities = find_json(process, "capabilities");
  if (capabilities != nullptr && capabilities->is_object()) {
    out.capabilities = texts(capabilities->get_object(), "bounding");
  }
  const json::value* limits = find_json(process, "rlimits");
  if (limits != nullptr && limits->is_array()) {
    const auto number = [](const json::value* value) {
      if (value == nullptr) return uint64_t{0};
      return value->is_uint64() ? value->get_uint64() : static_cast<uint64_t>(value->get_int64());
    };
    for (const json::value& limit : limits->get_array()) {
      const json::object& each = limit.get_object();
      const json::value* type = find_json(each, "type");
      if (type == nullptr) continue;
      out.limits.push_back({std::string(type->get_string()), number(find_json(each, "soft")),
                            number(find_json(each, "hard"))});
    }
  }
  const json::value* user = find_json(process, "user");
  if (user == nullptr || !user->is_object()) return out;
  out.user.uid = id(find_json(user->get_object(), "uid"));
  out.user.gid = id(find_json(user->get_object(), "gid"));
  const json::value* groups = find_json(user->get_object(), "additionalGids");
  if (groups == nullptr || !groups->is_array()) return out;
  for (const json::value& group : groups->get_array()) out.user.groups.push_back(id(&group));
  std::erase(out.user.groups, out.user.gid);
  return out;
}

}  // namespace shoal::worker
