// VolumeDrivers presents the local volumes and those of plugins under one set of names.
//
// A record (volumes.h) binds a name to its driver, and holds the labels and options. As in Docker,
// a name without a record is searched in every plugin, because another host may have created the
// volume. Unlike in Docker, a record never lapses by itself: an outage of a plugin's storage must
// not give a container an empty local volume.
//
// Thread rule: any thread. The calls block. The caller serializes make() and remove() of one name.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>

#include "containers/volumes/plugin_mounts.h"
#include "containers/volumes/volume_plugins.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {

inline constexpr char kPluginMountsDirectory[] = "/plugin-mounts";
// "true" suits a plugin that forgets its volumes when it restarts, and keeps their data.
inline constexpr char kRecreateLabel[] = "shoal.recreate";

class VolumeDrivers {
 public:
  VolumeDrivers(const std::string& directory, Volumes& records, VolumePluginSettings settings,
                std::stop_token stopping)
      : records_(records),
        plugins_(std::move(settings), std::move(stopping)),
        mounts_(directory + kPluginMountsDirectory, plugins_) {}

  PluginMounts& mounts() { return mounts_; }

  // Returns the plugin that has or will have the volume, or "" for the local driver. An empty
  // `driver` accepts any driver, and an empty `name` stands for a new anonymous volume.
  Result<std::string> choose_plugin(const std::string& name, const std::string& driver);
  // Has the plugin create the volume, unless it has it, and writes the record. A volume that the
  // plugin has lost is created again only if `replaces_lost`, or if it has kRecreateLabel.
  Result<containers::Volume> make(const std::string& name, const std::string& plugin,
                                  const std::map<std::string, std::string>& labels,
                                  const VolumeOptions& options, bool replaces_lost);
  // Has the plugin delete the volume's data. With `force`, the record of a plugin that is not
  // installed is dropped. `check_global` may refuse the removal of a volume that all hosts share.
  Status remove(const std::string& name, const std::string& plugin, bool force,
                const std::function<Status()>& check_global = {});

  // These calls return the volumes of all drivers.
  Result<containers::Volume> inspect(const std::string& name);
  containers::ListVolumesResponse list();

 private:
  Volumes& records_;
  VolumePlugins plugins_;
  PluginMounts mounts_;
};

}  // namespace shoal::worker
