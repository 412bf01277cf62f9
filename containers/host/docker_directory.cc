#include "containers/host/docker_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "base/runtime/files.h"
#include "model/container/storage_driver.h"

namespace shoal::worker {
namespace {

// As in Docker, root's group may read a log whose path it knows.
constexpr mode_t kLogDirectoryMode = 0710;

std::string layer_mounts_directory(const std::string& root) {
  return root + "/image/" + kInfoStorageDriver + "/layerdb/mounts";
}

Status make_directory_with_mode(const std::string& path, mode_t mode) {
  if (access(path.c_str(), F_OK) == 0) return ok_status();
  SHOAL_TRY(make_directories(path));
  chmod(path.c_str(), mode);
  return ok_status();
}

}  // namespace

Status make_docker_directories(const std::string& root) {
  SHOAL_TRY(make_directory_with_mode(root + "/containers", kLogDirectoryMode));
  SHOAL_TRY(make_directory_with_mode(root + "/volumes", 0755));
  return make_directories(layer_mounts_directory(root));
}

Status make_docker_entries(const std::string& root, const std::string& id) {
  SHOAL_TRY(make_docker_directories(root));
  SHOAL_TRY(make_directory_with_mode(docker_container_directory(root, id), kLogDirectoryMode));
  const std::string layer = layer_mounts_directory(root) + "/" + id;
  const std::string file = layer + "/mount-id";
  if (const Result<std::string> found = read_file(file); found && *found == id) return ok_status();
  SHOAL_TRY(make_directories(layer));
  return write_file_atomic(file, id, 0644, Outlives::kProcess);
}

Status remove_container_directories(const std::string& root, const std::string& id) {
  const std::array paths = {layer_mounts_directory(root) + "/" + id,
                            docker_container_directory(root, id), root + "/" + id};
  for (const std::string& path : paths) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    if (error) return internal_error("cannot remove " + path + ": " + error.message());
  }
  return ok_status();
}

}  // namespace shoal::worker
