#include "diagnose/verdict/host/disk_check.h"

#include <algorithm>

#include "base/codec/shell_word.h"

namespace shoal::diagnose::host_check {

std::vector<HealthWarning> DiskCheck::check(const std::vector<DiskFacts>& disks) {
  const auto before = std::exchange(short_of_, {});
  std::set<uint64_t> seen;
  std::vector<HealthWarning> out;
  for (const DiskFacts& disk : disks) {
    if (!seen.insert(disk.device).second) continue;
    const auto lacks = [&](Resource resource, uint64_t free, uint64_t reserve) {
      const std::pair key(disk.device, resource);
      if (free >= (before.contains(key) ? 2 * reserve : reserve)) return false;
      short_of_.insert(key);
      return true;
    };
    const bool bytes = lacks(Resource::kBytes, disk.free_bytes,
                             std::min(kReserveBytes, disk.bytes / kReserveFraction));
    const bool inodes = lacks(Resource::kInodes, disk.free_inodes,
                              std::min(kReserveInodes, disk.inodes / kReserveFraction));
    const std::string subject = "the disk of " + disk.purpose + " (" + disk.path + ")";
    if (disk.read_only) {
      out.push_back({Code::kDiskFull, subject + " is read-only",
                     "look for disk errors with `dmesg`, then repair and remount the file system"});
    } else if (bytes || inodes) {
      out.push_back(
          {Code::kDiskFull,
           subject + (bytes ? " has little or no free space" : " has few or no free inodes"),
           std::string("remove files that are no longer needed, or enlarge the file system that ") +
               (bytes ? "`df -h " : "`df -i ") + as_shell_word(disk.path) + "` shows"});
    }
  }
  return out;
}

}  // namespace shoal::diagnose::host_check
