#include "diagnose/verdict/host/kernel_limits.h"

#include <algorithm>

namespace shoal::diagnose {
namespace {

// N endpoints that talk to each other need N * (N - 1) entries, so the default of 1,024 is enough
// for 32. These are Docker's values.
constexpr uint64_t kNeighborsKept = 8192;
constexpr uint64_t kNeighborsSoftLimit = 49'152;
constexpr uint64_t kNeighborsLimit = 65'536;

// An entry takes about 320 bytes, so a full table takes at most 4% of the memory.
constexpr uint64_t kMemoryPerConnection = 8192;
constexpr uint64_t kConnections = 262'144;  // the default of a host with more than 4 GiB

struct ResourceText {
  Code code;
  const char* what;
  const char* remedy;
};

ResourceText text_of(KernelResource resource) {
  switch (resource) {
    case KernelResource::kConntrack:
      return {
          Code::kConntrackTableFull, "tracked connections",
          "raise the sysctl net.netfilter.nf_conntrack_max, or new connections will be dropped"};
    case KernelResource::kDaemonFiles:
      return {Code::kOpenFilesLimit, "files that shoald may open",
              "raise LimitNOFILE of shoald.service and restart shoald"};
    case KernelResource::kHostFiles:
      return {Code::kOpenFilesLimit, "files that this host may open",
              "raise the sysctl fs.file-max"};
    case KernelResource::kThreads:
      return {Code::kProcessLimit, "processes and threads that this host allows",
              "raise the sysctls kernel.pid_max and kernel.threads-max, or stop the container that "
              "creates them and give it a --pids-limit"};
    case KernelResource::kTerminals:
      break;
  }
  return {Code::kTerminalLimit, "pseudoterminals", "raise the sysctl kernel.pty.max"};
}

}  // namespace

std::vector<SysctlMinimum> sysctl_minimums(uint64_t memory_bytes) {
  std::vector<SysctlMinimum> out;
  for (const std::string family : {"ipv4", "ipv6"}) {
    const std::string prefix = "net/" + family + "/neigh/default/gc_thresh";
    out.push_back({prefix + "3", kNeighborsLimit});
    out.push_back({prefix + "2", kNeighborsSoftLimit});
    out.push_back({prefix + "1", kNeighborsKept});
  }
  const uint64_t connections = std::min(kConnections, memory_bytes / kMemoryPerConnection);
  out.push_back({"net/netfilter/nf_conntrack_buckets", connections / 2});
  out.push_back({"net/netfilter/nf_conntrack_max", connections});
  // Before Linux 6.3, 4,096 cached routes stop all IPv6 traffic to further destinations.
  out.push_back({"net/ipv6/route/max_size", 65'536});
  // A broadcast on a bridge queues one frame for each of up to 1,023 ports, and the default is
  // 1,000.
  out.push_back({"net/core/netdev_max_backlog", 4096});
  // containerd's shim takes an inotify instance for each container, and the default is 128.
  out.push_back({"fs/inotify/max_user_instances", 8192});
  // runc creates a keyring for each container.
  out.push_back({"kernel/keys/root_maxkeys", 1'000'000});
  out.push_back({"kernel/keys/root_maxbytes", 25'000'000});
  return out;
}

std::optional<HealthWarning> check_usage(KernelResource resource, uint64_t used, uint64_t limit,
                                         bool warned) {
  const bool high = used >= limit - limit / 10;
  if (limit == 0 || (!high && (!warned || used < limit - limit / 5))) return std::nullopt;
  const ResourceText text = text_of(resource);
  return HealthWarning{text.code,
                       std::string("at least ") + (high ? "90" : "80") + "% of the " +
                           std::to_string(limit) + " " + text.what + " are in use",
                       text.remedy};
}

std::optional<HealthWarning> NeighborCheck::check(const NeighborTable& table, Instant now) {
  if (previous_ && table.overflows > previous_->overflows) overflowed_at_ = now;
  if (previous_ && table.limit > previous_->limit) overflowed_at_.reset();
  previous_ = table;
  const bool overflowed = overflowed_at_ && now < *overflowed_at_ + kOverflowMemory;
  // Permanent entries distort the count, so it matters only under a limit that was not raised.
  crowded_ = table.limit < kNeighborsLimit && table.entries >= table.limit / (crowded_ ? 3 : 2);
  if (!overflowed && !crowded_) return std::nullopt;
  const char* const usage =
      table.entries >= table.limit / 2 ? "half of them are in use" : "a third of them are in use";
  const bool v4 = family_ == Family::kV4;
  const std::string key = std::string("net.") + (v4 ? "ipv4" : "ipv6") + ".neigh.default.gc_thresh";
  const uint64_t limit = std::max(kNeighborsLimit, 2 * table.limit);
  return HealthWarning{Code::kNeighborTableFull,
                       std::string("the kernel's ") + (v4 ? "IPv4" : "IPv6") +
                           " neighbor table is limited to " + std::to_string(table.limit) +
                           " entries, and " + (overflowed ? "its overflow drops packets" : usage),
                       "in the host's initial network namespace, run `sysctl -w " + key +
                           "2=" + std::to_string(limit / 4 * 3) + " " + key +
                           "3=" + std::to_string(limit) + "`"};
}

}  // namespace shoal::diagnose
