// Reads the kernel's log and the conntrack tables of the workloads.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"
#include "diagnose/observe/host/checks.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::diagnose::host_check {
namespace {

uint64_t conntrack_sysctl(const std::string& name) {
  const Result<std::string> text = read_file("/proc/sys/net/netfilter/nf_conntrack_" + name);
  return text ? leading_number<uint64_t>(*text).value_or(0) : 0;
}

void read_kernel_log(Moment deadline, RecentEvents& events) {
  // Only the initial network namespace has this sysctl. Any other daemon shares its kernel.
  if (access("/proc/sys/net/ipv4/neigh/default/gc_thresh3", F_OK) != 0) return;
  const UniqueFd log(open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  std::array<char, 8192> record{};  // The kernel formats no longer record.
  for (Moment now; log.valid() && (now = std::chrono::steady_clock::now()) < deadline;) {
    const ssize_t size = read(log.get(), record.data(), record.size());
    if (size < 0 && errno == EPIPE) continue;  // The kernel has overwritten that record.
    if (size <= 0) return;
    note_kernel_record({record.data(), static_cast<size_t>(size)}, now.time_since_epoch(), events);
  }
}

}  // namespace

RecentEvents read_recent_events(const std::vector<NamedNamespace>& workloads, Moment deadline) {
  RecentEvents events{.conntrack_limit = conntrack_sysctl("max")};
  read_kernel_log(deadline, events);
  for (const auto& [name, space] : workloads) {
    if (events.conntrack_limit == 0 || std::chrono::steady_clock::now() >= deadline) break;
    const Result<worker::OpenedNamespace> opened = worker::open_namespace(space);
    if (!opened) continue;  // The workload has exited.
    RecentEvents::Table& table = events.tables.emplace_back(RecentEvents::Table{name});
    (void)vxlan::run_in_namespace(opened->fd, [&table] {
      table.entries = conntrack_sysctl("count");
      return ok_status();
    });
  }
  return events;
}

}  // namespace shoal::diagnose::host_check
