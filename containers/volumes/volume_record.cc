#include "containers/volumes/volume_record.h"

#include <filesystem>

#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "containers/host/host_files.h"
#include "containers/host/mount_namespace.h"

namespace shoal::worker {
namespace {

std::string volume_record_path(const std::string& directory) { return directory + "/volume"; }

// The first mount of a device creates users/.
bool has_mounted_a_device(const std::string& directory) {
  std::error_code error;
  return std::filesystem::exists(directory + "/users", error);
}

// A record has no checksum, and a truncated one may still parse.
Status parse_volume_record(const std::string& directory, const std::string& name,
                           const std::string& content, containers::Volume& volume) {
  const bool parsed = volume.ParseFromString(content);
  if (parsed && volume.version() > kVolumeRecordVersion) {
    return unimplemented("volume " + name + " has record version " +
                         std::to_string(volume.version()) + ", and this shoald reads up to " +
                         std::to_string(kVolumeRecordVersion) + ": upgrade Shoal");
  }
  const Result<std::string> copy = read_file(MirroredFile::copy_of(volume_record_path(directory)));
  const bool truncated = copy && copy->size() > content.size() && copy->starts_with(content);
  const bool lost_options = volume.options().empty() && has_mounted_a_device(directory);
  if (parsed && !volume.name().empty() && !truncated && !lost_options) return ok_status();
  return data_loss("the record of volume " + name + " is damaged");
}

containers::Volume adopt_volume(const std::string& directory, const std::string& name,
                                const std::map<std::string, std::string>& labels) {
  // The rest of an image's files must not be mixed with the files that were found.
  std::error_code ignored;
  std::filesystem::remove_all(directory + "/filling", ignored);
  containers::Volume volume = new_volume_record(name, labels);
  // On a full disk the volume works without a record, and is adopted again by the next call.
  if (write_volume_record(directory, volume)) {
    log::warn("volumes", "adopted the files of a volume without a record name={} path={}/_data",
              name, directory);
  }
  return volume;
}

}  // namespace

Status check_same_driver(const containers::Volume& volume, const std::string& plugin) {
  if (volume.plugin() == plugin) return ok_status();
  return conflict("volume " + volume.name() + " already exists with the driver " +
                  driver_name(volume.plugin()) + ": use another name, or omit the driver");
}

containers::Volume new_volume_record(const std::string& name,
                                     const std::map<std::string, std::string>& labels) {
  containers::Volume volume;
  volume.set_version(kVolumeRecordVersion);
  volume.set_name(name);
  volume.mutable_labels()->insert(labels.begin(), labels.end());
  volume.set_created_at(wall_now());
  return volume;
}

Status write_volume_record(const std::string& directory, containers::Volume volume) {
  volume.clear_path();
  return MirroredFile(volume_record_path(directory)).write(volume.SerializeAsString());
}

Result<containers::Volume> load_volume_record(const std::string& directory, const std::string& name,
                                              const std::map<std::string, std::string>& labels) {
  std::error_code error;
  if (!std::filesystem::is_directory(directory, error)) return not_found(directory);
  const std::string path = volume_record_path(directory);
  containers::Volume volume;
  const Result<std::string> record = MirroredFile(path).repair([&](const std::string& content) {
    return parse_volume_record(directory, name, content, volume);
  });
  if (record) {
    volume.set_name(name);  // The directory may have been restored under another name.
    return volume;
  }
  const bool damaged = record.error().code == ErrorClass::kDataLoss;
  if (!damaged && record.error().code != ErrorClass::kNotFound) return record.error();
  const bool has_data = std::filesystem::is_directory(directory + "/_data", error);
  if (has_mounted_a_device(directory) || (damaged && !has_data)) {
    return data_loss("the record of volume " + name +
                     " is damaged, and the options of its device are lost: create the volume again "
                     "with the same options, or run `shoal volume rm " +
                     name + "`, which keeps the device's files");
  }
  if (!has_data) return record.error();
  if (damaged) SHOAL_TRY(set_aside(path, "the volume keeps its files and loses its labels"));
  return adopt_volume(directory, name, labels);
}

// The record goes last, so the rest of an interrupted removal is never adopted.
Status remove_unreadable_volume(const std::string& directory) {
  SHOAL_TRY(check_nothing_mounted(directory));
  const std::filesystem::path path = directory;
  std::error_code error;
  if (!std::filesystem::is_symlink(path, error)) std::filesystem::remove_all(path / "_data", error);
  if (!error) std::filesystem::remove_all(path, error);
  if (error) return internal_error("cannot remove " + directory + ": " + error.message());
  events::emit("volume", "destroy", path.filename(), {{"driver", driver_name("")}});
  return ok_status();
}

}  // namespace shoal::worker
