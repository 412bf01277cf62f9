#include "containers/volumes/volume_device.h"

#include <netdb.h>
#include <sys/mount.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <ranges>
#include <vector>

#include "base/types/strings.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

struct MountFlag {
  std::string_view set;
  std::string_view clear;
  unsigned long bits;
};
constexpr std::array kMountFlags = {MountFlag{"ro", "rw", MS_RDONLY},
                                    MountFlag{"nosuid", "suid", MS_NOSUID},
                                    MountFlag{"nodev", "dev", MS_NODEV},
                                    MountFlag{"noexec", "exec", MS_NOEXEC},
                                    MountFlag{"sync", "async", MS_SYNCHRONOUS},
                                    MountFlag{"dirsync", "", MS_DIRSYNC},
                                    MountFlag{"mand", "nomand", MS_MANDLOCK},
                                    MountFlag{"noatime", "atime", MS_NOATIME},
                                    MountFlag{"nodiratime", "diratime", MS_NODIRATIME},
                                    MountFlag{"relatime", "norelatime", MS_RELATIME},
                                    MountFlag{"strictatime", "nostrictatime", MS_STRICTATIME},
                                    MountFlag{"bind", "", MS_BIND},
                                    MountFlag{"rbind", "", MS_BIND | MS_REC},
                                    MountFlag{"defaults", "", 0}};

// Returns false if `option` is not a flag of mount(2), and so belongs to the file system.
bool take_mount_flag(const std::string& option, DeviceMount& out) {
  if (option.empty()) return false;  // CIFS writes a comma in a password as two commas.
  if (is_propagation(option)) {
    out.propagation = option.ends_with("shared")  ? MS_SHARED
                      : option.ends_with("slave") ? MS_SLAVE
                                                  : MS_PRIVATE;
    if (option.starts_with('r')) out.propagation |= MS_REC;
    return true;
  }
  const auto* flag = std::ranges::find_if(kMountFlags, [&](const MountFlag& each) {
    return option == each.set || option == each.clear;
  });
  if (flag == kMountFlags.end()) return false;
  out.flags = option == flag->set ? out.flags | flag->bits : out.flags & ~flag->bits;
  return true;
}

// Returns the server in "HOST:/PATH" (NFS) or "//HOST/SHARE" (CIFS). It is empty if there is none.
std::string server_in(const DeviceMount& mount) {
  const std::string& device = mount.source;
  if (device.starts_with("//")) return device.substr(2, device.find('/', 2) - 2);
  const size_t end = device.find(":/");
  return end == device.npos ? "" : device.substr(0, end);
}

Status add_server_address(const DeviceMount& mount, const HostResolver& resolve,
                          std::vector<std::string>& data) {
  auto given = std::ranges::find_if(data, [](const std::string& option) {
    return option.starts_with("addr=") || option.starts_with("ip=");
  });
  if (given == data.end()) given = data.insert(data.begin(), "addr=" + server_in(mount));
  const size_t start = given->find('=') + 1;
  std::string host = given->substr(start);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty()) {
    return invalid_argument("the " + mount.type + " volume names no server: add o=addr=HOST");
  }
  *given = given->substr(0, start) + SHOAL_TRY(resolve(host));
  return ok_status();
}

Status check_bind_device(const DeviceMount& mount, const std::vector<std::string>& data) {
  if (!mount.source.starts_with('/')) {
    return invalid_argument("invalid device " + quote_input(mount.source) +
                            ": the device of a bind volume must be an absolute path");
  }
  for (const std::string& option : data) {
    if (option.empty()) continue;
    return invalid_argument("mount option " + quote_input(option.substr(0, option.find('='))) +
                            " has no effect on a bind volume: remove the option");
  }
  return ok_status();
}

Error mount_failure(const DeviceMount& device, int error) {
  const std::string text = "cannot mount " + quote_input(device.source) + " with type " +
                           quote_input(device.type) + ": ";
  if (error == ENODEV) return unimplemented(text + "the kernel does not have this file system");
  if (error == ENOENT || error == EINVAL || error == ENOTDIR || error == ENOTBLK) {
    return invalid_argument(text + std::strerror(error) +
                            ": check the volume's device and options");
  }
  return internal_error(text + std::strerror(error));
}

}  // namespace

Result<std::string> resolve_server(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  int error = getaddrinfo(host.c_str(), nullptr, &hints, &found);
  std::array<char, NI_MAXHOST> text{};
  if (error == 0) {
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
    const addrinfo* chosen = found;
    while (chosen != nullptr && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
    if (chosen == nullptr) chosen = found;
    error = getnameinfo(chosen->ai_addr, chosen->ai_addrlen, text.data(), text.size(), nullptr, 0,
                        NI_NUMERICHOST);
  }
  if (error == 0) return std::string(text.data());
  return unavailable("cannot resolve the server " + quote_input(host) + ": " + gai_strerror(error));
}

Result<DeviceMount> device_mount_of(const VolumeOptions& options, const HostResolver& resolve) {
  SHOAL_TRY(check_volume_options(options));
  DeviceMount out;
  out.source = options.at("device");
  out.type = options.at("type");
  std::vector<std::string> data;
  auto given = std::ranges::to<std::vector<std::string>>(
      split(options.contains("o") ? options.at("o") : "", ','));
  if (given.back().empty()) given.pop_back();
  for (const std::string& option : given) {
    if (!take_mount_flag(option, out)) data.push_back(option);
  }
  if ((out.flags & MS_BIND) != 0) {
    SHOAL_TRY(check_bind_device(out, data));
    // Otherwise, unmounting the volume could unmount what is mounted below the device.
    if (out.propagation == 0) out.propagation = MS_SLAVE | MS_REC;
    return out;
  }
  if (out.type == "none" || out.type == "bind") {
    return invalid_argument("a volume with type=" + out.type + " needs the option o=bind");
  }
  if (out.type == "nfs" || out.type == "nfs4" || out.type == "cifs" || out.type == "smb3") {
    SHOAL_TRY(add_server_address(out, resolve, data));
  }
  out.data = join(data, ",");
  return out;
}

Status mount_device(const DeviceMount& device, const std::string& target) {
  if (mount(device.source.c_str(), target.c_str(), device.type.c_str(), device.flags,
            device.data.c_str()) != 0) {
    return mount_failure(device, errno);
  }
  const auto change = [&](unsigned long flags) {
    return mount(nullptr, target.c_str(), nullptr, flags, nullptr) == 0;
  };
  // The kernel ignores all other flags while it creates a bind mount.
  const unsigned long others = device.flags & ~static_cast<unsigned long>(MS_BIND | MS_REC);
  const bool remount = (device.flags & MS_BIND) != 0 && others != 0;
  if ((device.propagation == 0 || change(device.propagation)) &&
      (!remount || change(MS_REMOUNT | MS_BIND | others))) {
    return ok_status();
  }
  const Error error = mount_failure(device, errno);
  umount2(target.c_str(), MNT_DETACH);
  return error;
}

}  // namespace shoal::worker
