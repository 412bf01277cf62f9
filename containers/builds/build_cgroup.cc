#include "containers/builds/build_cgroup.h"

#include <algorithm>
#include <filesystem>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

// With cgroup v2, runc creates a step's cgroup next to its own, so buildah needs a level to itself.
constexpr char kBuildCgroup[] = "shoal-builds/buildah";

// The unified hierarchy has no list of controllers.
bool carries_protection(std::string_view controllers) {
  return controllers.empty() || std::ranges::any_of(split(controllers, ','), [](const auto& name) {
           return name == "cpu" || name == "blkio" || name == "memory";
         });
}

}  // namespace

std::vector<std::string> prepare_build_cgroups(std::string_view own_cgroups,
                                               const std::string& root) {
  std::vector<std::string> files;
  for (const std::string_view line : split(own_cgroups, '\n')) {
    const std::vector<std::string_view> fields = split(line, ':');
    if (fields.size() != 3 || !carries_protection(fields[1])) continue;
    const std::filesystem::path own =
        format("{}{}{}{}", root, fields[1].empty() ? "" : "/", fields[1], fields[2]);
    std::error_code error;
    if (own.filename() != "shoald.service" || !std::filesystem::exists(own, error)) continue;
    const std::filesystem::path builds = own.parent_path() / kBuildCgroup;
    std::filesystem::create_directories(builds, error);
    if (error) {
      log::warn("builds", "cannot create the cgroup for builds path={} error={}", builds.string(),
                error.message());
    } else {
      files.push_back(builds / "cgroup.procs");
    }
  }
  return files;
}

}  // namespace shoal::worker
