#include "containers/builds/build_cache.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <set>
#include <thread>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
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

// Returns the name of the claimed instance, or an empty one if the step must wait.
Result<std::string> try_cache_claim(const std::string& cache, CacheSharing sharing,
                                    const std::string& step) {
  // A claim's file holds one of these letters, and then the instance's name.
  const std::string kind = sharing == CacheSharing::kShared ? "s" : "x";
  const std::string claims = cache + "/claims/";
  SHOAL_TRY(make_directories(claims));
  const UniqueFd lock(open(claims.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock.valid()) return tar::file_error("open", claims);
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return std::string();
    return tar::file_error("lock", claims);
  }
  std::set<std::string> busy;
  std::string instance;
  SHOAL_TRY(tar::for_each_name(lock.get(), claims, [&](const std::string& name) -> Status {
    const auto claim = read_file(claims + name);
    if (!claim && claim.error().code != ErrorClass::kNotFound) return claim.error();
    if (!claim || claim->empty()) return remove_file(claims + name);
    busy.insert(claim->substr(1));
    if (kind == "s" && claim->starts_with(kind)) instance = claim->substr(1);
    return ok_status();
  }));
  for (size_t number = 0; instance.empty(); ++number) {
    const std::string name = "data-" + std::to_string(number);
    if (!busy.contains(name)) instance = name;
  }
  const bool exists = access((cache + "/" + instance).c_str(), F_OK) == 0;
  if (sharing == CacheSharing::kLocked && !exists && !busy.empty()) return std::string();
  const std::string file = step + "/claim-" + build_key_of(cache);
  const std::string link = claims + build_key_of(step);
  SHOAL_TRY(write_file_atomic(file, kind + instance, 0600, Outlives::kProcess));
  if (symlink(file.c_str(), link.c_str()) != 0) return tar::file_error("create", link);
  return instance;
}

}  // namespace

Result<std::string> claim_cache_mount(const std::string& cache, CacheSharing sharing,
                                      const std::string& step, Duration timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (true) {
    const std::string instance = SHOAL_TRY(try_cache_claim(cache, sharing, step));
    if (!instance.empty()) return (cache + "/").append(instance);
    if (std::chrono::steady_clock::now() >= deadline) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  const auto minutes = std::chrono::ceil<std::chrono::minutes>(timeout).count();
  return unavailable("other builds have used its cache for " + std::to_string(minutes) +
                     " minutes: build again when they have ended, or set sharing=private");
}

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
    // A stage may have other files in the next build.
    const bool lasts = uses[0].from.empty() || inputs.images.contains(uses[0].from);
    const std::string cache =
        lasts ? directory_ + "/" + build_key_of(key + SHOAL_TRY(generation(key))) : files + key;
    SHOAL_TRY(make_directories(cache));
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
