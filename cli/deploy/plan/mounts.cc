// Translates volumes, binds and tmpfs mounts.
#include <algorithm>

#include "base/codec/option_text.h"
#include "cli/deploy/plan/draft.h"
#include "cli/migrate/node/survey.h"
#include "model/container/project.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

constexpr char kSlotSuffix[] = ".{{.Task.Slot}}";
// Compose refuses a cycle in `volumes_from`.
constexpr int kMaxInheritance = 16;

struct ProjectMount {
  Value item;         // in the long form of `volumes`
  std::string owner;  // the service that declares it
};
using MountsByTarget = std::map<std::string, ProjectMount>;

Value tmpfs_item(const std::string& text) {
  const size_t colon = std::min(text.find(':'), text.size());
  Value item = Value::object({{"type", "tmpfs"}, {"target", text.substr(0, colon)}});
  Value options = Value::array();
  for (const std::string& option : split_at(text.substr(std::min(colon + 1, text.size())), ',')) {
    if (option == "ro" || option == "rw") {
      put(item, "read_only", option == "ro");
    } else if (!option.empty()) {
      options.push(array_of(split_at(option, '=')));
    }
  }
  put(item, "tmpfs.options", std::move(options));
  return item;
}

// Before the image is here, the deployed service shows which volumes it has.
std::vector<std::string> image_volumes(const Draft& draft, const std::string& key) {
  const Image& image = draft.facts.images.at(key);
  const Deployed* const deployed = draft.facts.service(draft.project.name_of("services", key));
  if (image.inspected || deployed == nullptr) return image.volumes;
  std::vector<std::string> targets;
  for (const Value& mount : items_at(deployed->spec(), kMountsPath)) {
    if (text_at(mount, "Source").find(kSlotSuffix) != std::string::npos) {
      targets.push_back(text_at(mount, "Target"));
    }
  }
  return targets;
}

// As in Docker, a service's own mounts win over inherited ones, and these over the image's.
MountsByTarget collect_mounts(Draft& draft, const std::string& key, int depth) {
  const Value& source = draft.project.entry("services", key);
  MountsByTarget mounts;
  for (const std::string& target : image_volumes(draft, key)) {
    mounts[clean_path(target)] = {Value::object({{"type", "volume"}}), key};
  }
  for (const std::string& from : texts_at(source, "volumes_from")) {
    const std::vector<std::string> parts = split_at(from, ':');
    if (from.starts_with("container:") || depth == kMaxInheritance || parts.empty() ||
        draft.project.entry("services", parts[0]).is_null()) {
      draft.refuse("volumes_from", from + " is not a service of the project; share a named volume");
      continue;
    }
    for (auto& [target, mount] : collect_mounts(draft, parts[0], depth + 1)) {
      if (text_at(mount.item, "type") == "tmpfs") continue;
      if (parts.back() == "ro") put(mount.item, "read_only", true);
      mounts[target] = std::move(mount);
    }
  }
  Value::Array items = items_at(source, "volumes");
  for (const std::string& text : texts_at(source, "tmpfs")) items.push_back(tmpfs_item(text));
  for (const Value& item : items) mounts[clean_path(text_at(item, "target"))] = {item, key};
  return mounts;
}

// Returns the anonymous volume in which a container of `compose up` has left the data of a mount.
std::string adopted_volume(const Draft& draft, const std::string& owner,
                           const std::string& target) {
  constexpr size_t kNameDigits = 64;
  if (const Deployed* const deployed =
          draft.facts.service(draft.project.name_of("services", owner))) {
    const Value* const mount = find_item(items_at(deployed->spec(), kMountsPath), "Target", target);
    const std::string source = mount == nullptr ? "" : text_at(*mount, "Source");
    const size_t start = source.starts_with("{{") ? source.find("}}") + 2 : 0;
    const std::string name = source.substr(std::min(start, source.size()), kNameDigits);
    return migrate::is_anonymous_volume(name) ? name : "";
  }
  for (const Value& container : draft.facts.containers) {
    const auto label = [&](const char* key) {
      return entry_at(container, "Labels", joined({"com.docker.compose.", key}));
    };
    if (label("service") != owner || label("container-number") != "1") continue;
    const Value* const mount = find_item(items_at(container, "Mounts"), "Destination", target);
    std::string name = mount == nullptr ? "" : text_at(*mount, "Name");
    if (migrate::is_anonymous_volume(name)) return name;
  }
  return "";
}

// Compose keeps a container's anonymous volumes, whereas every task would get new ones. Each
// replica therefore gets a named volume.
LocalVolume kept_volume(const Draft& draft, const std::string& owner, const std::string& target) {
  const std::string name = name_for_path(draft.project.name_of("services", owner), target);
  const std::string adopted = adopted_volume(draft, owner, target);
  const bool own = owner == draft.service.key;
  LocalVolume volume{name + ".1", name + kSlotSuffix, "the volume at " + target, own};
  if (!adopted.empty()) {
    volume.name = adopted;
    volume.source =
        joined({R"({{if eq .Task.Slot "1"}})", adopted, "{{else}}", volume.source, "{{end}}"});
    volume.adopted = draft.deployed == nullptr;
  }
  if (!own) volume.source = volume.name;
  return volume;
}

