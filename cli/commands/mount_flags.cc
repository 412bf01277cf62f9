#include "cli/commands/mount_flags.h"

#include <vector>

#include "cli/commands/option_values.h"

namespace shoal::cli {
namespace {

bool is_propagation(std::string_view mode) {
  if (mode.starts_with('r')) mode.remove_prefix(1);
  return mode == "private" || mode == "shared" || mode == "slave";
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
  } else if (key == "bind-propagation" && is_propagation(to_lowercase(value))) {
    mount.set_propagation(to_lowercase(value));
  } else if (key == "volume-nocopy") {
    mount.set_no_copy(SHOAL_TRY(parse_bool(key, value)));
  } else if (key == "tmpfs-size") {
    mount.set_tmpfs_bytes(static_cast<uint64_t>(SHOAL_TRY(parse_bytes(value))));
  } else if (key == "tmpfs-mode") {
    mount.set_tmpfs_mode(SHOAL_TRY(parse_unsigned(key, value, 8)));
  } else {
    return false;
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
                           "bind-propagation=[r]private|[r]shared|[r]slave, volume-nocopy, "
                           "tmpfs-size= or tmpfs-mode=",
                           take, {"readonly", "ro", "volume-nocopy"}));
  for (const std::string& key : typed_keys) {
    if (key.starts_with(mount.type() + "-")) continue;
    return invalid_argument("cannot use " + key + " with mount type \"" + mount.type() +
                            "\": remove the option or change the type");
  }
  return mount;
}

Result<containers::Mount> parse_volume(const std::string& text) {
  const std::vector<std::string> parts = split_at(text, ':');
  if (parts.size() < 2 || parts.size() > 3) {
    return invalid_argument("invalid volume specification: '" + text +
                            "': expected SOURCE:TARGET or SOURCE:TARGET:ro");
  }
  // A source without a slash is the name of a volume.
  const bool is_path = parts[0].find('/') != std::string::npos;
  containers::Mount mount;
  mount.set_type(is_path ? "bind" : "volume");
  mount.set_source(parts[0]);
  mount.set_target(parts[1]);
  mount.set_make_source(is_path);
  mount.set_short_form(true);
  if (parts.size() < 3) return mount;
  for (const std::string& option : split_at(parts[2], ',')) {
    if (option == "ro") {
      mount.set_read_only(true);
    } else if (is_propagation(option)) {
      mount.set_propagation(option);
    } else if (option == "nocopy" && !is_path) {
      mount.set_no_copy(true);
    } else if (option != "rw" && option != "z" && option != "Z") {
      return invalid_argument("invalid mode: " + option +
                              ": expected ro, rw, nocopy or a propagation mode such as rshared");
    }
  }
  return mount;
}

Result<containers::Mount> parse_tmpfs(const std::string& text) {
  const size_t colon = text.find(':');
  containers::Mount mount;
  mount.set_type("tmpfs");
  mount.set_short_form(true);
  mount.set_target(text.substr(0, colon));
  if (colon == text.npos) return mount;
  for (const std::string& option : split_at(text.substr(colon + 1), ',')) {
    if (option.starts_with("size=") || option.starts_with("mode=")) {
      SHOAL_TRY(set_mount_field("tmpfs-" + option.substr(0, 4), option.substr(5), mount));
    } else if (option == "ro") {
      mount.set_read_only(true);
    } else if (option != "rw") {
      return invalid_argument("invalid tmpfs option \"" + option +
                              "\": valid options are size, mode, ro and rw");
    }
  }
  return mount;
}

}  // namespace shoal::cli
