#include "containers/engine/container_reports.h"

#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <set>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "containers/endpoints/container_leases.h"
#include "containers/host/host_files.h"
#include "containers/host/process_table.h"
#include "containers/host/usage_reader.h"
#include "containers/logs/log_settings.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/emit_event.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kPsTimeout{10};
// One argument may have 128 KiB, and a PID with its comma has up to 8 bytes.
constexpr size_t kMaxSelectedPids = 10'000;

Result<std::string> run_ps(std::vector<std::string> arguments, const std::set<uint32_t>& pids,
                           const std::stop_token& stop) {
  arguments.insert(arguments.begin(), "ps");
  // Selecting the processes saves reading all others, but some options exclude -q.
  if (!pids.empty() && pids.size() <= kMaxSelectedPids) {
    std::string selection = "-q";
    for (const uint32_t pid : pids) selection.append(std::to_string(pid)).append(",");
    selection.pop_back();
    arguments.push_back(std::move(selection));
    Result<std::string> selected = run_program(arguments, kPsTimeout, stop);
    if (selected) return selected;
    arguments.pop_back();
  }
  Result<std::string> all = run_program(arguments, kPsTimeout, stop);
  if (all) return all;
  if (all.error().code == ErrorClass::kNotFound) {
    return internal_error("ps is not installed on the host: run `apt-get install procps`");
  }
  if (all.error().code != ErrorClass::kInternal) return all;
  return internal_error("ps failed with these options: see ps(1) for the valid ones");
}

std::string text_of_file(const std::string& path) {
  Result<std::string> text = read_file(path);
  return text ? std::move(*text) : std::string();
}

UsageHost usage_host() {
  struct sysinfo info{};
  sysinfo(&info);
  return {uint64_t{info.totalram} * info.mem_unit, static_cast<uint64_t>(sysconf(_SC_CLK_TCK))};
}

// Clients divide the container's CPU time by the host's. Docker sums /proc/stat for the latter,
// which grows at the same rate as this product, but in steps of 10 ms and at a far higher cost.
void read_host_cpu(containers::ContainerStats::Cpu& cpu) {
  const auto cpus = static_cast<uint32_t>(sysconf(_SC_NPROCESSORS_ONLN));
  const std::chrono::nanoseconds uptime = std::chrono::steady_clock::now().time_since_epoch();
  cpu.set_online_cpus(cpus);
  cpu.set_host_total(static_cast<uint64_t>(uptime.count()) * cpus);
}

}  // namespace

std::vector<ContainerPtr> ContainerReports::newest_first(bool all) const {
  std::vector<ContainerPtr> chosen;
  for (const auto& [id, of] : table_.all()) {
    if (of->made && (all || of->is_active())) chosen.push_back(of);
  }
  std::ranges::sort(chosen, std::greater(),
                    [](const ContainerPtr& of) { return of->record.created_at(); });
  return chosen;
}

Result<containers::ListResponse> ContainerReports::list(const containers::ListRequest& request) {
  SHOAL_TRY(table_.ready());
  containers::ListResponse response;
  const std::lock_guard lock(table_.mutex());
  for (const ContainerPtr& of : newest_first(request.all()))
    *response.add_containers() = as_connected(of->record);
  return response;
}

Result<containers::InspectResponse> ContainerReports::inspect(
    const containers::InspectRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  containers::InspectResponse response;
  const std::lock_guard lock(table_.mutex());
  response.set_names_directory(table_.directory_of(of) + "/names");
  response.set_log_path(json_log_path_of(table_.directory(), of->record));
  response.set_apparmor_profile(of->process.apparmor_profile);
  *response.mutable_container() = as_connected(of->record);
  response.mutable_container()->mutable_status()->mutable_health_log()->Assign(
      of->health_log.begin(), of->health_log.end());
  for (std::string& id : execs_.unfinished(of->id())) response.add_exec_ids(std::move(id));
  return response;
}

Result<containers::TopResponse> ContainerReports::top(const containers::TopRequest& request) {
  const std::vector<std::string> arguments = SHOAL_TRY(ps_arguments(request.ps_args()));
  const ContainerPtr of = SHOAL_TRY(table_.running(request.container()));
  containerd::TaskRequest task;
  task.set_container_id(of->id());
  const auto listed = containerd_.call(kListPids, task);
  if (!listed && listed.error().code == ErrorClass::kNotFound) {
    return conflict("container " + request.container() + " is not running");
  }
  if (!listed) return listed.error();
  std::set<uint32_t> pids;
  for (const auto& process : listed->processes()) pids.insert(process.pid());
  const std::string output = SHOAL_TRY(run_ps(arguments, pids, stopping_));
  containers::TopResponse table = SHOAL_TRY(parse_ps_output(output, pids));
  const std::lock_guard lock(table_.mutex());
  emit_event(of->record, "top");
  return table;
}

Result<containers::StatsResponse> ContainerReports::stats(const containers::StatsRequest& request) {
  SHOAL_TRY(table_.ready());
  std::vector<ContainerPtr> chosen;
  for (const std::string& reference : request.containers()) {
    chosen.push_back(SHOAL_TRY(table_.find(reference)));
  }
  if (chosen.empty()) {
    const std::lock_guard lock(table_.mutex());
    chosen = newest_first(request.all());
  }
  const UsageHost host = usage_host();
  const bool unified = has_unified_cgroups();
  containers::StatsResponse response;
  for (const ContainerPtr& of : chosen) {
    containers::ContainerStats& out = *response.add_containers();
    std::unique_lock lock(table_.mutex());
    out.set_id(of->id());
    out.set_name(of->spec().name());
    if (!of->is_running()) continue;
    const uint32_t pid = of->record.status().pid();
    const bool on_host = of->spec().network_mode() == "host";
    std::string cgroup = cgroup_path_of(of->record, containerd_.space());
    const std::string plain = clean_path(of->spec().cgroup_parent() + "/" + of->id());
    lock.unlock();
    // Version 0.2.0 took a slice for a plain path, and its containers may still be running there.
    if (cgroup.ends_with(".scope") &&
        text_of_file("/proc/" + std::to_string(pid) + "/cgroup").find(cgroup) == cgroup.npos) {
      cgroup = plain;
    }
    const auto read = [&](std::string_view controller, std::string_view file) {
      std::string path = "/sys/fs/cgroup";
      if (!unified) path.append("/").append(controller);
      return text_of_file(path.append(cgroup).append("/").append(file));
    };
    out.set_read_at(wall_now());
    read_host_cpu(*out.mutable_cpu());
    read_cgroup_usage({unified, read}, host, out);
    if (on_host) continue;
    read_interface_usage(text_of_file("/proc/" + std::to_string(pid) + "/net/dev"), out);
  }
  return response;
}

}  // namespace shoal::worker
