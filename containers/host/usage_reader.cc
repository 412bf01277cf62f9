#include "containers/host/usage_reader.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/types/strings.h"
#include "containers/host/kernel_text.h"

namespace shoal::worker {
namespace {

using BlockIoList = google::protobuf::RepeatedPtrField<containers::ContainerStats::BlockIo>;

// Reads lines of "KEY VALUE".
std::map<std::string, uint64_t> keyed_counters(std::string_view text) {
  std::map<std::string, uint64_t> out;
  for (const std::string_view line : split_words(text, "\n")) {
    const size_t space = line.find(' ');
    if (space == std::string_view::npos) continue;
    out.emplace(line.substr(0, space), kernel_text::number(line.substr(space + 1)));
  }
  return out;
}

// `device` is "MAJOR:MINOR".
void add_block_io(std::string_view device, std::string_view operation, std::string_view value,
                  BlockIoList& out) {
  auto& entry = *out.Add();
  entry.set_major(kernel_text::number(device));
  entry.set_minor(kernel_text::number(device.substr(device.find(':') + 1)));
  entry.set_operation(std::string(operation));
  entry.set_value(kernel_text::number(value));
}

// Reads lines of "8:0 Read 4096". The last line is a sum without a device.
void read_v1_block_io(const CgroupFiles& files, const std::string& counter, BlockIoList& out) {
  // The throttling layer counts for every scheduler, but on some kernels only with a limit.
  for (const char* policy : {"blkio.throttle.", "blkio.bfq."}) {
    const std::string text = files.read("blkio", policy + counter + "_recursive");
    for (const std::string_view line : split_words(text, "\n")) {
      const auto fields = split_words(line);
      if (fields.size() == 3) add_block_io(fields[0], fields[1], fields[2], out);
    }
    if (!out.empty()) return;
  }
}

void read_v1_usage(const CgroupFiles& files, const UsageHost& host,
                   containers::ContainerStats& out) {
  auto& cpu = *out.mutable_cpu();
  cpu.set_total(kernel_text::number(files.read("cpuacct", "cpuacct.usage")));
  const std::string per_cpu = files.read("cpuacct", "cpuacct.usage_percpu");
  for (const std::string_view each : split_words(per_cpu)) {
    cpu.add_per_cpu(kernel_text::number(each));
  }
  auto modes = keyed_counters(files.read("cpuacct", "cpuacct.stat"));
  const uint64_t tick = 1'000'000'000 / host.ticks_per_second;
  cpu.set_user(modes["user"] * tick);
  cpu.set_kernel(modes["system"] * tick);
  auto throttling = keyed_counters(files.read("cpu", "cpu.stat"));
  cpu.set_periods(throttling["nr_periods"]);
  cpu.set_throttled_periods(throttling["nr_throttled"]);
  cpu.set_throttled_time(throttling["throttled_time"]);

  auto& memory = *out.mutable_memory();
  memory.set_usage(kernel_text::number(files.read("memory", "memory.usage_in_bytes")));
  memory.set_max_usage(kernel_text::number(files.read("memory", "memory.max_usage_in_bytes")));
  memory.set_limit(kernel_text::number(files.read("memory", "memory.limit_in_bytes")));
  memory.set_failures(kernel_text::number(files.read("memory", "memory.failcnt")));

  read_v1_block_io(files, "io_service_bytes", *out.mutable_block_bytes());
  read_v1_block_io(files, "io_serviced", *out.mutable_block_operations());
}

void read_v2_usage(const CgroupFiles& files, containers::ContainerStats& out) {
  constexpr uint64_t kMicrosecond = 1000;
  auto counters = keyed_counters(files.read("cpu", "cpu.stat"));
  auto& cpu = *out.mutable_cpu();
  cpu.set_total(counters["usage_usec"] * kMicrosecond);
  cpu.set_user(counters["user_usec"] * kMicrosecond);
  cpu.set_kernel(counters["system_usec"] * kMicrosecond);
  cpu.set_periods(counters["nr_periods"]);
  cpu.set_throttled_periods(counters["nr_throttled"]);
  cpu.set_throttled_time(counters["throttled_usec"] * kMicrosecond);

  auto& memory = *out.mutable_memory();
  memory.set_usage(kernel_text::number(files.read("memory", "memory.current")));
  memory.set_limit(kernel_text::number(files.read("memory", "memory.max")));
  memory.set_failures(keyed_counters(files.read("memory", "memory.events"))["oom"]);

  // A line is "8:0 rbytes=1 wbytes=2 rios=3 wios=4 ...".
  const std::string io = files.read("io", "io.stat");
  for (const std::string_view line : split_words(io, "\n")) {
    const auto fields = split_words(line);
    for (const std::string_view field : fields) {
      const std::string_view key = field.substr(0, field.find('='));
      const bool bytes = key == "rbytes" || key == "wbytes";
      if (key == field || (!bytes && key != "rios" && key != "wios")) continue;
      add_block_io(fields[0], key.starts_with('r') ? "read" : "write", field.substr(key.size() + 1),
                   bytes ? *out.mutable_block_bytes() : *out.mutable_block_operations());
    }
  }
}

}  // namespace

void read_cgroup_usage(const CgroupFiles& files, const UsageHost& host,
                       containers::ContainerStats& out) {
  if (files.unified) {
    read_v2_usage(files, out);
  } else {
    read_v1_usage(files, host, out);
  }
  auto& memory = *out.mutable_memory();
  if (memory.limit() == 0 || memory.limit() > host.memory_bytes) {
    memory.set_limit(host.memory_bytes);
  }
  for (const auto& [key, value] : keyed_counters(files.read("memory", "memory.stat"))) {
    (*memory.mutable_details())[key] = value;
  }
  out.set_pids(kernel_text::number(files.read("pids", "pids.current")));
  out.set_pids_limit(kernel_text::number(files.read("pids", "pids.max")));
}

void read_interface_usage(std::string_view net_dev, containers::ContainerStats& out) {
  constexpr std::array<std::string_view, 10> kKernelDevices = {
      "lo",      "tunl0",   "sit0",     "gre0",    "gretap0",
      "erspan0", "ip_vti0", "ip6_vti0", "ip6tnl0", "ip6gre0"};
  // The name is followed by eight counters for receiving and eight for sending.
  constexpr size_t kColumns = 17;
  for (const std::string_view line : split_words(net_dev, "\n")) {
    const auto fields = split_words(line, " :");
    if (fields.size() != kColumns || line.find('|') != std::string_view::npos) continue;
    if (std::ranges::count(kKernelDevices, fields[0]) != 0) continue;
    // A privileged container may give a device any bytes as its name, and the message needs UTF-8.
    std::string name(fields[0]);
    std::ranges::replace_if(name, [](char c) { return c < ' ' || c > '~'; }, '?');
    auto& device = *out.add_interfaces();
    device.set_name(name);
    device.set_rx_bytes(kernel_text::number(fields[1]));
    device.set_rx_packets(kernel_text::number(fields[2]));
    device.set_rx_errors(kernel_text::number(fields[3]));
    device.set_rx_dropped(kernel_text::number(fields[4]));
    device.set_tx_bytes(kernel_text::number(fields[9]));
    device.set_tx_packets(kernel_text::number(fields[10]));
    device.set_tx_errors(kernel_text::number(fields[11]));
    device.set_tx_dropped(kernel_text::number(fields[12]));
  }
}

}  // namespace shoal::worker
