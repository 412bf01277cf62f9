#include "api/view/stats_view.h"

#include <array>
#include <cstdio>

#include "api/view/container_view.h"

namespace shoal::cli {
namespace {

std::string percentage(double part, double whole) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%.2f%%", whole > 0 ? part / whole * 100 : 0.0);
  return text.data();
}

std::string binary_size(uint64_t bytes) {
  constexpr std::array kBinaryUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto size = static_cast<double>(bytes);
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < kBinaryUnits.size(); ++unit) size /= 1024;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.4g%s", size, kBinaryUnits[unit]);
  return text.data();
}

std::string cpu_percentage(const containers::ContainerStats::Cpu& now,
                           const containers::ContainerStats::Cpu& before) {
  // The container has started, stopped or restarted between the samples.
  if (before.host_total() == 0 || now.total() < before.total() ||
      now.host_total() < before.host_total()) {
    return percentage(0, 0);
  }
  return percentage(static_cast<double>(now.total() - before.total()) * now.online_cpus(),
                    static_cast<double>(now.host_total() - before.host_total()));
}

// The kernel can reclaim the inactive page cache at any time, so it does not count.
uint64_t working_set(const containers::ContainerStats::Memory& memory) {
  for (const char* key : {"total_inactive_file", "inactive_file"}) {
    const auto cache = memory.details().find(key);
    if (cache == memory.details().end()) continue;
    return cache->second < memory.usage() ? memory.usage() - cache->second : memory.usage();
  }
  return memory.usage();
}

}  // namespace

Value stats_row(const containers::ContainerStats& sample,
                const containers::ContainerStats& previous, const std::string& reference,
                bool full) {
  constexpr size_t kShortContainerId = 12;
  uint64_t received = 0;
  uint64_t sent = 0;
  for (const auto& device : sample.interfaces()) {
    received += device.rx_bytes();
    sent += device.tx_bytes();
  }
  uint64_t read = 0;
  uint64_t written = 0;
  for (const auto& entry : sample.block_bytes()) {
    if (entry.operation() == "read" || entry.operation() == "Read") read += entry.value();
    if (entry.operation() == "write" || entry.operation() == "Write") written += entry.value();
  }
  const std::string short_id = sample.id().substr(0, kShortContainerId);
  const uint64_t memory = working_set(sample.memory());
  const uint64_t limit = sample.memory().limit();
  return Value::object(
      {{"BlockIO", rough_size(read) + " / " + rough_size(written)},
       {"CPUPerc", cpu_percentage(sample.cpu(), previous.cpu())},
       {"Container", reference.empty() ? short_id : reference},
       {"ID", full ? sample.id() : short_id},
       {"MemPerc", percentage(static_cast<double>(memory), static_cast<double>(limit))},
       {"MemUsage", binary_size(memory) + " / " + binary_size(limit)},
       {"Name", sample.name()},
       {"NetIO", rough_size(received) + " / " + rough_size(sent)},
       {"PIDs", std::to_string(sample.pids())}});
}

}  // namespace shoal::cli
