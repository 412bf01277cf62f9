#include "worker/kernel/provided_file.h"

#include <algorithm>
#include <mutex>

#include "base/runtime/files.h"
#include "base/runtime/log.h"

namespace shoal::worker {
namespace {

vxlan::Provisions read_provisions(const std::string& path) {
  const Result<std::string> text = read_file(path);
  return text ? vxlan::parse_provisions(*text) : vxlan::Provisions();
}

bool has_endpoint(const vxlan::Provisions& provisions) {
  using vxlan::Provision;
  return std::ranges::count(provisions, Provision::Kind::kEndpoint, &Provision::kind) > 0;
}

Status write_provisions(const std::string& path, const vxlan::Provisions& provisions) {
  if (provisions.empty()) return remove_file(path);
  SHOAL_TRY(make_directories(path.substr(0, path.rfind('/'))));
  return write_file_atomic(path, vxlan::to_text(provisions), 0600, Outlives::kProcess);
}

}  // namespace

ProvidedFile::ProvidedFile(const std::string& run_dir, const NamespaceRef& space) {
  if (run_dir.empty()) return;
  path_ =
      run_dir + "/interfaces/" + std::to_string(space.device) + "-" + std::to_string(space.inode);
  known_ = read_provisions(path_);
  if (!space.path.empty() || space.pid_start_time == 0) return;
  process_ = std::to_string(space.pid) + "-" + std::to_string(space.pid_start_time);
}

void ProvidedFile::store(const vxlan::Provisions& provisions) {
  if (path_.empty() || provisions == known_) return;
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  vxlan::Provisions merged = read_provisions(path_);
  for (const vxlan::Provision& each : known_) {
    if (!provisions.contains(each)) merged.erase(each);
  }
  for (const vxlan::Provision& each : provisions) {
    if (!known_.contains(each)) merged.insert(each);
  }
  // Each of two loops may remove an endpoint while it believes that the other's remains.
  if (has_endpoint(known_)) vxlan::end_if_unused(merged, process_);
  known_ = provisions;
  if (const Status written = write_provisions(path_, merged); !written) {
    log::warn("data_plane", "cannot record a workload's addresses and routes error={}",
              written.error().message);
  }
}

void ProvidedFile::add(vxlan::Provisions provisions) {
  provisions.insert(known_.begin(), known_.end());
  store(provisions);
}

}  // namespace shoal::worker
