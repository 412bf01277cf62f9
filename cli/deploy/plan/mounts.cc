// Translates volumes, binds and tmpfs mounts.
#include <algorithm>
#include <ranges>

#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/data_facts.h"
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
  const std::string written = text.substr(std::min(colon + 1, text.size()));
  for (const std::string_view option : split_words(written, ",")) {
    if (option == "ro" || option == "rw") {
      put(item, "read_only", option == "ro");
    } else {
      options.push(array_of(std::ranges::to<std::vector<std::string>>(split(option, '='))));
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
    const auto parts = std::ranges::to<std::vector<std::string>>(split(from, ':'));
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
  if (depth == 0) std::ranges::copy(files_to_bind(draft), std::back_inserter(items));
  for (const Value& item : items) mounts[clean_path(text_at(item, "target"))] = {item, key};
  return mounts;
}

// Returns the anonymous volume that a mount's source names for the first slot, or "".
std::string anonymous_volume_in(const std::string& source) {
  constexpr size_t kNameDigits = 64;
  const size_t start = source.starts_with("{{") ? source.find("}}") + 2 : 0;
  const std::string name = source.substr(std::min(start, source.size()), kNameDigits);
  return migrate::is_anonymous_volume(name) ? name : "";
}

// Returns the source with which `service` mounts or has last mounted `target`, or "".
std::string earlier_source(const Facts& facts, const std::string& service,
                           const std::string& target) {
  const std::string own = name_for_path(service, target) + kSlotSuffix;
  if (const Deployed* const deployed = facts.service(service)) {
    const Value* const mount = find_item(items_at(deployed->spec(), kMountsPath), "Target", target);
    std::string source = mount == nullptr ? "" : text_at(*mount, "Source");
    if (source.find(own) != std::string::npos || migrate::is_anonymous_volume(source))
      return source;
  }
  for (const services::SlotHome& home : facts.homes) {
    if (home.service() != service || home.slot() != 1) continue;
    for (const auto& storage : home.storage()) {
      if (storage.first.find(own) != std::string::npos) return storage.first;
      // The slot of a stack's service may have adopted the volume of an earlier task.
      if (storage.first == manager::anonymous_key(target) &&
          migrate::is_anonymous_volume(storage.second)) {
        return storage.second;
      }
    }
  }
  return "";
}

struct AdoptedVolume {
  std::string name;
  std::string node;  // It is empty if the managers know the node.
};

// Returns the anonymous volume in which a container of `compose up` has left the data of a mount.
AdoptedVolume volume_of_container(const Facts& facts, const std::string& owner,
                                  const std::string& target) {
  AdoptedVolume empty;
  for (const ComposeContainer& container : compose_containers(facts, owner, 1)) {
    const Value* const mount =
        find_item(items_at(*container.summary, "Mounts"), "Destination", target);
    const std::string name = mount == nullptr ? "" : text_at(*mount, "Name");
    if (container.in_docker || !migrate::is_anonymous_volume(name)) continue;
    if (content_of(facts, container.node, name) != Content::kEmpty) return {name, container.node};
    if (empty.name.empty() && container.has_run()) empty = {name, container.node};
  }
  return empty;
}

// A renamed service gets new anonymous volumes, as in Compose.
void warn_of_former_service(Draft& draft, const std::string& target) {
  for (const services::SlotHome& home : draft.facts.homes) {
    if (home.slot() != 1 || is_in_project(draft.project, home.service())) continue;
    const auto old = home.storage().find(earlier_source(draft.facts, home.service(), target));
    if (old == home.storage().end()) continue;
    draft.warn(format(
        "it gets a new volume at {}; to use the data of {}, mount the external volume {} there",
        target, home.service(), old->second));
  }
}

// The data of a deployment wins, because a later `compose up` has created a new volume.
AdoptedVolume adopted_volume(Draft& draft, const std::string& owner, const std::string& target) {
  const std::string service = draft.project.name_of("services", owner);
  const std::string source = earlier_source(draft.facts, service, target);
  AdoptedVolume earlier{anonymous_volume_in(source), ""};
  if (draft.facts.service(service) != nullptr) return earlier;
  AdoptedVolume left = volume_of_container(draft.facts, owner, target);
  // The list of the project's homes is bounded, but each volume that it mounts is located.
  if (source.empty() &&
      !draft.facts.recorded_nodes.contains(name_for_path(service, target) + ".1")) {
    if (left.name.empty() && draft.has_slots()) warn_of_former_service(draft, target);
    return left;
  }
  if (left.name != earlier.name &&
      content_of(draft.facts, left.node, left.name) == Content::kFiles) {
    draft.warn(
        format("it returns to its last deployment's data at {}; the files of Compose's container "
               "stay in volume {}",
               target, left.name));
  }
  return earlier;
}

// Compose keeps a container's anonymous volumes, whereas every task would get new ones. Each
// replica therefore gets a named volume.
LocalVolume kept_volume(Draft& draft, const std::string& owner, const std::string& target) {
  const std::string name = name_for_path(draft.project.name_of("services", owner), target);
  const AdoptedVolume adopted = adopted_volume(draft, owner, target);
  const bool own = owner == draft.service.key;
  LocalVolume volume{name + ".1", name + kSlotSuffix, "the volume at " + target, own};
  if (!adopted.name.empty()) {
    volume.name = adopted.name;
    volume.source =
        R"({{if eq .Task.Slot "1"}})" + adopted.name + "{{else}}" + volume.source + "{{end}}";
    volume.adopted_on = adopted.node;
  }
  if (!own) volume.source = volume.name;
  return volume;
}

void add_host_path(Draft& draft, const std::string& path, bool read_only) {
  draft.binds.push_back(path);
  if (!read_only && manager::is_data_path(path)) draft.data_binds.insert(path);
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
  // Unset variables leave options empty. If all are, the local driver creates a plain volume.
  const auto is_set = [](const auto& option) { return !option.second.text().empty(); };
  if (names_volume_plugin(text_at(definition, "driver")) ||
      std::ranges::any_of(members_at(definition, "driver_opts"), is_set)) {
    copy_pairs(at(definition, "driver_opts"), "VolumeOptions.DriverConfig.Options");
  }
  if (!volume.external) put_entry(mount, "VolumeOptions.Labels", kStackLabel, draft.stack.name);
  const std::string driver = text_at(definition, "driver");
  if (!driver.empty()) put(mount, "VolumeOptions.DriverConfig.Name", driver);

  draft.has_writable_mount = draft.has_writable_mount || !flag_at(mount, "ReadOnly");
  // Every node reaches the data of a plugin, or of a network file system.
  if (names_volume_plugin(driver)) return;
  const std::string device = text_at(definition, "driver_opts.device");
  if (device.starts_with('/') && !device.starts_with("//")) {
    add_host_path(draft, device, flag_at(mount, "ReadOnly"));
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
    add_host_path(draft, path, read_only);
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
