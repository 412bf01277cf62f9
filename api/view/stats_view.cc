#include "api/view/stats_view.h"

#include <array>
#include <map>

#include "api/view/container_view.h"
#include "base/types/format.h"

namespace shoal::cli {
namespace {

std::string percentage(double part, double whole) {
  return format("{:.2f}%", whole > 0 ? part / whole * 100 : 0.0);
}

std::string binary_size(uint64_t bytes) {
  constexpr std::array kBinaryUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto size = static_cast<double>(bytes);
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < kBinaryUnits.size(); ++unit) size /= 1024;
  return format("{:.4g}{}", size, kBinaryUnits[unit]);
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

using containers::ContainerStats;

// Docker omits these members when they are zero.
void set_nonzero(Value& object, const char* key, uint64_t value) {
  if (value != 0) object.set(key, value);
}

Value cpu_value(const ContainerStats::Cpu& cpu) {
  Value usage = Value::object({{"total_usage", cpu.total()}});
  if (!cpu.per_cpu().empty()) {
    usage.set("percpu_usage", Value::Array(cpu.per_cpu().begin(), cpu.per_cpu().end()));
  }
  usage.set("usage_in_kernelmode", cpu.kernel());
  usage.set("usage_in_usermode", cpu.user());
  Value out = Value::object({});
  out.set("cpu_usage", std::move(usage));
  set_nonzero(out, "system_cpu_usage", cpu.host_total());
  set_nonzero(out, "online_cpus", cpu.online_cpus());
  out.set("throttling_data", Value::object({{"periods", cpu.periods()},
                                            {"throttled_periods", cpu.throttled_periods()},
                                            {"throttled_time", cpu.throttled_time()}}));
  return out;
}

Value memory_value(const ContainerStats::Memory& memory) {
  Value out = Value::object({});
  set_nonzero(out, "usage", memory.usage());
  set_nonzero(out, "max_usage", memory.max_usage());
  if (!memory.details().empty()) {
    const std::map<std::string, uint64_t> sorted(memory.details().begin(), memory.details().end());
    out.set("stats", Value::Object(sorted.begin(), sorted.end()));
  }
  set_nonzero(out, "failcnt", memory.failures());
  set_nonzero(out, "limit", memory.limit());
  return out;
}

// The lists are null for a container that does not run.
Value block_io_value(const ContainerStats& sample) {
  const auto list = [&](const google::protobuf::RepeatedPtrField<ContainerStats::BlockIo>& all) {
    Value entries = sample.read_at() == 0 ? Value() : Value::array();
    for (const ContainerStats::BlockIo& each : all) {
      entries.push(Value::object({{"major", each.major()},
                                  {"minor", each.minor()},
                                  {"op", each.operation()},
                                  {"value", each.value()}}));
    }
    return entries;
  };
  Value out = Value::object({{"io_service_bytes_recursive", list(sample.block_bytes())},
                             {"io_serviced_recursive", list(sample.block_operations())}});
  // Only the CFQ scheduler counted these, and Linux 5.0 removed it.
  for (const char* key :
       {"io_queue_recursive", "io_service_time_recursive", "io_wait_time_recursive",
        "io_merged_recursive", "io_time_recursive", "sectors_recursive"}) {
    out.set(key, list({}));
  }
  return out;
}

Value interface_value(const ContainerStats::Interface& device) {
  return Value::object({{"rx_bytes", device.rx_bytes()},
                        {"rx_packets", device.rx_packets()},
                        {"rx_errors", device.rx_errors()},
                        {"rx_dropped", device.rx_dropped()},
                        {"tx_bytes", device.tx_bytes()},
                        {"tx_packets", device.tx_packets()},
                        {"tx_errors", device.tx_errors()},
                        {"tx_dropped", device.tx_dropped()}});
}

}  // namespace

uint64_t working_set(const containers::ContainerStats::Memory& memory) {
  for (const char* key : {"total_inactive_file", "inactive_file"}) {
    const auto cache = memory.details().find(key);
    if (cache == memory.details().end()) continue;
    return cache->second < memory.usage() ? memory.usage() - cache->second : memory.usage();
  }
  return memory.usage();
}

Value stats_document(const ContainerStats& sample, const ContainerStats& previous) {
  Value pids = Value::object({});
  set_nonzero(pids, "current", sample.pids());
  set_nonzero(pids, "limit", sample.pids_limit());
  Value out = Value::object({});
  out.set("read", container_time(sample.read_at()));
  out.set("preread", container_time(previous.read_at()));
  out.set("pids_stats", std::move(pids));
  out.set("blkio_stats", block_io_value(sample));
  // Docker fills these two only on Windows.
  out.set("num_procs", 0);
  out.set("storage_stats", Value::object({}));
  out.set("cpu_stats", cpu_value(sample.cpu()));
  out.set("precpu_stats", cpu_value(previous.cpu()));
  out.set("memory_stats", memory_value(sample.memory()));
  out.set("name", "/" + sample.name());
  out.set("id", sample.id());
  Value networks;
  for (const ContainerStats::Interface& device : sample.interfaces()) {
    networks.set(device.name(), interface_value(device));
  }
  if (!networks.is_null()) out.set("networks", std::move(networks));
  return out;
}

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
