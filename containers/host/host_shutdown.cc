#include "containers/host/host_shutdown.h"

#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

std::string current_boot_id() {
  const Result<std::string> id = read_file("/proc/sys/kernel/random/boot_id");
  return id ? *id : std::string();
}

Status write_boot_id(const std::string& path) {
  return write_file_atomic(path, current_boot_id(), 0600, Outlives::kProcess);
}

bool holds_boot_id(const std::string& path) {
  const Result<std::string> id = read_file(path);
  return id && *id == current_boot_id();
}

}  // namespace

Status HostShutdown::begin() const {
  SHOAL_TRY(remove_file(drained_));
  return write_boot_id(marker_);
}

Status HostShutdown::cancel() const {
  SHOAL_TRY(remove_file(marker_));
  return remove_file(drained_);
}

bool HostShutdown::is_under_way() const { return holds_boot_id(marker_); }

Status HostShutdown::set_drained() const { return write_boot_id(drained_); }

bool HostShutdown::is_drained() const { return holds_boot_id(drained_); }

}  // namespace shoal::worker
