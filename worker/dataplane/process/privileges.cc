#include "worker/dataplane/process/privileges.h"

#include <grp.h>
#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "vxlan/netlink/errno_error.h"

namespace shoal::worker::dataplane {
namespace {

// `nobody` owns no files, and needs no account that an installation would have to create.
constexpr uid_t kNobody = 65534;

Status become_nobody() {
  if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0) return vxlan::errno_error(errno, "set keepcaps");
  if (setresgid(kNobody, kNobody, kNobody) != 0) {
    // A user namespace may not map that ID. Its root is no root of the host, and loses its
    // capabilities all the same.
    return errno == EINVAL ? ok_status() : Status(vxlan::errno_error(errno, "change the group"));
  }
  if (setgroups(0, nullptr) != 0 || setresuid(kNobody, kNobody, kNobody) != 0) {
    return vxlan::errno_error(errno, "change the user");
  }
  return ok_status();
}

// Lets the resolver's thread take the lowest real-time priority (base/runtime/real_time.h). The
// kernel kills the process if it computes at that priority for two seconds without a pause.
void allow_real_time() {
  constexpr rlim_t kMaxMicroseconds = 2'000'000;
  const rlimit time{kMaxMicroseconds, kMaxMicroseconds};
  const rlimit priority{1, 1};
  // Without CAP_SYS_RESOURCE, the thread runs at the normal priority.
  if (setrlimit(RLIMIT_RTTIME, &time) == 0) (void)setrlimit(RLIMIT_RTPRIO, &priority);
}

}  // namespace

Status drop_privileges(bool net_admin) {
  allow_real_time();
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
    return vxlan::errno_error(errno, "set no_new_privs");
  }
  // This fails after the last capability, or without CAP_SETPCAP. With no_new_privs, the bounding
  // set is only a second line of defense.
  unsigned long capability = 0;
  while (prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0) ++capability;
  if (geteuid() == 0) SHOAL_TRY(become_nobody());
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> kept{};
  if (net_admin) kept[0].effective = kept[0].permitted = 1U << CAP_NET_ADMIN;
  if (syscall(SYS_capset, &header, kept.data()) != 0) {
    return vxlan::errno_error(errno, "drop capabilities");
  }
  if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0) return vxlan::errno_error(errno, "forbid tracing");
  return ok_status();
}

}  // namespace shoal::worker::dataplane
