#include "containers/builds/run_mount.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>
#include <vector>

#include "base/tar/confined.h"
#include "base/types/strings.h"
#include "containers/oci/dockerfile.h"
#include "containers/oci/image_config.h"
#include "model/container/image_name.h"
#include "model/settings/option_values.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxMountBytes = 16U << 10;

Result<std::string> options_of_mount_type(const std::string& type) {
  static const std::map<std::string, std::string> kOptions = {
      {"bind", "target, source, from, ro, rw"},
      {"cache", "target, id, sharing, from, source, mode, uid, gid, ro, rw"},
      {"tmpfs", "target, size, ro, rw"},
      {"secret", "id, source, target, env, required, mode, uid, gid, ro, rw"},
      {"ssh", "id, target, required, mode, uid, gid, ro, rw"}};
  if (kOptions.contains(type)) return kOptions.at(type);
  return invalid_argument("unsupported mount type " + quoted_for_error(type) +
                          ": expected bind, cache, tmpfs, secret or ssh");
}

std::string usual_mount_key(const std::string& key) {
  if (key == "dst" || key == "destination") return "target";
  if (key == "src") return "source";
  if (key == "readonly") return "ro";
  return key == "readwrite" ? "rw" : key;
}

Status set_mount_option(RunMount& mount, const std::string& key, const std::string& value) {
  if (key == "from") mount.from = value;
  if (key == "source") mount.source = value;
  if (key == "target") mount.target = value;
  if (key == "id") mount.id = value;
  if (key == "ro") mount.read_only = SHOAL_TRY(parse_bool(key, value));
  if (key == "rw") mount.read_only = !SHOAL_TRY(parse_bool(key, value));
  if (key == "size") mount.size = SHOAL_TRY(parse_bytes(value));
  if (key == "mode") mount.mode = SHOAL_TRY(parse_unsigned(key, value, 8));
  if (key == "uid") mount.uid = SHOAL_TRY(parse_unsigned(key, value));
  if (key == "gid") mount.gid = SHOAL_TRY(parse_unsigned(key, value));
  if (key == "from" && value.empty()) {
    return invalid_argument("the mount option \"from\" is empty: name a stage or an image");
  }
  if (key == "required" && SHOAL_TRY(parse_bool(key, value))) {
    return invalid_argument("a required " + mount.type +
                            " mount needs BuildKit: " + kBuildKitRemedy);
  }
  if (key != "sharing") return ok_status();
  const std::string sharing = to_lowercase(value);
  mount.sharing = sharing == "locked"    ? CacheSharing::kLocked
                  : sharing == "private" ? CacheSharing::kPrivate
                                         : CacheSharing::kShared;
  if (mount.sharing != CacheSharing::kShared || sharing == "shared") return ok_status();
  return invalid_argument("unsupported sharing " + quoted_for_error(value) +
                          ": expected shared, private or locked");
}

// As in BuildKit, a relative target stays relative, whatever the working directory is.
std::string default_cache_id(const std::string& target) {
  if (target.starts_with('/')) return tar::CopyPath::parse(target).clean;
  std::string id = std::filesystem::path(target).lexically_normal();
  if (id.ends_with('/')) id.pop_back();
  return id;
}

}  // namespace

std::string build_key_of(std::string_view text) {
  const std::string digest = digest_of(text);
  return digest.substr(digest.size() - 32);
}

std::string RunMount::name() const { return build_key_of(text); }

Result<RunMount> parse_run_mount(std::string_view options, const ExpandValue& expand) {
  RunMount mount;
  std::vector<std::pair<std::string, std::string>> fields;
  const auto take = [&](const std::string& key, const std::string& written) -> Result<bool> {
    const std::string value = expand ? SHOAL_TRY(expand(written)) : written;
    mount.text.append("\"").append(key).append("=");
    for (const char c : value) mount.text.append(c == '"' ? 2 : 1, c);
    mount.text += "\",";
    if (mount.text.size() > kMaxMountBytes) {
      return invalid_argument("the options of a mount are longer than 16 KiB");
    }
    if (key == "type") {
      mount.type = to_lowercase(value);
    } else {
      fields.emplace_back(usual_mount_key(key), value);
    }
    return true;
  };
  SHOAL_TRY(for_each_field(options, "expected KEY=VALUE", take,
                           {"ro", "readonly", "rw", "readwrite", "required"}));
  const std::string valid = SHOAL_TRY(options_of_mount_type(mount.type));
  const std::vector<std::string_view> keys = split_words(valid, ", ");
  mount.read_only = mount.type == "bind";
  for (const auto& [key, value] : fields) {
    // Docker takes an ID for any type.
    if (key != "id" && !std::ranges::contains(keys, key)) {
      return invalid_argument("a " + mount.type + " mount has no option " + quoted_for_error(key) +
                              "; valid options: " + valid);
    }
    SHOAL_TRY(set_mount_option(mount, key, value));
  }
  if (mount.type == "secret" || mount.type == "ssh") return mount;
  if (mount.target.empty()) return invalid_argument("a mount has no target: add target=PATH");
  if (mount.type == "cache" && mount.from.empty() && !tar::split_path(mount.source).empty()) {
    return invalid_argument(
        "a cache mount with a source needs from=STAGE: add that, or remove the source");
  }
  // BuildKit then mounts an empty directory instead of the files.
  const bool sets_owner = std::ranges::any_of(fields, [](const auto& field) {
    return field.first == "mode" || field.first == "uid" || field.first == "gid";
  });
  if (sets_owner && !mount.from.empty() && tar::split_path(mount.source).empty()) {
    return invalid_argument(
        "a cache mount with mode, uid or gid cannot start with a whole stage or image: add "
        "source=PATH, or remove from");
  }
  if (mount.id.empty()) mount.id = default_cache_id(mount.target);
  return mount;
}

}  // namespace shoal::worker
