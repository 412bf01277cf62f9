#include "worker/tasks/anonymous_volumes.h"

#include <string>

#include "model/project_data.h"
#include "model/slot_volumes.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

bool can_belong_to_slot(const containers::Mount& mount) {
  const std::string target = clean_path(mount.target());
  return mount.type() == "volume" && (mount.anonymous() || mount.source().empty()) &&
         !mount.read_only() && mount.volume_options().empty() &&
         !names_volume_plugin(mount.volume_driver()) && manager::is_service_data(target);
}

// A task's container is named SERVICE.SLOT.TASK.
std::string new_slot_volume(const std::string& container, const std::string& target) {
  const std::string slot = container.substr(0, container.rfind('.'));
  const size_t dot = slot.rfind('.');
  return manager::name_for_path(slot.substr(0, dot), target) + "." + slot.substr(dot + 1);
}

}  // namespace

manager::Labels anonymous_volumes_of(const containers::ContainerSpec& container) {
  const auto& named = container.slot_volumes().names();
  manager::Labels out;
  for (const containers::Mount& mount : container.mounts()) {
    const std::string target = clean_path(mount.target());
    const bool fits = out.size() < manager::kMaxReportedVolumes &&
                      target.size() <= manager::kMaxReportedVolumeText;
    if (fits && (named.contains(target) || can_belong_to_slot(mount))) out[target] = mount.source();
  }
  return out;
}

void name_slot_volumes(const containers::ContainerSpec& with_image,
                       const containers::ContainerSpec& last, containers::ContainerSpec& spec) {
  manager::Labels known = anonymous_volumes_of(last);
  known.insert(spec.slot_volumes().names().begin(), spec.slot_volumes().names().end());
  spec.mutable_slot_volumes()->Clear();
  *spec.mutable_mounts() = with_image.mounts();
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    if (!can_belong_to_slot(mount)) continue;
    const std::string target = clean_path(mount.target());
    const auto name = known.find(target);
    mount.set_source(name == known.end() ? new_slot_volume(spec.name(), target) : name->second);
    (*spec.mutable_slot_volumes()->mutable_names())[target] = mount.source();
  }
}

}  // namespace shoal::worker
