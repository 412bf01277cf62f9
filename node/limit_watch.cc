#include "node/limit_watch.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <map>
#include <mutex>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/netlink/message.h"
#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/socket.h"

namespace shoal::node {
namespace {

constexpr char kLimitLog[] = "limits";
constexpr std::chrono::seconds kLimitCheckInterval{3};
constexpr size_t kMaxProcFile = 16'384;

// Returns the number that follows `label` in a file below /proc.
std::optional<uint64_t> read_proc_number(const std::string& path, std::string_view label = "") {
  const Result<std::string> text = read_file("/proc/" + path, kMaxProcFile);
  if (!text) return std::nullopt;
  const size_t start = text->find_first_of("0123456789", text->find(label));
  if (start == std::string::npos) return std::nullopt;
  uint64_t value = 0;
  const auto parsed = std::from_chars(text->data() + start, text->data() + text->size(), value);
  return parsed.ec == std::errc() ? std::optional(value) : std::nullopt;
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

// Unlike /proc, netlink shows these tables in every network namespace.
Result<std::map<Family, NeighborTable>> read_neighbor_tables() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  std::map<Family, NeighborTable> tables;
  const auto take = [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWNEIGHTBL) return;
    const uint8_t family = static_cast<const ndtmsg*>(nlmsg_data(part))->ndtm_family;
    const auto attributes = vxlan::Attributes::of<ndtmsg>(part);
    const auto limit = attributes.number<uint32_t>(NDTA_THRESH3);
    if (!limit || (family != AF_INET && family != AF_INET6)) return;
    tables[family == AF_INET ? Family::kV4 : Family::kV6] = {
        .entries = read_struct<ndt_config>(attributes.find(NDTA_CONFIG)).ndtc_entries,
        .limit = *limit,
        .overflows = read_struct<ndt_stats>(attributes.find(NDTA_STATS)).ndts_table_fulls};
  };
  vxlan::Message message(RTM_GETNEIGHTBL, 0, ndtmsg{});
  SHOAL_TRY(socket.dump(message, "list the neighbor tables", take, [&] { tables.clear(); }));
  return tables;
}

std::optional<HealthWarning> check_daemon_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return std::nullopt;
  // Since Linux 6.2, the size of this directory is the number of open descriptors.
  if (struct stat status{}; stat("/proc/self/fd", &status) == 0 && status.st_size > 0) {
    return check_usage(KernelResource::kDaemonFiles, static_cast<uint64_t>(status.st_size),
                       limit.rlim_cur);
  }
  // The size of the descriptor table is an upper bound that costs less than counting.
  const uint64_t slots = read_proc_number("self/status", "FDSize:").value_or(limit.rlim_cur);
  if (!check_usage(KernelResource::kDaemonFiles, slots, limit.rlim_cur)) return std::nullopt;
  std::error_code error;
  uint64_t open = 0;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; each != end;
       each.increment(error)) {
    ++open;
  }
  if (error == std::errc::too_many_files_open) open = limit.rlim_cur;
  return check_usage(KernelResource::kDaemonFiles, open, limit.rlim_cur);
}

std::vector<HealthWarning> check_counted_resources() {
  const auto check_sysctls = [](KernelResource resource, const char* used, const char* limit) {
    return check_usage(resource, read_sysctl_or_zero(used), read_sysctl_or_zero(limit));
  };
  std::vector<HealthWarning> out;
  for (const std::optional<HealthWarning>& warning : {
           check_sysctls(KernelResource::kConntrack, "net/netfilter/nf_conntrack_count",
                         "net/netfilter/nf_conntrack_max"),
           check_sysctls(KernelResource::kHostFiles, "fs/file-nr", "fs/file-max"),
           check_sysctls(KernelResource::kTerminals, "kernel/pty/nr", "kernel/pty/max"),
           // The fourth field of loadavg is RUNNABLE/ALL.
           check_usage(KernelResource::kThreads, read_proc_number("loadavg", "/").value_or(0),
                       std::min(read_sysctl_or_zero("kernel/pid_max"),
                                read_sysctl_or_zero("kernel/threads-max"))),
           check_daemon_files(),
       }) {
    if (warning) out.push_back(*warning);
  }
  return out;
}

}  // namespace

LimitWatch::LimitWatch() {
  // Only the initial network namespace has this sysctl.
  if (read_proc_number("sys/net/ipv4/neigh/default/gc_thresh3")) {
    const int64_t memory = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    pending_ = sysctl_minimums(static_cast<uint64_t>(std::max<int64_t>(memory, 0)));
    raise_pending();
  } else {
    log::info(kLimitLog, "not raising kernel limits outside the initial network namespace");
  }
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void LimitWatch::run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "shoal-limits");
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  while (!stop.stop_requested()) {
    raise_pending();
    std::vector<HealthWarning> warnings = check_counted_resources();
    check_neighbors(warnings);
    health_.set(std::move(warnings));
    stopped.wait_for(lock, stop, kLimitCheckInterval, [] { return false; });
  }
}

void LimitWatch::raise_pending() {
  std::erase_if(pending_, [](const SysctlMinimum& minimum) {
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
  const auto tables = read_neighbor_tables();
  if (!tables) {
    return log::debug(kLimitLog, "cannot read the neighbor tables error={}",
                      tables.error().message);
  }
  for (const auto& [family, table] : *tables) {
    NeighborCheck& check = family == Family::kV4 ? arp_ : nd_;
    if (auto warning = check.check(table, SystemClock().now())) {
      warnings.push_back(std::move(*warning));
    }
  }
}

}  // namespace shoal::node
