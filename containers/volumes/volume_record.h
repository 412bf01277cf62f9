// The record of a volume: the file "volume" in the volume's directory, and its copy.
//
// As in Docker, a directory with _data is a volume, even without a record. Only the options of a
// device cannot be rebuilt.
//
// Thread rule: the calls block, and the caller serializes those for one volume.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// The version of the record's format. It rises only when older daemons would misread a record.
inline constexpr uint32_t kVolumeRecordVersion = 1;

inline std::string driver_name(const std::string& plugin) {
  return plugin.empty() ? "local" : plugin;
}

// Returns kConflict unless `volume` belongs to `plugin`, which is empty for the local driver.
Status check_same_driver(const containers::Volume& volume, const std::string& plugin);

containers::Volume new_volume_record(const std::string& name,
                                     const std::map<std::string, std::string>& labels);

Status write_volume_record(const std::string& directory, containers::Volume volume);

// Restores a missing or damaged record from its copy. Otherwise it adopts the files in _data with a
// new record that has `labels`. Fails with kNotFound if there is no volume, kUnimplemented for a
// later version, and kDataLoss if the options of a device are lost.
Result<containers::Volume> load_volume_record(const std::string& directory, const std::string& name,
                                              const std::map<std::string, std::string>& labels);

// Deletes a volume whose record has a later version or cannot be read. Fails with kConflict while
// another file system is mounted in `directory`.
Status remove_unreadable_volume(const std::string& directory);

}  // namespace shoal::worker
