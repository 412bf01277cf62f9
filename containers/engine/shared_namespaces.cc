#include "containers/engine/shared_namespaces.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <string_view>

#include "base/types/format.h"
#include "containers/host/host_files.h"
#include "containers/table/container.h"

namespace shoal::worker {
namespace {

// Returns 0 if the process has exited.
ino_t namespace_inode_of(uint32_t pid, const std::string& type) {
  struct stat found{};
  return stat(format("/proc/{}/ns/{}", pid, type).c_str(), &found) == 0 ? found.st_ino : 0;
}

// The namespaces also differ if a program has changed its own, which a restart would not cure.
bool is_left_behind(uint32_t pid, uint32_t owner, const std::string& type) {
  const ino_t own = namespace_inode_of(pid, type);
  const ino_t owners = namespace_inode_of(owner, type);
  return own != 0 && owners != 0 && own != owners &&
         start_of_process(pid) < start_of_process(owner);
}

}  // namespace

std::vector<SharedNamespace> shared_namespaces_of(const containers::ContainerSpec& spec) {
  constexpr std::string_view kOwnerPrefix = "container:";
  std::vector<SharedNamespace> out;
  const auto add = [&](const char* type, const std::string& mode) {
    if (mode.starts_with(kOwnerPrefix)) out.push_back({type, mode.substr(kOwnerPrefix.size())});
  };
  add("net", spec.network_mode());
  add("ipc", spec.ipc_mode());
  add("pid", spec.pid_mode());
  return out;
}

std::vector<ContainerPtr> sharers_around(const ContainerTable& table, const ContainerPtr& of) {
  std::vector<ContainerPtr> out;
  const std::lock_guard lock(table.mutex());
  for (const auto& entry : table.all()) {
    const ContainerPtr& other = entry.second;
    const auto concerns = [&](const SharedNamespace& each) {
      return other == of || each.owner == of->spec().name() || of->id().starts_with(each.owner);
    };
    if (other->is_active() && std::ranges::any_of(shared_namespaces_of(other->spec()), concerns)) {
      out.push_back(other);
    }
  }
  return out;
}

std::optional<lifecycle::OwnersRun> observe_owners(const ContainerTable& table,
                                                   const ContainerPtr& of) {
  std::unique_lock lock(table.mutex());
  const std::vector<SharedNamespace> shared = shared_namespaces_of(of->spec());
  const uint32_t pid = of->record.status().pid();
  const uint64_t run = of->run;
  lock.unlock();
  lifecycle::OwnersRun out;
  for (const SharedNamespace& each : shared) {
    const Result<ContainerPtr> owner = table.running(each.owner);
    if (!owner) return std::nullopt;
    lock.lock();
    const uint32_t owners_pid = (*owner)->record.status().pid();
    lock.unlock();
    if (is_left_behind(pid, owners_pid, each.type)) out.outdated_run = run;
  }
  return out;
}

}  // namespace shoal::worker
