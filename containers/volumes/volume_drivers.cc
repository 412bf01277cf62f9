#include "containers/volumes/volume_drivers.h"

#include <algorithm>
#include <set>

#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "containers/volumes/volume_record.h"

namespace shoal::worker {
namespace {

// Every host has this network plugin, so it must not make each new volume read all records.
constexpr std::string_view kOwnNetworkPlugin = "shoal";

containers::Volume with_record(containers::Volume volume, const containers::Volume& record) {
  *volume.mutable_labels() = record.labels();
  *volume.mutable_options() = record.options();
  if (volume.created_at() == 0) volume.set_created_at(record.created_at());
  return volume;
}

// Clients would conclude from these two classes that the volume does not exist.
Error as_plugin_outage(Error error) {
  if (error.code == ErrorClass::kNotFound || error.code == ErrorClass::kInvalidArgument) {
    error.code = ErrorClass::kUnavailable;
  }
  return error;
}

Result<std::optional<containers::Volume>> search_plugins(VolumePlugins& plugins, Volumes& records,
                                                         const std::string& name) {
  return plugins.search(name, [&records](const std::string& plugin) {
    return plugin != kOwnNetworkPlugin &&
           std::ranges::count(records.list(), plugin, &containers::Volume::plugin) != 0;
  });
}

template <typename LabelMap>
bool allows_recreation(const LabelMap& labels) {
  const auto found = labels.find(std::string(kRecreateLabel));
  return found != labels.end() && found->second == "true";
}

Error missing_in_plugin(const std::string& name, const std::string& plugin) {
  return not_found("no such volume: " + name + ": plugin " + plugin + " does not have it");
}

}  // namespace

Result<std::string> VolumeDrivers::choose_plugin(const std::string& name,
                                                 const std::string& driver) {
  SHOAL_TRY(check_volume_driver(driver));
  std::string plugin = names_volume_plugin(driver) ? driver : "";
  if (name.empty()) return plugin;
  const Result<containers::Volume> record = records_.find(name);
  if (record) {
    if (!driver.empty()) SHOAL_TRY(check_same_driver(*record, plugin));
    return record->plugin();
  }
  if (!driver.empty() || record.error().code != ErrorClass::kNotFound) return plugin;
  const std::optional<containers::Volume> found =
      SHOAL_TRY(search_plugins(plugins_, records_, name));
  return found ? found->plugin() : plugin;
}

Result<containers::Volume> VolumeDrivers::make(const std::string& name, const std::string& plugin,
                                               const std::map<std::string, std::string>& labels,
                                               const VolumeOptions& options, bool replaces_lost) {
  const Result<containers::Volume> old = records_.find(name);
  if (old) SHOAL_TRY(check_same_driver(*old, plugin));
  containers::Volume volume;
  if (auto found = SHOAL_TRY(plugins_.get(plugin, name))) {
    volume = std::move(*found);
  } else if (old && !replaces_lost && !allows_recreation(labels) &&
             !allows_recreation(old->labels())) {
    return conflict(
        format("plugin {} no longer has volume {}, which this host has used: restore it in the "
               "plugin's storage, or create it again without its data by running `shoal volume "
               "create {}` on this host",
               plugin, name, name));
  } else {
    const VolumeOptions recorded =
        old ? VolumeOptions(old->options().begin(), old->options().end()) : VolumeOptions();
    const Status created = plugins_.create(plugin, name, options.empty() ? recorded : options);
    if (!created) return created.error().wrap("cannot create volume " + name);
    volume.set_name(name);
    volume.set_plugin(plugin);
  }
  plugins_.describe(volume);
  return with_record(volume, SHOAL_TRY(records_.make(name, labels, options, false, plugin)));
}

Status VolumeDrivers::remove(const std::string& name, const std::string& plugin, bool force,
                             const std::function<Status()>& check_global) {
  const bool has_record = records_.find(name).ok();
  if (force && has_record && !plugins_.is_installed(plugin)) {
    log::warn("volumes", "forgot a volume whose plugin is not installed name={} plugin={}", name,
              plugin);
    mounts_.forget(name);
    return records_.remove(name);
  }
  const auto remove_data = [&]() -> Result<bool> {
    SHOAL_TRY(mounts_.flush(name));
    if (!SHOAL_TRY(plugins_.get(plugin, name))) return false;
    if (check_global && plugins_.is_global(plugin)) SHOAL_TRY(check_global());
    SHOAL_TRY(plugins_.remove(plugin, name));
    return true;
  };
  const Result<bool> existed = remove_data();
  if (!existed) return as_plugin_outage(existed.error().wrap("cannot remove volume " + name));
  if (has_record) SHOAL_TRY(records_.remove(name));
  if (!*existed) return missing_in_plugin(name, plugin);
  if (!has_record) events::emit("volume", "destroy", name, {{"driver", plugin}});
  return ok_status();
}

Result<containers::Volume> VolumeDrivers::inspect(const std::string& name) {
  Result<containers::Volume> record = records_.find(name);
  if (record ? record->plugin().empty() : record.error().code != ErrorClass::kNotFound) {
    return record;
  }
  auto found =
      record ? plugins_.get(record->plugin(), name) : search_plugins(plugins_, records_, name);
  if (!found) return as_plugin_outage(found.error());
  std::optional<containers::Volume>& volume = *found;
  if (!volume) return record ? missing_in_plugin(name, record->plugin()) : record.error();
  plugins_.describe(*volume);
  return record ? with_record(*volume, *record) : *volume;
}

// The records stand in for the volumes of a plugin that does not answer.
containers::ListVolumesResponse VolumeDrivers::list() {
  std::map<std::string, VolumePlugins::VolumeList> lists = plugins_.list_all();
  std::map<std::string, containers::Volume> records;
  std::map<std::string, containers::Volume> volumes;
  std::set<std::string> in_use;
  for (const containers::Volume& record : records_.list()) {
    const std::string& plugin = record.plugin();
    records[record.name()] = record;
    if (!plugin.empty()) {
      in_use.insert(plugin);
      const Error missing = unavailable("volume plugin \"" + plugin + "\": not found on this host");
      if (lists.try_emplace(plugin, missing).first->second) continue;
    }
    volumes[record.name()] = record;
  }
  containers::ListVolumesResponse response;
  for (const auto& [plugin, listed] : lists) {
    if (!listed) {
      // A plugin that is down, or is no volume plugin, matters only if a record names it.
      const ErrorClass code = listed.error().code;
      const bool other = code == ErrorClass::kInvalidArgument || code == ErrorClass::kUnavailable;
      if (!other || in_use.contains(plugin)) response.add_warnings(listed.error().message);
      continue;
    }
    for (const containers::Volume& volume : *listed) {
      const auto record = records.find(volume.name());
      if (record == records.end()) {
        volumes.try_emplace(volume.name(), volume);
      } else if (record->second.plugin() == plugin) {
        volumes[volume.name()] = with_record(volume, record->second);
      }
    }
  }
  for (auto& each : volumes) *response.add_volumes() = std::move(each.second);
  return response;
}

}  // namespace shoal::worker