void translate_volume(Draft& draft, const ProjectMount& from, const std::string& target,
                      Value& mount) {
  const std::string key = text_at(from.item, "source");
  const Value& definition = draft.project.entry("volumes", key);
  const std::string name = key.empty() ? "" : draft.project.name_of("volumes", key);
  const LocalVolume volume = key.empty() ? kept_volume(draft, from.owner, target)
                                         : LocalVolume{name, literal(name), "volume " + name, false,
                                                       is_external(definition)};
  put(mount, "Source", volume.source);
  put(mount, "VolumeOptions.NoCopy", at(from.item, "volume.nocopy"));
  put(mount, "VolumeOptions.Subpath", at(from.item, "volume.subpath"));
  const auto copy_pairs = [&mount](const Value& pairs, const char* path) {
    for (const auto& [each, value] : members_at(pairs, "")) {
      put_entry(mount, path, each, literal(value.text()));
    }
  };
  copy_pairs(at(definition, "labels"), "VolumeOptions.Labels");
  copy_pairs(at(from.item, "volume.labels"), "VolumeOptions.Labels");
  copy_pairs(at(definition, "driver_opts"), "VolumeOptions.DriverConfig.Options");
  if (!volume.external) put_entry(mount, "VolumeOptions.Labels", kStackLabel, draft.stack.name);
  const std::string driver = text_at(definition, "driver");
  if (!driver.empty()) put(mount, "VolumeOptions.DriverConfig.Name", driver);

  draft.has_writable_mount = draft.has_writable_mount || !flag_at(mount, "ReadOnly");
  // Every node reaches the data of a plugin, or of a network file system.
  if (names_volume_plugin(driver)) return;
  const std::string device = text_at(definition, "driver_opts.device");
  if (device.starts_with('/') && !device.starts_with("//")) {
    draft.binds.push_back(device);
  } else if (device.empty() || text_at(definition, "driver_opts.type") == "tmpfs") {
    draft.volumes.push_back(volume);
  }
}

// Returns false if the file has become a secret.
bool translate_bind(Draft& draft, const Value& item, const std::string& target, Value& mount) {
  const std::string path = text_at(item, "source");
  const bool read_only = flag_at(item, "read_only");
  if (read_only && mount_as_secret(draft, path, target)) return false;
  put(mount, "Source", literal(path));
  put(mount, "BindOptions.Propagation", at(item, "bind.propagation"));
  const std::string in_run = path.substr(path.starts_with("/var/") ? 4 : 0);
  const bool is_socket = in_run == "/run/docker.sock" || in_run == "/run/shoal/docker.sock" ||
                         in_run == "/run/shoal/docker-readonly.sock";
  const bool omitted = !at(item, "bind").is_null() && at(item, "bind.create_host_path").is_null();
  const bool creates =
      omitted ? draft.project.creates_host_paths : flag_at(item, "bind.create_host_path");
  put(mount, "BindOptions.CreateMountpoint", creates && !is_socket);
  const std::string recursive = text_at(item, "bind.recursive");
  put(mount, "BindOptions.NonRecursive", recursive == "disabled");
  put(mount, "BindOptions.ReadOnlyNonRecursive", recursive == "writable");
  put(mount, "BindOptions.ReadOnlyForceRecursive", recursive == "readonly");
  if (is_socket) {
    draft.needs_manager = true;
  } else if (!is_on_every_host(path)) {
    draft.binds.push_back(path);
    draft.has_writable_mount = draft.has_writable_mount || !read_only;
  }
  return true;
}

void translate_tmpfs(Draft& draft, const Value& item, Value& mount) {
  put(mount, "TmpfsOptions.Mode", at(item, "tmpfs.mode"));
  put(mount, "TmpfsOptions.Options", at(item, "tmpfs.options"));
  if (at(item, "tmpfs.size").is_null()) return;
  const Result<int64_t> size = parse_bytes(at(item, "tmpfs.size").text());
  if (!size) return draft.refuse("volumes.tmpfs.size", size.error().message);
  put(mount, "TmpfsOptions.SizeBytes", *size);
}

}  // namespace

void translate_mounts(Draft& draft) {
  for (const auto& [target, from] : collect_mounts(draft, draft.service.key, 0)) {
    const std::string type = text_at(from.item, "type");
    Value mount = Value::object({{"Type", type},
                                 {"Target", literal(target)},
                                 {"ReadOnly", flag_at(from.item, "read_only")}});
    if (type == "volume") {
      translate_volume(draft, from, target, mount);
    } else if (type == "tmpfs") {
      translate_tmpfs(draft, from.item, mount);
    } else if (type != "bind") {
      draft.refuse("volumes.type", "expected volume, bind or tmpfs, not " + type);
      continue;
    } else if (!translate_bind(draft, from.item, target, mount)) {
      continue;
    }
    draft.append(kMountsPath, std::move(mount));
  }
}

}  // namespace shoal::cli::deploy
