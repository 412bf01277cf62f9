#include "model/spec/mount_text.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/spec/mount_rules.h"

namespace shoal {
namespace {

// Applies one option of --volume, and returns its kind. Two options of one kind conflict.
Result<std::string_view> set_volume_mode(const std::string& option, containers::Mount& mount) {
  if (option == "ro" || option == "rw") {
    mount.set_read_only(option == "ro");
    return std::string_view("access");
  }
  if (is_propagation(option)) {
    mount.set_propagation(option);
    return std::string_view("propagation");
  }
  if (option == "nocopy" && mount.type() == "volume") {
    mount.set_no_copy(true);
    return std::string_view("copy");
  }
  // Containers have no SELinux label, so they can read the files without relabeling.
  if (option == "z" || option == "Z") return std::string_view("SELinux");
  if (is_consistency(option)) return std::string_view("consistency");
  return invalid_argument("invalid mode: " + option +
                          ": expected ro, rw, nocopy or a propagation mode such as rshared");
}

// The spec's own fields use 0 for "default", so a real zero and a percentage stay text.
Status set_tmpfs_option(const std::string& option, containers::Mount& mount) {
  const std::string key = option.substr(0, option.find('=') + 1);
  const std::string value = option.substr(key.size());
  auto& others = *mount.mutable_tmpfs_options();
  if (!key.empty()) {
    const auto same_key = [&](const std::string& other) { return other.starts_with(key); };
    others.erase(std::remove_if(others.begin(), others.end(), same_key), others.end());
  }
  if (option == "ro" || option == "rw") {
    mount.set_read_only(option == "ro");
  } else if (key == "mode=") {
    mount.set_tmpfs_mode(SHOAL_TRY(parse_tmpfs_mode("mode", value)));
    if (mount.tmpfs_mode() == 0) mount.add_tmpfs_options("mode=0");
  } else if (key == "size=" && !value.ends_with('%')) {
    mount.set_tmpfs_bytes(static_cast<uint64_t>(SHOAL_TRY(parse_bytes(value))));
    if (mount.tmpfs_bytes() == 0) mount.add_tmpfs_options("size=0");
  } else {
    if (key == "size=") mount.clear_tmpfs_bytes();
    mount.add_tmpfs_options(option);
  }
  return ok_status();
}

}  // namespace

bool is_consistency(std::string_view mode) {
  return mode == "consistent" || mode == "cached" || mode == "delegated" || mode == "default";
}

Result<uint32_t> parse_tmpfs_mode(const std::string& key, const std::string& value) {
  const uint32_t mode = SHOAL_TRY(parse_unsigned(key, value, 8));
  if (mode <= 07777) return mode;
  return invalid_argument("invalid value \"" + value + "\" for " + key + ": the maximum is 7777");
}

Result<containers::Mount> parse_volume_text(const std::string& text) {
  std::vector<std::string_view> parts = split(text, ':');
  if (parts.size() > 3 || parts[0].empty()) {
    return invalid_argument("invalid volume specification: '" + text +
                            "': expected TARGET, SOURCE:TARGET or SOURCE:TARGET:OPTIONS");
  }
  if (parts.size() == 1) parts.insert(parts.begin(), "");  // The volume is anonymous.
  // Any other source is the name of a volume.
  const bool is_path = parts[0].starts_with('.') || parts[0].find('/') != std::string::npos;
  containers::Mount mount;
  mount.set_type(is_path ? "bind" : "volume");
  mount.set_source(std::string(parts[0]));
  mount.set_target(std::string(parts[1]));
  mount.set_make_source(is_path);
  mount.set_short_form(true);
  if (parts.size() < 3) return mount;
  std::set<std::string_view> kinds;
  for (const std::string_view option : split(parts[2], ',')) {
    const std::string_view kind = SHOAL_TRY(set_volume_mode(std::string(option), mount));
    if (kinds.insert(kind).second) continue;
    return invalid_argument(format("invalid mode: {}: give only one {} option", parts[2], kind));
  }
  return mount;
}

Result<containers::Mount> parse_tmpfs_text(const std::string& target, const std::string& options) {
  containers::Mount mount;
  mount.set_type("tmpfs");
  mount.set_short_form(true);
  mount.set_target(target);
  if (options.empty()) return mount;
  for (const std::string_view option : split(options, ',')) {
    SHOAL_TRY(set_tmpfs_option(std::string(option), mount));
  }
  return mount;
}

}  // namespace shoal
