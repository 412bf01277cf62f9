#include "base/runtime/real_time.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <string>

#include "base/runtime/files.h"
#include "base/types/strings.h"

namespace shoal {
namespace {

constexpr int kLowest = 1;  // of the real-time priorities

// Where a kernel shares out real-time work by groups (CONFIG_RT_GROUP_SCHED), a thread like this in
// a group without a share would keep whole branches of groups from having shares of the processor:
// containers' limits among them. In the root group it does not, and where the group has its share
// already the kernel says itself whether it may be.
bool is_harmless() {
  const auto groups = read_file("/proc/self/cgroup");
  if (!groups.ok()) return false;
  const size_t at = groups->find("0::/");
  if (at == std::string::npos) return true;  // only older hierarchies, one for the processor alone
  const size_t end = groups->find('\n', at);
  const std::string path = groups->substr(at + 4, end == std::string::npos ? end : end - at - 4);
  if (path.empty()) return true;
  const auto controllers = read_file("/sys/fs/cgroup/" + path + "/cgroup.controllers");
  return controllers.ok() && std::ranges::contains(split_words(*controllers), "cpu");
}

}  // namespace

std::atomic<int> RealTime::thread_ = 0;
std::atomic<bool> RealTime::lost_ = false;

bool RealTime::take() {
  int nobody = 0;
  if (!is_harmless() || !thread_.compare_exchange_strong(nobody, gettid())) return false;
  struct sigaction action {};
  action.sa_handler = on_signal;
  action.sa_flags = SA_RESTART;
  sigaction(SIGXCPU, &action, nullptr);
  if (set()) return true;
  thread_ = 0;
  return false;
}

void RealTime::take_again() {
  lost_ = false;
  set();
}

void RealTime::leave() {
  on_signal(0);
  lost_ = false;
  thread_ = 0;
}

// The kernel raises the limit whenever it signals.
bool RealTime::set() {
  rlimit limit{};
  getrlimit(RLIMIT_RTTIME, &limit);
  limit.rlim_cur = std::chrono::microseconds(kMostAtOnce).count();
  if (setrlimit(RLIMIT_RTTIME, &limit) != 0) return false;
  const sched_param priority{.sched_priority = kLowest};
  return sched_setscheduler(thread_, SCHED_RR | SCHED_RESET_ON_FORK, &priority) == 0;
}

// On any thread of the process.
void RealTime::on_signal(int) {
  const int error = errno;
  const sched_param none{};
  sched_setscheduler(thread_, SCHED_OTHER | SCHED_RESET_ON_FORK, &none);
  lost_ = true;
  errno = error;
}

}  // namespace shoal
