#include "node/host/limit_watch.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <mutex>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/shortage_log.h"
#include "base/runtime/system_ports.h"
#include "base/types/number.h"
#include "diagnose/observe/host/checks.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/netlink/message.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::node {
namespace {

constexpr char kLimitLog[] = "limits";
constexpr std::chrono::seconds kLimitCheckInterval{3};
// The kernel walks the links of all namespaces to answer, and a machine may run many daemons in
// namespaces. None of those can raise the limit, so they read the tables once in this many checks.
constexpr uint64_t kNeighborChecksApart = 10;
// containerd is asked for its root once in this many checks, until it answers.
constexpr uint64_t kRootQueriesApart = 10;
constexpr std::chrono::milliseconds kRootQueryTime{500};  // A stop of the daemon may wait for this.
constexpr size_t kMaxProcFile = 16'384;
constexpr size_t kMaxTableMessage = 2048;  // Linux sends about 400 bytes.

// Returns the number that follows `label` in a file below /proc.
std::optional<uint64_t> read_proc_number(const std::string& path, std::string_view label = "") {
  const Result<std::string> text = read_file("/proc/" + path, kMaxProcFile);
  if (!text) return std::nullopt;
  const size_t start = text->find_first_of("0123456789", text->find(label));
  if (start == std::string::npos) return std::nullopt;
  return leading_number<uint64_t>(std::string_view(*text).substr(start));
}

uint64_t read_sysctl_or_zero(const std::string& key) {
  return read_proc_number("sys/" + key).value_or(0);
}

// Copies as much of a struct as this kernel sends.
template <typename T>
T read_struct(const nlattr* attribute) {
  T value{};
  if (attribute == nullptr) return value;
  std::memcpy(&value, nla_data(attribute),
              std::min(sizeof value, static_cast<size_t>(nla_len(attribute))));
  return value;
}

// Unlike /proc, netlink shows these tables in every network namespace. The dump begins with the
// table, and goes on with the settings of each link. Its cost grows with the square of the links,
// so only the first message is read. Returns nothing if the kernel lacks the family.
Result<std::optional<diagnose::NeighborTable>> read_neighbor_table(Family family) {
  const std::string action = "read the neighbor table";
  const UniqueFd fd(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  if (!fd.valid()) return vxlan::errno_error(errno, action);
  const uint8_t number = family == Family::kV4 ? AF_INET : AF_INET6;
  const vxlan::Message request(RTM_GETNEIGHTBL, NLM_F_DUMP, ndtmsg{.ndtm_family = number});
  if (send(fd.get(), request.header(), request.header()->nlmsg_len, 0) < 0) {
    return vxlan::errno_error(errno, action);
  }
  alignas(nlmsghdr) std::array<char, kMaxTableMessage> buffer;
  const ssize_t size = recv(fd.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (size < 0) return vxlan::errno_error(errno, action);
  const auto* const first = reinterpret_cast<const nlmsghdr*>(buffer.data());
  std::optional<diagnose::NeighborTable> table;
  if (!nlmsg_ok(first, static_cast<int>(size)) || first->nlmsg_type != RTM_NEWNEIGHTBL)
    return table;
  const auto attributes = vxlan::Attributes::of<ndtmsg>(first);
  if (const auto limit = attributes.number<uint32_t>(NDTA_THRESH3)) {
    table = diagnose::NeighborTable{
        .entries = read_struct<ndt_config>(attributes.find(NDTA_CONFIG)).ndtc_entries,
        .limit = *limit,
        .overflows = read_struct<ndt_stats>(attributes.find(NDTA_STATS)).ndts_table_fulls};
  }
  return table;
}

std::optional<HealthWarning> check_daemon_files(bool warned) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return std::nullopt;
  const auto check = [&](uint64_t open) {
    return diagnose::check_usage(diagnose::KernelResource::kDaemonFiles, open, limit.rlim_cur,
                                 warned);
  };
  // Since Linux 6.2, the size of this directory is the number of open descriptors.
  if (struct stat status{}; stat("/proc/self/fd", &status) == 0 && status.st_size > 0) {
    return check(static_cast<uint64_t>(status.st_size));
  }
  // The size of the descriptor table is an upper bound that costs less than counting.
  const uint64_t slots = read_proc_number("self/status", "FDSize:").value_or(limit.rlim_cur);
  if (!check(slots)) return std::nullopt;
  std::error_code error;
  uint64_t open = 0;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; each != end;
       each.increment(error)) {
    ++open;
  }
  if (error == std::errc::too_many_files_open) open = limit.rlim_cur;
  return check(open);
}

}  // namespace

