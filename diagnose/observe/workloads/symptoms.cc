#include "diagnose/observe/workloads/symptoms.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>

#include <csignal>
#include <ranges>
#include <set>

#include "base/runtime/files.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/engine/containers.h"
#include "diagnose/observe/kernel_lookups.h"
#include "diagnose/observe/trace/listeners.h"
#include "diagnose/observe/trace/workloads.h"
#include "diagnose/observe/workloads/dead_ports.h"
#include "model/project_data.h"
#include "proto/containers.pb.h"

namespace shoal::diagnose {
namespace {

using agent::Symptoms;

constexpr int kMaxSymptoms = 8;
constexpr int kMaxTroubledWorkloads = 128;
constexpr size_t kMaxVacancyCandidates = 64;
constexpr std::chrono::seconds kWorkloadCheckTime{1};
// A killed process that sleeps at both ends of this time does not simply need a moment.
constexpr std::chrono::seconds kExitTime{1};
constexpr std::chrono::seconds kRecentAttempt{60};
// A file system with less than this, and less than a hundredth, is about to refuse writes.
constexpr uint64_t kMinFreeBytes = 16U << 20;
// These are six of the scheduler's periods, unless the container has set another length.
constexpr std::chrono::milliseconds kThrottleSample{600};
// Many programs use up their limit for some seconds while they start.
constexpr uint64_t kMinThrottledPeriods = 100;
constexpr std::chrono::milliseconds kResolverTimeout{300};

std::string read_process_file(int32_t pid, const char* name) {
  const Result<std::string> text = read_file("/proc/" + std::to_string(pid) + "/" + name);
  return text ? *text : "";
}

void read_process_state(Symptoms& out) {
  constexpr uint64_t kExitingFlag = 4;  // PF_EXITING
  const std::string stat = read_process_file(out.pid(), "stat");
  const auto fields = split_words(std::string_view(stat).substr(stat.rfind(')') + 1));
  const char state = fields.empty() ? '\0' : fields[0][0];
  const uint64_t flags = fields.size() > 6 ? parse_number<uint64_t>(fields[6]).value_or(0) : 0;
  constexpr std::string_view kPending = "\nShdPnd:";
  const std::string status = read_process_file(out.pid(), "status");
  const size_t at = status.find(kPending);
  const std::string_view mask =
      at == status.npos ? "" : trim(std::string_view(status).substr(at + kPending.size()));
  const uint64_t pending = leading_number<uint64_t>(mask, 16).value_or(0);
  const bool killed = (pending & (1U << (SIGKILL - 1))) != 0;
  // A zombie's other threads may be stuck, or they may live on by design.
  out.set_survives_kill(state != 'R' && (killed || (state != 'Z' && (flags & kExitingFlag) != 0)));
  out.set_stopped(state == 'T');
}

// statvfs() on a network file system could hang, so this returns only the local ones.
std::set<std::string> local_mount_points(int32_t pid) {
  constexpr std::string_view kLocal[] = {"btrfs",   "ext2",  "ext3", "ext4", "f2fs",
                                         "overlay", "tmpfs", "xfs",  "zfs"};
  std::set<std::string> out;
  const std::string mounts = read_process_file(pid, "mounts");
  for (const std::string_view line : split(mounts, '\n')) {
    const auto fields = std::ranges::to<std::vector<std::string>>(split(line, ' '));
    if (fields.size() < 3) continue;
    out.erase(fields[1]);
    if (std::ranges::count(kLocal, fields[2]) != 0) out.insert(fields[1]);
  }
  return out;
}

// Another device at the source only means that something was mounted there. The system
// routinely replaces its own files, such as /etc/localtime.
bool is_replaced_bind(const containers::Mount& mount, const UniqueFd& mounted) {
  struct stat inside{};
  struct stat outside{};
  return mount.type() == "bind" && mount.substitute_source().empty() &&
         fstat(mounted.get(), &inside) == 0 && stat(mount.source().c_str(), &outside) == 0 &&
         inside.st_dev == outside.st_dev && inside.st_ino != outside.st_ino &&
         (S_ISDIR(inside.st_mode) || manager::is_data_path(mount.source()));
}

void add_mount_symptoms(const containers::ContainerSpec& spec, Symptoms& out) {
  if (spec.mounts().empty()) return;
  const std::set<std::string> local = local_mount_points(out.pid());
  const std::string root_path = "/proc/" + std::to_string(out.pid()) + "/root";
  const UniqueFd root(open(root_path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  for (const containers::Mount& mount : spec.mounts()) {
    const std::string target = mount.target().substr(0, mount.target().find_last_not_of('/') + 1);
    if (!local.contains(target) || out.full_mounts_size() == kMaxSymptoms) continue;
    open_how how{.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS};
    const UniqueFd place(
        static_cast<int>(syscall(SYS_openat2, root.get(), target.c_str(), &how, sizeof how)));
    if (out.replaced_binds_size() < kMaxSymptoms && is_replaced_bind(mount, place)) {
      out.add_replaced_binds(mount.source());
    }
    if (struct stat status{}; fstat(place.get(), &status) != 0 || !S_ISDIR(status.st_mode))
      continue;
    struct statvfs disk{};
    if (fstatvfs(place.get(), &disk) != 0 || (disk.f_flag & ST_RDONLY) != 0) continue;
    const bool bytes = disk.f_bavail * disk.f_frsize <
                       std::min<uint64_t>(kMinFreeBytes, disk.f_blocks * disk.f_frsize / 100);
    if (!bytes && (disk.f_files == 0 || disk.f_favail != 0)) continue;
    Symptoms::FullMount& full = *out.add_full_mounts();
    full.set_target(target);
    full.set_type(mount.type());
    full.set_source(mount.source());
    full.set_inodes(!bytes);
  }
}

using Vacancies = std::map<Ip, Symptoms::Vacancy>;

// Runs inside the container's network namespace.
Status read_sockets(Symptoms& out, Vacancies& candidates) {
  std::vector<agent::ListeningSocket> listeners = SHOAL_TRY(list_listeners(false));
  out.set_listens(!listeners.empty());
  std::erase_if(listeners, [](const auto& each) { return each.queued() == 0; });
  listeners.resize(std::min<size_t>(listeners.size(), kMaxSymptoms));
  const std::vector<Ip> silent = SHOAL_TRY(list_silent_neighbors(kRecentAttempt));
  if (listeners.empty() && silent.empty()) return ok_status();
  for (const agent::ListeningSocket& listener : listeners)
    *out.add_queues()->mutable_listener() = listener;
  for (const Ip& address : silent) {
    if (candidates.size() < kMaxVacancyCandidates) candidates.try_emplace(address);
  }
  const std::vector<WaitingConnection> waiting = SHOAL_TRY(list_waiting_connections());
  for (const WaitingConnection& each : waiting) {
    const auto vacancy = candidates.find(each.peer.ip);
    if (each.outbound && vacancy != candidates.end()) vacancy->second.set_port(each.peer.port);
    for (Symptoms::Queue& queue : *out.mutable_queues()) {
      if (each.outbound || queue.listener().port() != each.local_port) continue;
      queue.set_oldest_ms(std::max(queue.oldest_ms(), each.waited_ms));
    }
  }
  return ok_status();
}

Status add_network_symptoms(const AgentContext& node, const containers::Container& container,
                            const worker::dns::FailingNames& failing, Symptoms& out) {
  const auto space = SHOAL_TRY(vxlan::NamespaceFd::open_pid(out.pid()));
  // The sockets of a shared namespace may be another program's.
  if (vxlan::is_in_namespace(space) || container.spec().network_mode().starts_with("container:")) {
    return ok_status();
  }
  if (!failing.empty()) {
    const worker::OpenedNamespace opened = SHOAL_TRY(worker::open_namespace({.pid = out.pid()}));
    const auto own = failing.find(worker::space_key(opened.ref));
    if (own != failing.end())
      out.mutable_failing_names()->Add(own->second.begin(), own->second.end());
  }
  SHOAL_TRY(add_dead_ports(node, container, space, out));
  Vacancies candidates;
  SHOAL_TRY(vxlan::run_in_namespace(space, [&] { return read_sockets(out, candidates); }));
  const Vacancies silent = candidates;
  const containers::ContainerSpec& spec = container.spec();
  const auto& names = spec.networks().empty() ? spec.names() : spec.networks(0).spec().names();
  for (const std::string& entry : names.hosts()) {
    const size_t separator = entry.find_first_of(":=");
    const Result<Ip> address = Ip::parse(entry.substr(separator + 1));
    if (!address || candidates.size() == kMaxVacancyCandidates) continue;
    candidates[*address].set_hosts_name(entry.substr(0, separator));
  }
  if (candidates.empty()) return ok_status();
  std::vector<HostPort> addresses;
  for (const auto& [address, vacancy] : candidates) addresses.push_back({address});
  const TraceSubject subject = SHOAL_TRY(open_workload(node, container.id(), addresses)).subject;
  for (auto& [address, vacancy] : candidates) {
    for (const TracedEndpoint& own : subject.endpoints) {
      // On a bridge, the host and other machines also have addresses.
      const bool knows_all = own.driver == "overlay" && !own.ingress;
      if (!knows_all && (own.driver != "bridge" || !silent.contains(address))) continue;
      if (subject.owner_of(own.network, address) != nullptr || subject.services.contains(address))
        continue;
      for (const Prefix& prefix : own.addresses) {
        if (!prefix.network().contains(address) || out.vacancies_size() == kMaxSymptoms) continue;
        vacancy.set_address(address.str());
        vacancy.set_network(own.network_name);
        vacancy.set_subnet(prefix.network().str());
        vacancy.set_overlay(knows_all);
        *out.add_vacancies() = vacancy;
      }
    }
  }
  return ok_status();
}

std::string service_name_of(const containers::Container& container) {
  const auto& labels = container.spec().labels();
  const auto service = labels.find("com.docker.swarm.service.name");
  return service == labels.end() ? "" : service->second;
}

worker::dns::FailingNames read_failing_names(const AgentContext& node, const api::Caller& caller) {
  api::Pending<worker::dns::FailingNames> pending(rpc::Deadline::clock::now() + kResolverTimeout,
                                                  caller.stopping());
  node.strand.call([&] {
    if (ObservedHost* const host = node.parts().host) host->list_failing_names(pending.receiver());
  });
  const auto names = pending.get();
  return names ? *names : worker::dns::FailingNames();
}

using CpuCounters = containers::ContainerStats::Cpu;

// The counters are zero if the container has exited.
CpuCounters read_cpu_counters(const AgentContext& node, const std::string& container) {
  containers::StatsRequest request;
  request.add_containers(container);
  const auto stats = node.containers.reports().stats(request);
  return stats && !stats->containers().empty() ? stats->containers(0).cpu() : CpuCounters();
}

// Returns 0 unless the limit was reached in nearly every period between the two readings.
uint32_t throttled_percent(const CpuCounters& before, const CpuCounters& after) {
  constexpr uint64_t kMinPeriods = 4;
  if (after.periods() < before.periods() + kMinPeriods) return 0;
  const uint64_t throttled = after.throttled_periods() - before.throttled_periods();
  if (4 * throttled < 3 * (after.periods() - before.periods())) return 0;
  return static_cast<uint32_t>(
      std::max<uint64_t>(1, 100 * after.throttled_periods() / after.periods()));
}

bool has_symptoms(const Symptoms& found) {
  return found.survives_kill() || !found.queues().empty() || !found.vacancies().empty() ||
         !found.full_mounts().empty() || !found.dead_ports().empty() ||
         !found.failing_names().empty() || !found.replaced_binds().empty();
}

Symptoms examine_container(const AgentContext& node, const containers::Container& container,
                           const worker::dns::FailingNames& failing) {
  Symptoms out;
  out.set_name(container.spec().name());
  out.set_service(service_name_of(container));
  out.set_pid(static_cast<int32_t>(container.status().pid()));
  read_process_state(out);
  if (out.survives_kill() || container.status().paused()) return out;
  add_mount_symptoms(container.spec(), out);
  (void)add_network_symptoms(node, container, failing, out);  // The container may have exited.
  return out;
}

}  // namespace

Result<agent::CheckWorkloadsResponse> check_workloads(const AgentContext& node,
                                                      const agent::CheckWorkloadsRequest& request,
                                                      api::Caller& caller) {
  const bool only_ports = !request.ports_of().empty();
  worker::dns::FailingNames failing;
  if (!only_ports && request.container().empty()) failing = read_failing_names(node, caller);
  std::map<std::string, CpuCounters> throttled;  // by container
  const auto deadline = std::chrono::steady_clock::now() + kWorkloadCheckTime;
  const auto listed = SHOAL_TRY(caller.call(rpc::kListContainers, {}, kWorkloadCheckTime));
  agent::CheckWorkloadsResponse out;
  for (const containers::Container& container : listed.containers()) {
    if (container.status().state() != containers::ContainerStatus::RUNNING) continue;
    if (!request.container().empty() && container.id() != request.container()) continue;
    if (only_ports && std::ranges::count(request.ports_of(), service_name_of(container)) == 0)
      continue;
    out.set_running(out.running() + 1);
    if (std::chrono::steady_clock::now() > deadline ||
        out.symptoms_size() == kMaxTroubledWorkloads) {
      continue;
    }
    out.set_checked(out.checked() + 1);
    Symptoms found = examine_container(node, container, failing);
    const containers::Resources& limits = container.spec().resources();
    if (!only_ports && !found.survives_kill() &&
        (limits.nano_cpus() > 0 || limits.cpu_quota() > 0)) {
      const CpuCounters cpu = read_cpu_counters(node, found.name());
      if (cpu.throttled_periods() >= kMinThrottledPeriods) throttled[found.name()] = cpu;
    }
    if (has_symptoms(found) || throttled.contains(found.name()))
      *out.add_symptoms() = std::move(found);
  }
  if (std::ranges::any_of(out.symptoms(), &Symptoms::survives_kill)) {
    caller.sleep(kExitTime);
  } else if (!throttled.empty()) {
    caller.sleep(kThrottleSample);
  }
  for (Symptoms& each : *out.mutable_symptoms()) {
    if (const auto before = throttled.find(each.name()); before != throttled.end()) {
      each.set_throttled_percent(
          throttled_percent(before->second, read_cpu_counters(node, each.name())));
    }
    if (each.survives_kill()) read_process_state(each);
  }
  return out;
}

}  // namespace shoal::diagnose
