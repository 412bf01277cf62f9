#include "diagnose/observe/metrics/procfs.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>

#include "base/runtime/daemon_log.h"
#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/runtime/stall_meter.h"
#include "base/types/strings.h"
#include "containers/host/kernel_text.h"
#include "containers/host/usage_reader.h"
#include "worker/host/local/book.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::diagnose::metrics {
namespace {

// The gateway endpoint on shoal_gwbridge has no record of its interface's name, which is this one.
constexpr char kGatewayInterface[] = "gw0";

// Moves the calling thread into the namespace. Unlike a netlink dump, this file can be read while
// another thread holds the kernel's RTNL lock.
containers::ContainerStats read_interfaces(const worker::NamespaceRef& netns) {
  containers::ContainerStats out;
  const Result<worker::OpenedNamespace> opened = worker::open_namespace(netns);
  if (!opened || !enter_namespace(opened->fd.get(), NamespaceType::kNetwork)) return out;
  const Result<std::string> text = read_file("/proc/thread-self/net/dev");
  if (text) worker::read_interface_usage(*text, out);
  return out;
}

void sample_sandbox(const std::string& key, const SandboxFacts& sandbox, WallTime started,
                    std::vector<InterfaceSample>& out) {
  const containers::ContainerStats stats = read_interfaces(sandbox.netns);
  const auto bytes_of = [&](const std::string& ifname) -> std::optional<ByteCounts> {
    for (const auto& device : stats.interfaces()) {
      if (device.name() == ifname) return ByteCounts{device.rx_bytes(), device.tx_bytes()};
    }
    return std::nullopt;
  };
  bool any_predates = false;
  bool gateway_name_taken = false;
  for (const SandboxFacts::Interface& each : sandbox.interfaces) {
    const bool predates = each.created_at < started;
    any_predates = any_predates || predates;
    gateway_name_taken = gateway_name_taken || each.ifname == kGatewayInterface;
    out.push_back(
        {each.endpoint_id, each.network, sandbox.service, predates, bytes_of(each.ifname)});
  }
  if (gateway_name_taken) return;
  out.push_back({key, std::string(worker::kGwbridgeName), sandbox.service, any_predates,
                 bytes_of(kGatewayInterface)});
}

std::optional<size_t> count_entries(const char* path) {
  DIR* const directory = opendir(path);
  if (directory == nullptr) return std::nullopt;
  size_t count = 0;
  while (const dirent* entry = readdir(directory)) count += entry->d_name[0] != '.' ? 1 : 0;
  closedir(directory);
  return count;
}

}  // namespace

std::vector<InterfaceSample> sample_interfaces(const NodeFacts& facts, WallTime started) {
  std::vector<InterfaceSample> out;
  if (facts.sandboxes.empty()) return out;
  // One thread visits all namespaces and then ends, so no other work ever runs inside one.
  on_disposable_thread(
      [&] {
        for (const auto& [key, sandbox] : facts.sandboxes)
          sample_sandbox(key, sandbox, started, out);
      },
      [] {});
  return out;
}

void add_process_metrics(WallTime started, Families& out) {
  out.gauge("process_start_time_seconds", "Start time of the process since the Unix epoch.")
      .add(started.nanoseconds / std::nano::den);
  if (timespec used{}; clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0) {
    out.counter("process_cpu_seconds_total", "User and system CPU time of the process.")
        .add(static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9);
  }
  const Result<std::string> statm = read_file("/proc/self/statm");
  const auto pages = split_words(statm ? std::string_view(*statm) : "");
  if (pages.size() >= 2) {
    const auto page_size = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
    out.gauge("process_virtual_memory_bytes", "Virtual memory size.")
        .add(worker::kernel_text::number(pages[0]) * page_size);
    out.gauge("process_resident_memory_bytes", "Resident memory size.")
        .add(worker::kernel_text::number(pages[1]) * page_size);
  }
  if (const auto open = count_entries("/proc/self/fd")) {
    out.gauge("process_open_fds", "Open file descriptors.").add(*open);
  }
  if (rlimit limit{}; getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    out.gauge("process_max_fds", "Limit of open file descriptors.").add(limit.rlim_cur);
  }
  if (const auto threads = count_entries("/proc/self/task")) {
    out.gauge("process_threads", "Threads of the process.").add(*threads);
  }
  out.counter("shoal_log_lines_dropped_total", "Log lines that could not be written in time.")
      .add(log::dropped_lines());
  const StallTotals stalls = strand_stalls();
  out.counter("shoal_strand_stalls_total", "Stalls of the main strand of at least 500 ms.")
      .add(stalls.stalls);
  out.counter("shoal_strand_stall_seconds_total", "Duration of the main strand's stalls.")
      .add(std::chrono::duration<double>(stalls.time).count());
}

}  // namespace shoal::diagnose::metrics
