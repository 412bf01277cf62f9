#include "model/settings/mount_flags.h"

#include <filesystem>
#include <vector>

#include "model/settings/option_values.h"
#include "model/spec/mount_rules.h"
#include "model/spec/mount_text.h"

namespace shoal {
namespace {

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
  } else if (key == "volume-subpath") {
    mount.set_subpath(value);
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
                           "volume-subpath=, tmpfs-size= or tmpfs-mode=",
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
  containers::Mount mount = SHOAL_TRY(parse_volume_text(text));
  SHOAL_TRY(make_source_absolute(mount));
  return mount;
}

Result<containers::Mount> parse_tmpfs(const std::string& text) {
  const size_t colon = text.find(':');
  return parse_tmpfs_text(text.substr(0, colon), colon == text.npos ? "" : text.substr(colon + 1));
}

}  // namespace shoal
