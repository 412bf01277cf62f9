#include "containers/host/mount_table.h"

#include <array>
#include <cstdlib>
#include <sstream>

#include "model/project_data.h"

namespace shoal::worker {
namespace {

// mountinfo writes a space as \040.
std::string unescape_mount_path(const std::string& escaped) {
  std::string path;
  for (size_t i = 0; i < escaped.size(); ++i) {
    const bool octal = escaped[i] == '\\' && i + 3 < escaped.size();
    path += octal ? static_cast<char>(std::strtol(escaped.substr(i + 1, 3).c_str(), nullptr, 8))
                  : escaped[i];
    if (octal) i += 3;
  }
  return path;
}

std::string without_lone_slash(const std::string& path) { return path == "/" ? "" : path; }

}  // namespace

MountTable::MountTable(const std::string& mountinfo) {
  std::istringstream lines(mountinfo);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::array<std::string, 6> fields;
    for (std::string& field : fields) words >> field;
    const auto& [id, parent, device, root, point, options] = fields;
    if (options.empty()) continue;
    entries_.push_back({unescape_mount_path(point),
                        device + without_lone_slash(unescape_mount_path(root)),
                        options.starts_with("ro")});
  }
}

std::string MountTable::locate(const std::string& path) const {
  const Entry* nearest = nullptr;
  for (const Entry& entry : entries_) {
    if (!lies_within(path, entry.point)) continue;
    if (nearest == nullptr || entry.point.size() >= nearest->point.size()) nearest = &entry;
  }
  if (nearest == nullptr) return path;
  return nearest->location +
         without_lone_slash(path).substr(without_lone_slash(nearest->point).size());
}

bool lies_within(const std::string& inner, const std::string& outer) {
  return manager::is_below(inner, without_lone_slash(outer));
}

}  // namespace shoal::worker
