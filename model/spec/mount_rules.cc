#include "model/spec/mount_rules.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>

#include "model/quote.h"
#include "model/spec/container_rules.h"

namespace shoal {
namespace {

constexpr size_t kMaxVolumeOption = 4095;  // mount(2) reads one page of options.
constexpr size_t kMaxSubpath = 4095;       // PATH_MAX, without the null byte.

constexpr std::array<std::string_view, 20> kTmpfsFlags = {
    "defaults", "exec",       "noexec",   "suid",       "nosuid",      "dev",          "nodev",
    "sync",     "async",      "dirsync",  "mand",       "nomand",      "atime",        "noatime",
    "diratime", "nodiratime", "relatime", "norelatime", "strictatime", "nostrictatime"};

// Returns true for digits that are followed by at most one of `suffixes`.
bool is_amount(std::string_view text, std::string_view suffixes) {
  if (!text.empty() && suffixes.find(text.back()) != suffixes.npos) text.remove_suffix(1);
  return !text.empty() && text.find_first_not_of("0123456789") == text.npos;
}

bool is_tmpfs_option(std::string_view option) {
  const size_t equals = option.find('=');
  if (equals == option.npos) {
    return is_propagation(option) || std::ranges::count(kTmpfsFlags, option) != 0;
  }
  const std::string_view key = option.substr(0, equals);
  const std::string_view value = option.substr(equals + 1);
  if (key == "uid" || key == "gid" || key == "mode") return is_amount(value, "");
  if (key == "nr_inodes" || key == "nr_blocks") return is_amount(value, "kKmMgG");
  if (key == "size") return is_amount(value, "kKmMgG%");
  return key == "mpol" && !value.empty() && value.find(',') == value.npos;
}

Status check_tmpfs_mount(const containers::Mount& mount) {
  for (const std::string& option : mount.tmpfs_options()) {
    if (is_tmpfs_option(option)) continue;
    return invalid_argument("invalid tmpfs option " + quote_input(option) +
                            ": expected a mount flag such as ro, exec or nosuid, a number for "
                            "size=, mode=, uid=, gid=, nr_inodes= or nr_blocks=, or mpol=POLICY");
  }
  return ok_status();
}

// The node checks the symbolic links on the path at each start.
Status check_subpath(const containers::Mount& mount) {
  const std::string& subpath = mount.subpath();
  if (mount.source().empty()) {
    return invalid_argument("must not set Subpath when using anonymous volumes: name the volume");
  }
  const std::filesystem::path path = std::filesystem::path(subpath).lexically_normal();
  if (path.is_absolute() || *path.begin() == ".." || subpath.size() > kMaxSubpath ||
      subpath.find('\0') != subpath.npos) {
    return invalid_argument("invalid subpath " + quote_input(subpath) +
                            ": subpath must be a relative path within the volume");
  }
  return ok_status();
}

Status check_volume_mount(const containers::Mount& mount) {
  if (!mount.source().empty()) SHOAL_TRY(check_volume_name(mount.source()));
  if (!mount.subpath().empty()) SHOAL_TRY(check_subpath(mount));
  if (names_volume_plugin(mount.volume_driver())) return check_volume_driver(mount.volume_driver());
  return check_volume_options({mount.volume_options().begin(), mount.volume_options().end()});
}

Status check_bind_mount(const containers::Mount& mount) {
  if (!mount.source().starts_with('/')) {
    return invalid_argument("invalid mount path: '" + mount.source() +
                            "': the source of a bind mount must be absolute");
  }
  const std::string& recursive = mount.bind_recursive();
  if (recursive.empty() || recursive == "disabled") return ok_status();
  if (recursive != "writable" && recursive != "readonly") {
    return invalid_argument(
        "invalid value " + quote_input(recursive) +
        " for bind-recursive: expected enabled, disabled, writable or readonly");
  }
  if (!mount.read_only()) {
    return invalid_argument("bind-recursive=" + recursive + " needs the option readonly");
  }
  // A mount that propagates into the container later would be writable.
  const bool is_private = mount.propagation().empty() || mount.propagation() == "rprivate";
  if (recursive == "writable" || is_private) return ok_status();
  return invalid_argument("bind-recursive=readonly needs bind-propagation=rprivate");
}

Status check_mount_type(const containers::Mount& mount) {
  const std::string& type = mount.type();
  if (type == "cluster") {
    return invalid_argument(
        "cluster volumes (CSI) are not supported: use a volume plugin that runs on the hosts, or a "
        "local volume that mounts NFS or CIFS");
  }
  if (type != "bind" && type != "volume" && type != "tmpfs") {
    return invalid_argument("unknown mount type \"" + type + "\": expected bind, volume or tmpfs");
  }
  const bool for_volume = !mount.volume_driver().empty() || !mount.volume_options().empty() ||
                          !mount.volume_labels().empty() || !mount.subpath().empty();
  if ((for_volume && type != "volume") || (!mount.bind_recursive().empty() && type != "bind") ||
      (!mount.tmpfs_options().empty() && type != "tmpfs")) {
    return invalid_argument("the " + type + " mount at " + quote_input(mount.target()) +
                            " has options of another mount type: remove them or change the type");
  }
  if (!mount.propagation().empty() && !is_propagation(mount.propagation())) {
    return invalid_argument("invalid mount propagation " + quote_input(mount.propagation()) +
                            ": expected [r]private, [r]shared or [r]slave");
  }
  if (type == "tmpfs") return check_tmpfs_mount(mount);
  return type == "volume" ? check_volume_mount(mount) : check_bind_mount(mount);
}

}  // namespace

std::string clean_path(std::string_view path) {
  std::string out = std::filesystem::path("/" + std::string(path)).lexically_normal();
  while (out.starts_with("//")) out.erase(0, 1);
  while (out.size() > 1 && out.back() == '/') out.pop_back();
  return out;
}

bool is_propagation(std::string_view mode) {
  if (mode.starts_with('r')) mode.remove_prefix(1);
  return mode == "private" || mode == "shared" || mode == "slave";
}

bool names_volume_plugin(std::string_view driver) { return !driver.empty() && driver != "local"; }

Status check_volume_driver(const std::string& driver) {
  if (driver.find('/') == driver.npos) return ok_status();
  return invalid_argument("volume driver " + quote_input(driver) +
                          " is a managed plugin, and these are not supported: run the plugin as a "
                          "host service with a socket in /run/docker/plugins, and use that name");
}

Status check_volume_options(const VolumeOptions& options) {
  for (const auto& [key, value] : options) {
    if (key == "size") {
      return invalid_argument(
          "quota size requested but no quota support: omit the volume option \"size\", or use "
          "o=size=64m for a tmpfs");
    }
    if (key != "type" && key != "device" && key != "o") {
      return invalid_argument("invalid volume option " + quote_input(key) +
                              ": valid options are type, device and o");
    }
    if (value.size() > kMaxVolumeOption || value.find('\0') != value.npos) {
      return invalid_argument("invalid value for volume option " + key + ": expected at most " +
                              std::to_string(kMaxVolumeOption) + " bytes and no null byte");
    }
  }
  if (options.empty()) return ok_status();
  for (const std::string key : {"type", "device"}) {
    if (const auto found = options.find(key); found == options.end() || found->second.empty()) {
      return invalid_argument("missing required volume option \"" + key +
                              "\": a volume with options needs both type and device");
    }
  }
  return ok_status();
}

Status check_mounts(const containers::ContainerSpec& spec) {
  std::set<std::string> targets;
  for (const containers::Mount& mount : spec.mounts()) {
    const std::string target = clean_path(mount.target());
    if (!mount.target().starts_with('/') || target == "/") {
      return invalid_argument("invalid mount path: '" + mount.target() +
                              "': the target must be absolute, and not the root directory");
    }
    if (!targets.insert(target).second) {
      return invalid_argument("Duplicate mount point: " + target + ": remove one of the mounts");
    }
    SHOAL_TRY(check_mount_type(mount));
  }
  for (const std::string& target : spec.files()) {
    if (targets.insert(target).second) continue;
    return invalid_argument("a mount and a secret or config have the same target " + target +
                            ": remove one, or change its target");
  }
  return ok_status();
}

}  // namespace shoal