LimitWatch::LimitWatch(diagnose::AgentSettings settings) : settings_(std::move(settings)) {
  // Only the initial network namespace has this sysctl.
  if (read_proc_number("sys/net/ipv4/neigh/default/gc_thresh3")) {
    const int64_t memory = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    pending_ = diagnose::sysctl_minimums(static_cast<uint64_t>(std::max<int64_t>(memory, 0)));
    raise_pending();
  } else {
    neighbor_checks_apart_ = kNeighborChecksApart;
    log::info(kLimitLog, "not raising kernel limits outside the initial network namespace");
  }
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void LimitWatch::run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "shoal-limits");
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  std::vector<HealthWarning> of_neighbors;
  for (uint64_t check = 0; !stop.stop_requested(); ++check) {
    raise_pending();
    std::vector<HealthWarning> warnings = check_counted_resources();
    if (check % neighbor_checks_apart_ == 0) {
      of_neighbors.clear();
      check_neighbors(of_neighbors);
    }
    warnings.insert(warnings.end(), of_neighbors.begin(), of_neighbors.end());
    check_disks(check, warnings);
    ShortageLog::of_process().add_warnings(warnings, SystemClock().now());
    health_.set(std::move(warnings));
    stopped.wait_for(lock, stop, kLimitCheckInterval, [] { return false; });
  }
}

std::vector<HealthWarning> LimitWatch::check_counted_resources() {
  const std::set<diagnose::KernelResource> before = std::exchange(scarce_, {});
  std::vector<HealthWarning> out;
  const auto note = [&](diagnose::KernelResource resource, std::optional<HealthWarning> warning) {
    if (!warning) return;
    scarce_.insert(resource);
    out.push_back(std::move(*warning));
  };
  const auto check = [&](diagnose::KernelResource resource, uint64_t used, uint64_t limit) {
    note(resource, diagnose::check_usage(resource, used, limit, before.contains(resource)));
  };
  const auto check_sysctls = [&](diagnose::KernelResource resource, const char* used,
                                 const char* limit) {
    check(resource, read_sysctl_or_zero(used), read_sysctl_or_zero(limit));
  };
  check_sysctls(diagnose::KernelResource::kConntrack, "net/netfilter/nf_conntrack_count",
                "net/netfilter/nf_conntrack_max");
  check_sysctls(diagnose::KernelResource::kHostFiles, "fs/file-nr", "fs/file-max");
  check_sysctls(diagnose::KernelResource::kTerminals, "kernel/pty/nr", "kernel/pty/max");
  // The fourth field of loadavg is RUNNABLE/ALL.
  check(diagnose::KernelResource::kThreads, read_proc_number("loadavg", "/").value_or(0),
        std::min(read_sysctl_or_zero("kernel/pid_max"), read_sysctl_or_zero("kernel/threads-max")));
  note(diagnose::KernelResource::kDaemonFiles,
       check_daemon_files(before.contains(diagnose::KernelResource::kDaemonFiles)));
  return out;
}

void LimitWatch::check_disks(uint64_t check, std::vector<HealthWarning>& warnings) {
  // The first check comes while the daemon starts, and must not compete with that.
  if (runtime_root_.empty() && check % kRootQueriesApart == 1) {
    const auto deadline = std::chrono::steady_clock::now() + kRootQueryTime;
    runtime_root_ = diagnose::host_check::examine_runtime(settings_, "", deadline).root;
  }
  for (HealthWarning& warning :
       disks_.check(diagnose::host_check::examine_disks(settings_, runtime_root_))) {
    warnings.push_back(std::move(warning));
  }
}

void LimitWatch::raise_pending() {
  std::erase_if(pending_, [](const diagnose::SysctlMinimum& minimum) {
    const std::optional<uint64_t> current = read_proc_number("sys/" + minimum.key);
    if (!current) return false;
    if (*current >= minimum.value) return true;
    std::string name = minimum.key;
    std::ranges::replace(name, '/', '.');
    const Status raised = vxlan::write_sysctl(minimum.key, std::to_string(minimum.value), false);
    if (raised) {
      log::info(kLimitLog, "raised a kernel limit sysctl={} old={} new={}", name, *current,
                minimum.value);
    } else {
      log::warn(kLimitLog, "cannot raise a kernel limit sysctl={} value={} wanted={} error={}",
                name, *current, minimum.value, raised.error().message);
    }
    return true;
  });
}

void LimitWatch::check_neighbors(std::vector<HealthWarning>& warnings) {
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Result<std::optional<diagnose::NeighborTable>> read = read_neighbor_table(family);
    if (!read) {
      return log::debug(kLimitLog, "cannot read the neighbor tables error={}",
                        read.error().message);
    }
    const std::optional<diagnose::NeighborTable>& table = *read;
    if (!table) continue;
    diagnose::NeighborCheck& check = family == Family::kV4 ? arp_ : nd_;
    if (auto warning = check.check(*table, SystemClock().now())) {
      warnings.push_back(std::move(*warning));
    }
  }
}

}  // namespace shoal::node
