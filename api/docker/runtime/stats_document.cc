#include "api/docker/runtime/stats_document.h"

#include <map>

#include "api/view/container_view.h"

namespace shoal::api::docker {
namespace {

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

Value stats_document(const ContainerStats& sample, const ContainerStats& previous) {
  Value pids = Value::object({});
  set_nonzero(pids, "current", sample.pids());
  set_nonzero(pids, "limit", sample.pids_limit());
  Value out = Value::object({});
  out.set("read", cli::container_time(sample.read_at()));
  out.set("preread", cli::container_time(previous.read_at()));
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

}  // namespace shoal::api::docker
