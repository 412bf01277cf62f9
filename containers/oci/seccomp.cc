#include "containers/oci/seccomp.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <string_view>

#include "base/types/strings.h"

namespace shoal::worker {
namespace {

namespace json = boost::json;

// runc ignores names that the kernel or libseccomp does not know. The order is that of the x86-64
// system call table, which affects only how fast the profile compiles (see rule()).
constexpr std::string_view kForAll =
    "read write open close stat fstat lstat poll lseek mmap mprotect munmap brk rt_sigaction "
    "rt_sigprocmask rt_sigreturn ioctl pread64 pwrite64 readv writev access pipe select "
    "sched_yield mremap msync mincore madvise shmget shmat shmctl dup dup2 pause nanosleep "
    "getitimer alarm setitimer getpid sendfile connect accept sendto recvfrom sendmsg recvmsg "
    "shutdown bind listen getsockname getpeername socketpair setsockopt getsockopt fork vfork "
    "execve exit wait4 kill uname semget semop semctl shmdt msgget msgsnd msgrcv msgctl fcntl "
    "flock fsync fdatasync truncate ftruncate getdents getcwd chdir fchdir rename mkdir rmdir "
    "creat link unlink symlink readlink chmod fchmod chown fchown lchown umask gettimeofday "
    "getrlimit getrusage sysinfo times ptrace getuid getgid setuid setgid geteuid getegid setpgid "
    "getppid getpgrp setsid setreuid setregid getgroups setgroups setresuid getresuid setresgid "
    "getresgid getpgid setfsuid setfsgid getsid capget capset rt_sigpending rt_sigtimedwait "
    "rt_sigqueueinfo rt_sigsuspend sigaltstack utime mknod statfs fstatfs getpriority setpriority "
    "sched_setparam sched_getparam sched_setscheduler sched_getscheduler sched_get_priority_max "
    "sched_get_priority_min sched_rr_get_interval mlock munlock mlockall munlockall prctl "
    "adjtimex setrlimit sync gettid readahead setxattr lsetxattr fsetxattr getxattr lgetxattr "
    "fgetxattr listxattr llistxattr flistxattr removexattr lremovexattr fremovexattr tkill time "
    "futex sched_setaffinity sched_getaffinity set_thread_area io_setup io_destroy io_getevents "
    "io_submit io_cancel get_thread_area epoll_create epoll_ctl_old epoll_wait_old "
    "remap_file_pages getdents64 set_tid_address restart_syscall semtimedop fadvise64 "
    "timer_create timer_settime timer_gettime timer_getoverrun timer_delete clock_gettime "
    "clock_getres clock_nanosleep exit_group epoll_wait epoll_ctl tgkill utimes mq_open mq_unlink "
    "mq_timedsend mq_timedreceive mq_notify mq_getsetattr waitid ioprio_set ioprio_get "
    "inotify_init inotify_add_watch inotify_rm_watch openat mkdirat mknodat fchownat futimesat "
    "newfstatat unlinkat renameat linkat symlinkat readlinkat fchmodat faccessat pselect6 ppoll "
    "set_robust_list get_robust_list splice tee sync_file_range vmsplice utimensat epoll_pwait "
    "signalfd timerfd_create eventfd fallocate timerfd_settime timerfd_gettime accept4 signalfd4 "
    "eventfd2 epoll_create1 dup3 pipe2 inotify_init1 preadv pwritev rt_tgsigqueueinfo recvmmsg "
    "fanotify_mark prlimit64 name_to_handle_at clock_adjtime syncfs sendmmsg getcpu "
    "process_vm_readv process_vm_writev sched_setattr sched_getattr renameat2 seccomp getrandom "
    "memfd_create execveat membarrier mlock2 copy_file_range preadv2 pwritev2 pkey_mprotect "
    "pkey_alloc pkey_free statx io_pgetevents rseq uretprobe pidfd_send_signal pidfd_open "
    "close_range openat2 faccessat2 epoll_pwait2 landlock_create_ruleset landlock_add_rule "
    "landlock_restrict_self memfd_secret process_mrelease futex_waitv cachestat fchmodat2 "
    "map_shadow_stack futex_wake futex_wait futex_requeue statmount listmount mseal setxattrat "
    "getxattrat listxattrat removexattrat "
    // x86-64 does not have the remaining calls.
    "waitpid socketcall ipc sigreturn sigprocmask _llseek _newselect ugetrlimit mmap2 truncate64 "
    "ftruncate64 stat64 lstat64 fstat64 lchown32 getuid32 getgid32 geteuid32 getegid32 setreuid32 "
    "setregid32 getgroups32 setgroups32 fchown32 setresuid32 getresuid32 setresgid32 getresgid32 "
    "chown32 setuid32 setgid32 setfsuid32 setfsgid32 fcntl64 sendfile64 statfs64 fstatfs64 "
    "fadvise64_64 fstatat64 clock_gettime64 clock_adjtime64 clock_getres_time64 "
    "clock_nanosleep_time64 timer_gettime64 timer_settime64 timerfd_gettime64 timerfd_settime64 "
    "utimensat_time64 pselect6_time64 ppoll_time64 io_pgetevents_time64 recvmmsg_time64 "
    "mq_timedsend_time64 mq_timedreceive_time64 semtimedop_time64 rt_sigtimedwait_time64 "
    "futex_time64 sched_rr_get_interval_time64 recv send";

#if defined(__x86_64__)
constexpr std::array kArchitectures = {"SCMP_ARCH_X86_64", "SCMP_ARCH_X86", "SCMP_ARCH_X32"};
constexpr std::string_view kOfArchitecture = "arch_prctl modify_ldt";
#elif defined(__aarch64__)
constexpr std::array kArchitectures = {"SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM"};
constexpr std::string_view kOfArchitecture =
    "arm_fadvise64_64 arm_sync_file_range sync_file_range2 breakpoint cacheflush set_tls";
#else
#error "unsupported architecture: add its seccomp architectures and system calls here"
#endif

struct Grant {
  std::string_view capability;
  std::string_view calls;
};
constexpr std::array kGrants = {
    Grant{"CAP_DAC_READ_SEARCH", "open_by_handle_at"},
    Grant{"CAP_SYS_ADMIN",
          "bpf clone clone3 fanotify_init fsconfig fsmount fsopen fspick lookup_dcookie mount "
          "lsm_get_self_attr lsm_list_modules lsm_set_self_attr "
          "mount_setattr move_mount open_tree perf_event_open quotactl "
          "quotactl_fd setdomainname sethostname setns syslog umount umount2 unshare"},
    Grant{"CAP_SYS_BOOT", "reboot"},
    Grant{"CAP_SYS_CHROOT", "chroot"},
    Grant{"CAP_SYS_MODULE", "delete_module init_module finit_module"},
    Grant{"CAP_SYS_PACCT", "acct"},
    Grant{"CAP_SYS_PTRACE",
          "kcmp pidfd_getfd process_madvise process_vm_readv process_vm_writev ptrace"},
    Grant{"CAP_SYS_RAWIO", "iopl ioperm"},
    Grant{"CAP_SYS_TIME", "settimeofday stime clock_settime clock_settime64"},
    Grant{"CAP_SYS_TTY_CONFIG", "vhangup"},
    Grant{"CAP_SYS_NICE", "get_mempolicy mbind set_mempolicy set_mempolicy_home_node"},
    Grant{"CAP_SYSLOG", "syslog"},
    Grant{"CAP_BPF", "bpf"},
    Grant{"CAP_PERFMON", "perf_event_open"}};

// Every CLONE_NEW* flag: a new namespace gives what the container was not given.
constexpr int64_t kNewNamespaces = 0x7e020000;
// Two address families are denied. AF_ALG (38) exposes the kernel's crypto code (CVE-2026-31431),
// and AF_VSOCK (40) reaches the hypervisor from any namespace.
constexpr int kAlgFamily = 38;
constexpr std::array kLaterFamilies = {39, 41, 42, 43, 44, 45};  // AF_NFC to AF_MCTP.
constexpr int kNoSuchCall = 38;  // ENOSYS: the C library goes on with clone
// Those that programs ask for: as they are, Linux 2.6's uname, and to be told which.
constexpr std::array<int64_t, 5> kPersonalities = {0, 0x8, 0x20000, 0x20008, 0xffffffff};

json::object rule(std::string_view names, const char* action) {
  json::array list;
  for (const std::string_view name : split_words(names)) list.emplace_back(name);
  // runc compiles the profile for every exec and health check. libseccomp inserts each call into a
  // list that is sorted by number, searching from the lowest, so descending order is the fastest.
  std::reverse(list.begin(), list.end());
  return {{"names", std::move(list)}, {"action", action}};
}

json::object allow_if(std::string_view name, json::object argument) {
  json::object out = rule(name, "SCMP_ACT_ALLOW");
  argument["index"] = 0;
  out["args"] = json::array{std::move(argument)};
  return out;
}

}  // namespace

json::object seccomp_profile(const std::vector<std::string>& capabilities) {
  json::array calls{rule(kForAll, "SCMP_ACT_ALLOW"), rule(kOfArchitecture, "SCMP_ACT_ALLOW")};
  for (const int64_t persona : kPersonalities) {
    calls.emplace_back(allow_if("personality", {{"value", persona}, {"op", "SCMP_CMP_EQ"}}));
  }
  calls.emplace_back(allow_if("socket", {{"value", kAlgFamily}, {"op", "SCMP_CMP_LT"}}));
  for (const int family : kLaterFamilies) {
    calls.emplace_back(allow_if("socket", {{"value", family}, {"op", "SCMP_CMP_EQ"}}));
  }
  for (const Grant& grant : kGrants) {
    const auto held = std::find(capabilities.begin(), capabilities.end(), grant.capability);
    if (held != capabilities.end()) calls.emplace_back(rule(grant.calls, "SCMP_ACT_ALLOW"));
  }
  const auto admin = std::find(capabilities.begin(), capabilities.end(), "CAP_SYS_ADMIN");
  if (admin == capabilities.end()) {
    calls.emplace_back(allow_if(
        "clone", {{"value", kNewNamespaces}, {"valueTwo", 0}, {"op", "SCMP_CMP_MASKED_EQ"}}));
    json::object refused = rule("clone3", "SCMP_ACT_ERRNO");
    refused["errnoRet"] = kNoSuchCall;
    calls.emplace_back(std::move(refused));
  }
  json::array architectures;
  for (const char* each : kArchitectures) architectures.emplace_back(each);
  return {{"defaultAction", "SCMP_ACT_ERRNO"},
          {"architectures", std::move(architectures)},
          {"syscalls", std::move(calls)}};
}

}  // namespace shoal::worker
