#include "worker/kernel/namespace_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/types/number.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/netlink/socket.h"

namespace shoal::worker {
namespace {

// IFNAMSIZ with its terminating zero is 16.
constexpr size_t kMaxIfname = 15;
// Of /proc/<pid>/stat, counted after the command's closing parenthesis: state is field 3.
constexpr int kStartTimeAfterCommand = 22 - 3;
// This many bytes hold the command and the 21 numbers up to the start time.
constexpr size_t kMaxStatSize = 1024;

// Returns 0 if there is no such process. A lack of descriptors must not pass for an exit, because
// the process's endpoints would be removed.
Result<uint64_t> start_time_of(int32_t pid) {
  const std::string path = "/proc/" + std::to_string(pid) + "/stat";
  const UniqueFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid() && (errno == EMFILE || errno == ENFILE || errno == ENOMEM)) {
    return vxlan::errno_error(errno, "open " + path);
  }
  std::array<char, kMaxStatSize> buffer;
  const ssize_t size = read(file.get(), buffer.data(), buffer.size());
  if (size <= 0) return uint64_t{0};
  const std::string_view stat(buffer.data(), static_cast<size_t>(size));
  // The command may hold spaces and parentheses; it ends at the last one.
  size_t at = stat.rfind(')');
  if (at == std::string::npos) return uint64_t{0};
  for (int field = 0; field <= kStartTimeAfterCommand; ++field) {
    at = stat.find(' ', at + 1);
    if (at == std::string::npos) return uint64_t{0};
  }
  return leading_number<uint64_t>(stat.substr(at + 1)).value_or(0);
}

Status check_process(const NamespaceRef& ref) {
  const uint64_t started = SHOAL_TRY(start_time_of(ref.pid));
  if (started == 0) {
    const std::string number = std::to_string(ref.pid);
    return not_found(ref.pid_start_time == 0 ? "no process " + number
                                             : "process " + number + " exited");
  }
  if (ref.pid_start_time != 0 && ref.pid_start_time != started) {
    return not_found("process " + std::to_string(ref.pid) +
                     " exited, and another process now has its PID");
  }
  return ok_status();
}

Status check_ifname(const std::string& ifname) {
  if (ifname.empty()) return ok_status();
  const bool printable = ifname.find_first_of(" /:\t\n%") == std::string::npos;
  if (ifname.size() > kMaxIfname || !printable || ifname == "." || ifname == "..") {
    return invalid_argument("invalid interface name \"" + ifname.substr(0, 64) +
                            "\": expected 1 to " + std::to_string(kMaxIfname) +
                            " characters without spaces, '/', ':' or '%'");
  }
  return ok_status();
}

bool differs(const NamespaceRef& ref, const vxlan::NamespaceIdentity& now) {
  return ref.inode != 0 && (ref.inode != now.inode || ref.device != now.device);
}

std::string subject(const NamespaceRef& ref) {
  return ref.path.empty() ? "process " + std::to_string(ref.pid) : ref.path;
}

Error not_the_same(const NamespaceRef& ref) {
  return not_found(ref.path.empty() ? "process " + std::to_string(ref.pid) +
                                          " moved to another network namespace"
                                    : ref.path + " now refers to a different network namespace");
}

}  // namespace

Result<OpenedNamespace> open_namespace(const NamespaceRef& ref) {
  OpenedNamespace opened;
  opened.ref = ref;
  if (!ref.path.empty()) {
    Result<vxlan::NamespaceFd> fd = vxlan::NamespaceFd::open(ref.path);
    // A runtime may unmount a namespace and leave the mount point, which is an ordinary file.
    const bool unmounted = !fd && fd.error().code == ErrorClass::kInvalidArgument && ref.inode != 0;
    if (unmounted || (!fd && fd.error().code == ErrorClass::kNotFound)) {
      return not_found("there is no network namespace at " + ref.path);
    }
    opened.fd = SHOAL_TRY(std::move(fd));
  } else if (ref.pid > 0) {
    SHOAL_TRY(check_process(ref));
    opened.fd = SHOAL_TRY(vxlan::NamespaceFd::open_pid(ref.pid));
    opened.ref.pid_start_time = SHOAL_TRY(start_time_of(ref.pid));
    // Asked again after opening: the process may have ended and its number been reused meanwhile.
    SHOAL_TRY(check_process(opened.ref));
  } else {
    return invalid_argument("specify a network namespace by path or by process ID");
  }
  if (differs(ref, opened.fd.identity())) return not_the_same(ref);
  opened.ref.device = opened.fd.identity().device;
  opened.ref.inode = opened.fd.identity().inode;
  return opened;
}

Result<NamespaceRef> check_namespace(const vxlan::NamespaceFd& host, const NamespaceRef& ref,
                                     const std::string& ifname) {
  SHOAL_TRY(check_ifname(ifname));
  const OpenedNamespace opened = SHOAL_TRY(open_namespace(ref));
  const auto own = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  if (opened.fd.identity() == host.identity() || opened.fd.identity() == own.identity()) {
    return invalid_argument(subject(ref) +
                            " is in this host's own network namespace: an endpoint needs a "
                            "separate one (unshare --net, ip netns add)");
  }
  if (ifname.empty()) return opened.ref;
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(opened.fd));
  const Result<vxlan::Link> taken = vxlan::get_link(socket, ifname);
  if (taken.ok()) {
    return already_exists("interface " + ifname +
                          " already exists in that namespace: choose another with --ifname");
  }
  if (taken.error().code != ErrorClass::kNotFound) return taken.error();
  return opened.ref;
}

Status still_there(const NamespaceRef& ref) {
  if (ref.path.empty()) {
    SHOAL_TRY(check_process(ref));
    const auto now = vxlan::identify("/proc/" + std::to_string(ref.pid) + "/ns/net");
    if (!now) return not_found("process " + std::to_string(ref.pid) + " exited");
    return differs(ref, *now) ? Status(not_the_same(ref)) : ok_status();
  }
  const auto now = vxlan::identify(ref.path);
  if (!now) {
    if (now.error().code != ErrorClass::kNotFound) return now.error();
    return not_found("network namespace " + ref.path + " no longer exists");
  }
  return differs(ref, *now) ? Status(not_the_same(ref)) : ok_status();
}

}  // namespace shoal::worker
