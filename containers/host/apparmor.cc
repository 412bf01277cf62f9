#include "containers/host/apparmor.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr char kLoadedProfiles[] = "/sys/kernel/security/apparmor/profiles";
constexpr std::chrono::seconds kProfileLoadTime{60};

// AppArmor has no "all except" in deny rules, so character classes spell out the exceptions.
constexpr char kProfileRules[] = R"( flags=(attach_disconnected,mediate_deleted) {
  capability,
  file,
  network,
  umount,
  deny mount,
  # The seccomp filter cannot see the address family in socketcall(2).
  deny network alg,
  deny network vsock,

  # The host and the runtime may signal a container. Containers stay within this profile.
  signal (receive) peer=unconfined,
  signal (receive) peer={runc,crun},
  signal (send,receive) peer=@{profile_name},
  ptrace (trace,tracedby,read,readby) peer=@{profile_name},

  # In /proc, only /proc/PID/ and /proc/sys/kernel/shm* are writable.
  deny /proc/* w,
  deny /proc/{[^1-9/],[^1-9/][^0-9/],[^1-9s/][^0-9y/][^0-9s/]}/** w,
  deny /proc/[^1-9/][^0-9/][^0-9/][^0-9/]*/** w,
  deny /proc/sys/[^k]** w,
  deny /proc/sys/kernel/{?,??,[^s][^h][^m]**} w,
  deny /proc/{kcore,sysrq-trigger} rwklx,

  # In /sys, only /sys/fs/cgroup/ is writable.
  deny /sys/{[^f],f[^s]}*/** wklx,
  deny /sys/fs/{[^c],c[^g],cg[^r]}*/** wklx,
  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,
}
)";

bool is_present(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

}  // namespace

Result<std::string> AppArmor::profile_for(const std::string& requested, bool privileged,
                                          const std::stop_token& stop) {
  const auto enabled = read_file(root_ + "/sys/module/apparmor/parameters/enabled");
  // Inside another container, the list of profiles is absent or unreadable.
  const bool in_kernel =
      enabled && enabled->starts_with('Y') && read_file(root_ + kLoadedProfiles).ok();
  if (requested == "unconfined" || (requested.empty() && privileged)) {
    return std::string(in_kernel ? "unconfined" : "");
  }
  const std::string parser = root_ + "/sbin/apparmor_parser";
  if (requested.empty() && !(in_kernel && is_present(parser))) return std::string();
  if (!in_kernel) {
    return unimplemented("cannot apply AppArmor profile " + quote_input(requested) +
                         ", because AppArmor is not enabled on this host: remove the option");
  }
  // Scripts that were written for Docker name its default profile.
  if (requested.empty() || requested == kDefaultProfile ||
      (requested == "docker-default" && !is_loaded(requested))) {
    SHOAL_TRY(load_default(parser, stop));
    return std::string(kDefaultProfile);
  }
  if (is_loaded(requested)) return requested;
  return invalid_argument("AppArmor profile " + quote_input(requested) +
                          " is not loaded: load it with `apparmor_parser -r FILE`");
}

bool AppArmor::is_loaded(const std::string& profile) const {
  const auto lines = read_file(root_ + kLoadedProfiles);  // Each line is "NAME (MODE)".
  return lines && ("\n" + *lines).find("\n" + profile + " (") != std::string::npos;
}

Status AppArmor::unload_default() {
  const std::lock_guard lock(mutex_);
  if (!is_loaded(kDefaultProfile)) return ok_status();
  // The kernel would leave such a process unconfined.
  const std::string name = kDefaultProfile;
  std::error_code error;
  for (std::filesystem::directory_iterator at(root_ + "/proc", error), end; !error && at != end;
       at.increment(error)) {
    for (const char* file : {"attr/apparmor/current", "attr/current"}) {
      const auto label = read_file(at->path() / file);
      if (label && label->starts_with(name + " (")) return ok_status();
    }
  }
  const std::string path = root_ + "/sys/kernel/security/apparmor/.remove";
  const UniqueFd removal(open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (removal.valid() && write(removal.get(), name.data(), name.size()) >= 0) return ok_status();
  const std::string reason = std::strerror(errno);
  return internal_error("cannot unload AppArmor profile " + name + ": " + reason);
}

Status AppArmor::load_default(const std::string& parser, const std::stop_token& stop) {
  const std::lock_guard lock(mutex_);
  if (current_ && is_loaded(kDefaultProfile)) return ok_status();
  // Later ABIs mediate more, which these rules would then deny.
  const bool has_abi = is_present(root_ + "/etc/apparmor.d/abi/3.0");
  const std::string source =
      std::string(has_abi ? "abi <abi/3.0>,\n" : "") + "profile " + kDefaultProfile + kProfileRules;
  const std::string path = directory_ + "/apparmor-profile";
  SHOAL_TRY(make_directories(directory_));
  SHOAL_TRY(write_file_atomic(path, source, 0600, Outlives::kProcess));
  const auto loaded =
      run_program({parser, "--replace", "--skip-cache", path}, kProfileLoadTime, stop);
  if (!loaded) return loaded.error().wrap("cannot load the default AppArmor profile");
  current_ = true;
  return ok_status();
}

}  // namespace shoal::worker
