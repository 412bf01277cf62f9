#include "containers/oci/systemd_slice.h"

#include <algorithm>

namespace shoal::worker {
namespace {

constexpr std::string_view kSliceSuffix = ".slice";
constexpr std::string_view kRootSliceStem = "-";
constexpr size_t kMaxUnitName = 255;

// systemd also allows a colon, but runc takes it for a separator.
bool is_slice_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_' || c == '.' || c == '\\';
}

bool is_slice_stem(std::string_view stem) {
  if (stem == kRootSliceStem) return true;
  return !stem.empty() && !stem.starts_with('-') && !stem.ends_with('-') &&
         stem.find("--") == std::string_view::npos && std::ranges::all_of(stem, is_slice_character);
}

}  // namespace

Result<std::optional<SystemdSlice>> SystemdSlice::parse(std::string_view cgroup_parent) {
  std::string_view name = cgroup_parent;
  while (name.starts_with('/')) name.remove_prefix(1);
  while (name.ends_with('/')) name.remove_suffix(1);
  if (!name.ends_with(kSliceSuffix) || name.find('/') != std::string_view::npos) {
    return std::optional<SystemdSlice>();
  }
  const std::string_view stem = name.substr(0, name.size() - kSliceSuffix.size());
  if (name.size() > kMaxUnitName || !is_slice_stem(stem)) {
    return invalid_argument("invalid cgroup parent \"" + std::string(name.substr(0, kMaxUnitName)) +
                            "\": expected a slice name whose words are joined by single dashes, "
                            "such as apps-web.slice");
  }
  return std::optional<SystemdSlice>(SystemdSlice(stem));
}

std::string SystemdSlice::cgroup_of(const std::string& container) const {
  std::string path;
  for (size_t end = 1; stem_ != kRootSliceStem && end <= stem_.size(); ++end) {
    if (end < stem_.size() && stem_[end] != '-') continue;
    path.append("/").append(stem_, 0, end).append(kSliceSuffix);
  }
  return path + "/shoal-" + container + ".scope";
}

std::string SystemdSlice::scope_of(const std::string& container) const {
  return stem_ + std::string(kSliceSuffix) + ":shoal:" + container;
}

}  // namespace shoal::worker
