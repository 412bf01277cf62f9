#include "containers/host/mount_table.h"

#include <algorithm>
#include <array>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/project_data.h"

namespace shoal::worker {
namespace {

// mountinfo writes a space as \040.
std::string unescape_mount_path(std::string_view escaped) {
  std::string path;
  for (size_t i = 0; i < escaped.size(); ++i) {
    const bool octal = escaped[i] == '\\' && i + 3 < escaped.size();
    path += octal ? static_cast<char>(leading_number<int>(escaped.substr(i + 1, 3), 8).value_or(0))
                  : escaped[i];
    if (octal) i += 3;
  }
  return path;
}

std::string without_lone_slash(const std::string& path) { return path == "/" ? "" : path; }

}  // namespace

MountTable::MountTable(const std::string& mountinfo) {
  enum Column { kDevice = 2, kRoot, kPoint, kOptions };
  for (const std::string_view line : split(mountinfo, '\n')) {
    const std::vector<std::string_view> fields = split_words(line);
    if (fields.size() <= kOptions) continue;
    const std::string root = without_lone_slash(unescape_mount_path(fields[kRoot]));
    const auto separator = std::ranges::find(fields, std::string_view("-"));
    const bool has_type = fields.end() - separator > 1;
    entries_.push_back({unescape_mount_path(fields[kPoint]), std::string(fields[kDevice]) + root,
                        fields[kOptions].starts_with("ro"),
                        std::string(has_type ? separator[1] : std::string_view())});
  }
}

const MountTable::Entry* MountTable::covering(const std::string& path) const {
  const Entry* nearest = nullptr;
  for (const Entry& entry : entries_) {
    if (!lies_within(path, entry.point)) continue;
    if (nearest == nullptr || entry.point.size() >= nearest->point.size()) nearest = &entry;
  }
  return nearest;
}

bool MountTable::is_on_network_file_system(const std::string& path) const {
  static constexpr auto kTypes = std::to_array<std::string_view>(
      {"afs", "beegfs", "ceph", "cifs", "fuse.ceph-fuse", "fuse.glusterfs", "fuse.juicefs",
       "fuse.sshfs", "gfs2", "gpfs", "lustre", "nfs", "nfs4", "ocfs2", "smb3"});
  const Entry* const entry = covering(path);
  return entry != nullptr && entry->point != "/" &&
         std::ranges::count(kTypes, std::string_view(entry->type)) != 0;
}

std::string MountTable::locate(const std::string& path) const {
  const Entry* const nearest = covering(path);
  if (nearest == nullptr) return path;
  return nearest->location +
         without_lone_slash(path).substr(without_lone_slash(nearest->point).size());
}

bool lies_within(const std::string& inner, const std::string& outer) {
  return manager::is_below(inner, without_lone_slash(outer));
}

}  // namespace shoal::worker
