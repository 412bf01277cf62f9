#include "worker/runtime/builds/build_cache.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/files.h"
#include "base/tar/confined.h"

namespace shoal::worker {
namespace {

// As in Docker, another owner, mode or origin makes another cache.
std::string cache_mount_key(const RunMount& mount) {
  std::string text = mount.id + '\0' + mount.from + '\0' + mount.source;
  for (const uint32_t number : {mount.mode, mount.uid, mount.gid}) {
    text.append(" ").append(std::to_string(number));
  }
  return build_key_of(text);
}

}  // namespace

Result<std::string> BuildCacheUse::generation(const std::string& key) const {
  const std::string path = directory_ + "/" + key + ".generation";
  if (new_generation_.empty()) {
    auto stored = read_file(path);
    if (!stored && stored.error().code == ErrorClass::kNotFound) return std::string();
    return stored;
  }
  SHOAL_TRY(make_directories(directory_));
  // Concurrent builds must not share a temporary file.
  const std::string own = path + "." + new_generation_;
  SHOAL_TRY(write_file_atomic(own, new_generation_));
  if (rename(own.c_str(), path.c_str()) != 0) return tar::file_error("write", path);
  return new_generation_;
}

Result<bool> BuildCacheUse::try_lock(const std::string& cache, bool exclusive) {
  SHOAL_TRY(make_directories(cache));
  locks_.emplace_back(open(cache.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return flock(locks_.back().get(), (exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0;
}

Status BuildCacheUse::provide_mounts(const std::vector<RunMount>& mounts, const BuildInputs& inputs,
                                     const std::string& work) {
  const std::string files = work + "/mounts/";
  SHOAL_TRY(make_directories(files));
  std::map<std::string, std::vector<RunMount>> caches;
  for (const RunMount& mount : mounts) {
    SHOAL_TRY(write_file_atomic(files + mount.name(), mount.text, 0600, Outlives::kProcess));
    if (mount.type == "cache") caches[cache_mount_key(mount)].push_back(mount);
  }
  for (const auto& [key, uses] : caches) {
    std::string cache = directory_ + "/" + build_key_of(key + SHOAL_TRY(generation(key)));
    // A stage may have other files in the next build.
    const bool lasts = uses[0].from.empty() || inputs.images.contains(uses[0].from);
    if (!lasts || !SHOAL_TRY(try_lock(cache, std::ranges::any_of(uses, &RunMount::exclusive)))) {
      cache = files + key;
      SHOAL_TRY(make_directories(cache));
    }
    for (const RunMount& mount : uses) {
      const std::string link = files + mount.name() + ".cache";
      if (symlink(cache.c_str(), link.c_str()) != 0 && errno != EEXIST) {
        return tar::file_error("create", link);
      }
    }
  }
  return ok_status();
}

}  // namespace shoal::worker
