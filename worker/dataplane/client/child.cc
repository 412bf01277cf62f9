#include "worker/dataplane/client/child.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <cerrno>
#include <csignal>
#include <string_view>
#include <vector>

#include "base/runtime/log_output.h"
#include "base/runtime/spawn.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/frame.h"

namespace shoal::worker::dataplane {
namespace {

// Closing a TAP device waits for the kernel's lock on all network devices.
constexpr int kExitMilliseconds = 10'000;

// Returns the holder of the lock. It is 0 for a process in another PID namespace.
std::optional<pid_t> lock_holder(const std::string& run_dir) {
  const UniqueFd file(open((run_dir + "/" + kPidName).c_str(), O_RDONLY | O_CLOEXEC));
  struct flock lock{};
  lock.l_type = F_WRLCK;
  if (!file.valid() || fcntl(file.get(), F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) return {};
  return lock.l_pid;
}

// The daemon's environment may hold credentials, such as those of a proxy.
std::vector<char*> child_environment() {
  std::vector<char*> kept;
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string_view variable = *each;
    const std::string_view name = variable.substr(0, variable.find('='));
    if (name == "JOURNAL_STREAM" || name == "TZ" || name == "LD_LIBRARY_PATH" ||
        name.ends_with("SAN_OPTIONS")) {
      kept.push_back(*each);
    }
  }
  kept.push_back(nullptr);
  return kept;
}

// The reader of a pipe would wait for the process, and a terminal would give it the user's input.
bool can_share_stderr() {
  struct stat file{};
  return log::is_stderr_the_journal() ||
         (fstat(STDERR_FILENO, &file) == 0 && S_ISREG(file.st_mode));
}

}  // namespace

Result<Child> Child::open(pid_t pid) {
  Child child;
  child.pid_ = pid;
  child.pidfd_ = UniqueFd(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
  if (child.pidfd_.valid()) return child;
  return vxlan::errno_error(errno, "open the process " + std::to_string(pid));
}

Result<std::optional<Child>> Child::find(const std::string& run_dir) {
  const std::optional<pid_t> pid = lock_holder(run_dir);
  if (!pid) return std::optional<Child>();
  if (*pid <= 0) {
    return conflict("a shoal-dataplane in another PID namespace uses the run directory " + run_dir);
  }
  Result<Child> child = open(*pid);
  // The process may have exited meanwhile, and another may have its PID.
  if (lock_holder(run_dir) != pid) return std::optional<Child>();
  if (!child) return child.error();
  return std::optional<Child>(*std::move(child));
}

Result<Child> Child::start(int program, const std::string& name, const std::string& run_dir,
                           int socket, bool net_admin) {
  std::vector<std::string> words = {name, "--run-dir", run_dir};
  if (net_admin) words.emplace_back("--net-admin");
  if (log::uses_json()) words.emplace_back("--json-logs");
  constexpr int kNull = SpawnOptions::kDevNull;
  static_assert(kFirstConnection == 3);
  const std::vector<char*> environment = child_environment();
  const SpawnOptions options{
      .arguments = std::move(words),
      .descriptors = {kNull, kNull, can_share_stderr() ? STDERR_FILENO : kNull, socket, program},
      .path = "/proc/self/fd/4",  // The process closes this descriptor when it starts.
      .environment = environment.data(),
      // In a session of its own, the process does not get the signals of the daemon's terminal.
      .new_session = true};
  pid_t pid = 0;
  const int failure = spawn_process(options, pid);
  if (failure != 0) return vxlan::errno_error(failure, "start " + name);
  return open(pid);
}

void Child::remove_files(const std::string& run_dir) {
  if (lock_holder(run_dir)) return;
  for (const char* name : {kSocketName, kPidName}) unlink((run_dir + "/" + name).c_str());
}

bool Child::runs(int program) const {
  const std::string path = "/proc/" + std::to_string(pid_) + "/exe";
  const UniqueFd running(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat ours{};
  struct stat theirs{};
  if (fstat(program, &ours) != 0 || fstat(running.get(), &theirs) != 0) return false;
  if (ours.st_dev == theirs.st_dev && ours.st_ino == theirs.st_ino) return true;
  if (ours.st_size != theirs.st_size) return false;
  constexpr size_t kChunk = 64 << 10;
  Bytes left(kChunk);
  Bytes right(kChunk);
  for (off_t at = 0; at < ours.st_size;) {
    const ssize_t size = pread(program, left.data(), kChunk, at);
    if (size <= 0 || pread(running.get(), right.data(), kChunk, at) != size) return false;
    if (left != right) return false;
    at += size;
  }
  return true;
}

// The process keeps nothing that an orderly exit would save.
Result<std::string> Child::kill() {
  syscall(SYS_pidfd_send_signal, pidfd_.get(), SIGKILL, nullptr, 0);
  pollfd exited{pidfd_.get(), POLLIN, 0};
  int ready = 0;
  do {
    ready = poll(&exited, 1, kExitMilliseconds);
  } while (ready < 0 && errno == EINTR);
  if (ready <= 0) {
    return deadline_exceeded("shoal-dataplane (pid " + std::to_string(pid_) +
                             ") has not exited after SIGKILL");
  }
  constexpr auto kByPidfd = static_cast<idtype_t>(3);  // P_PIDFD, which glibc 2.35 lacks
  siginfo_t info{};
  // An adopted process is not a child.
  if (waitid(kByPidfd, static_cast<id_t>(pidfd_.get()), &info, WEXITED | WNOHANG) != 0) {
    return std::string("unknown");
  }
  return (info.si_code == CLD_EXITED ? "exit code " : "signal ") + std::to_string(info.si_status);
}

}  // namespace shoal::worker::dataplane
