#include "cli/commands/mount_flags.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <vector>

#include "cli/commands/option_values.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli {
namespace {

// These tune file sharing on Docker Desktop. On Linux, every mount is fully consistent.
bool is_consistency(std::string_view mode) {
  return mode == "consistent" || mode == "cached" || mode == "delegated" || mode == "default";
}

Status make_source_absolute(containers::Mount& mount) {
  if (mount.type() != "bind" || !mount.source().starts_with('.')) return ok_status();
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(mount.source(), error);
  if (error) {
    return invalid_argument("cannot resolve the path " + mount.source() + ": " + error.message());
  }
  mount.set_source(clean_path(whole.string()));
  return ok_status();
}

Result<uint32_t> parse_tmpfs_mode(const std::string& key, const std::string& value) {
  const uint32_t mode = SHOAL_TRY(parse_unsigned(key, value, 8));
  if (mode <= 07777) return mode;
  return invalid_argument("invalid value \"" + value + "\" for " + key + ": the maximum is 7777");
}

// Returns false if `text` has no key.
bool add_mount_pair(const std::string& text, google::protobuf::Map<std::string, std::string>& to) {
  const size_t equals = text.find('=');
  if (text.empty() || equals == 0) return false;
  to[text.substr(0, equals)] = equals == text.npos ? "" : text.substr(equals + 1);
  return true;
}

Result<bool> set_typed_field(const std::string& key, const std::string& value,
                             containers::Mount& mount) {
  const std::string word = to_lowercase(value);
  if (key == "bind-propagation" && is_propagation(word)) {
    mount.set_propagation(word);
  } else if (key == "bind-recursive" && !word.empty()) {
    mount.set_bind_recursive(word == "enabled" ? "" : word);
  } else if (key == "bind-nonrecursive") {
    mount.set_bind_recursive(SHOAL_TRY(parse_bool(key, value)) ? "disabled" : "");
  } else if (key == "volume-nocopy") {
    mount.set_no_copy(SHOAL_TRY(parse_bool(key, value)));
  } else if (key == "volume-driver") {
    mount.set_volume_driver(value);
  } else if (key == "volume-opt") {
    return add_mount_pair(value, *mount.mutable_volume_options());
  } else if (key == "volume-label") {
    return add_mount_pair(value, *mount.mutable_volume_labels());
  } else if (key == "tmpfs-size") {
    mount.set_tmpfs_bytes(static_cast<uint64_t>(SHOAL_TRY(parse_bytes(value))));
  } else if (key == "tmpfs-mode") {
    mount.set_tmpfs_mode(SHOAL_TRY(parse_tmpfs_mode(key, value)));
  } else {
    return false;
  }
  return true;
}

Result<bool> set_mount_field(const std::string& key, const std::string& value,
                             containers::Mount& mount) {
  if (key == "type") {
    mount.set_type(to_lowercase(value));
  } else if (key == "source" || key == "src") {
    mount.set_source(value);
  } else if (key == "target" || key == "dst" || key == "destination") {
    mount.set_target(value);
  } else if (key == "readonly" || key == "ro") {
    mount.set_read_only(SHOAL_TRY(parse_bool(key, value)));
  } else if (key == "consistency") {
    return is_consistency(to_lowercase(value));
  } else {
    return set_typed_field(key, value, mount);
  }
  return true;
}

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

Result<containers::Mount> parse_mount(const std::string& text) {
  containers::Mount mount;
  mount.set_type("volume");
  std::vector<std::string> typed_keys;  // These start with the mount type that they belong to.
  const auto take = [&](const std::string& key, const std::string& value) {
    if (key.find('-') != key.npos) typed_keys.push_back(key);
    return set_mount_field(key, value, mount);
  };
  SHOAL_TRY(for_each_field(text,
                           "expected type=, source=, target=, readonly, "
                           "bind-propagation=[r]private|[r]shared|[r]slave, bind-recursive=, "
                           "volume-nocopy, volume-opt=KEY=VALUE, volume-label=, volume-driver=, "
                           "tmpfs-size= or tmpfs-mode=",
                           take, {"readonly", "ro", "volume-nocopy", "bind-nonrecursive"}));
  if (mount.type() == "tmpfs" && !mount.source().empty()) typed_keys.emplace_back("source");
  for (const std::string& key : typed_keys) {
    if (key.starts_with(mount.type() + "-")) continue;
    return invalid_argument("cannot use " + key + " with mount type \"" + mount.type() +
                            "\": remove the option or change the type");
  }
  SHOAL_TRY(make_source_absolute(mount));
  return mount;
}

Result<containers::Mount> parse_volume(const std::string& text) {
  std::vector<std::string> parts = split_at(text, ':');
  if (parts.size() > 3 || parts[0].empty()) {
    return invalid_argument("invalid volume specification: '" + text +
                            "': expected TARGET, SOURCE:TARGET or SOURCE:TARGET:OPTIONS");
  }
  if (parts.size() == 1) parts.insert(parts.begin(), "");  // The volume is anonymous.
  // Any other source is the name of a volume.
  const bool is_path = parts[0].starts_with('.') || parts[0].find('/') != std::string::npos;
  containers::Mount mount;
  mount.set_type(is_path ? "bind" : "volume");
  mount.set_source(parts[0]);
  mount.set_target(parts[1]);
  mount.set_make_source(is_path);
  mount.set_short_form(true);
  SHOAL_TRY(make_source_absolute(mount));
  if (parts.size() < 3) return mount;
  std::set<std::string_view> kinds;
  for (const std::string& option : split_at(parts[2], ',')) {
    const std::string_view kind = SHOAL_TRY(set_volume_mode(option, mount));
    if (kinds.insert(kind).second) continue;
    return invalid_argument("invalid mode: " + parts[2] + ": give only one " + std::string(kind) +
                            " option");
  }
  return mount;
}

Result<containers::Mount> parse_tmpfs(const std::string& text) {
  const size_t colon = text.find(':');
  containers::Mount mount;
  mount.set_type("tmpfs");
  mount.set_short_form(true);
  mount.set_target(text.substr(0, colon));
  if (colon == text.npos || colon + 1 == text.size()) return mount;
  for (const std::string& option : split_at(text.substr(colon + 1), ',')) {
    SHOAL_TRY(set_tmpfs_option(option, mount));
  }
  return mount;
}

}  // namespace shoal::cli
