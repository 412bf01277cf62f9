#include "containers/builds/deploy_builds.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "base/runtime/files.h"
#include "base/types/strings.h"
#include "containers/builds/build_plan.h"

namespace shoal::worker {
namespace {

constexpr size_t kCacheEntryDigits = 11;  // as buildah 1.23 prints them
constexpr size_t kMaxStepLineBytes = 128;
constexpr size_t kMaxRecordedSteps = 1024;
// An old build stays in the record while its image has a tag, which may be for ever.
constexpr size_t kMaxRecordedBuilds = 4096;
constexpr size_t kMaxBuildRecordBytes = size_t{64} << 20;
constexpr char kNoBuiltImage[] = "-";

struct RecordedBuild {
  std::string series;
  std::string image;
  std::vector<std::string> cache;
};

Result<std::vector<RecordedBuild>> read_recorded_builds(const std::string& path) {
  std::vector<RecordedBuild> builds;
  const Result<std::string> text = read_file(path, kMaxBuildRecordBytes);
  if (!text && text.error().code == ErrorClass::kNotFound) return builds;
  if (!text) return text.error();
  for (const std::string_view line : split(*text, '\n')) {
    const auto words = std::ranges::to<std::vector<std::string>>(split(line, ' '));
    if (words.size() >= 2) builds.push_back({words[0], words[1], {words.begin() + 2, words.end()}});
  }
  return builds;
}

Status write_recorded_builds(const std::string& path, const std::vector<RecordedBuild>& builds) {
  std::string text;
  for (const RecordedBuild& build : builds) {
    if (build.image == kNoBuiltImage && build.cache.empty()) continue;
    text.append(build.series).append(" ").append(build.image);
    for (const std::string& entry : build.cache) text.append(" ").append(entry);
    text += '\n';
  }
  return write_file_atomic(path, text);
}

}  // namespace

// A step ends with "--> ID". The line "--> Using cache ID" precedes that if it was reused.
void BuildSteps::read(std::string_view output) {
  for (const char each : output) {
    if (line_.size() == 2 * kMaxStepLineBytes) line_.erase(0, kMaxStepLineBytes);
    if (each != '\n') {
      line_ += each;
      continue;
    }
    const size_t start = line_.find_last_not_of("0123456789abcdef") + 1;
    const std::string entry = line_.substr(start, kCacheEntryDigits);
    line_.resize(start);
    const bool reused = line_.ends_with("--> Using cache ");
    if ((reused || line_.ends_with("--> ")) && entry.size() == kCacheEntryDigits &&
        steps_.size() < kMaxRecordedSteps && std::ranges::count(steps_, entry, &Step::entry) == 0) {
      steps_.push_back({entry, reused});
    }
    line_.clear();
  }
}

Status DeployBuilds::record(const std::string& series, const std::string& image,
                            const BuildSteps& steps) {
  const std::lock_guard lock(mutex_);
  std::vector<RecordedBuild> builds = SHOAL_TRY(read_recorded_builds(path_));
  // Failed builds form their own series, so that they displace no release.
  RecordedBuild added{build_key_of(image.empty() ? series + " failed" : series),
                      image.empty() ? kNoBuiltImage : image,
                      {}};
  std::set<std::string> own;
  for (const RecordedBuild& build : builds) own.insert(build.cache.begin(), build.cache.end());
  for (const BuildSteps::Step& step : steps.steps()) {
    if (!step.reused || own.contains(step.entry)) added.cache.push_back(step.entry);
  }
  std::erase_if(builds, [&](const RecordedBuild& build) {
    return build.series == added.series && build.image == added.image &&
           std::ranges::is_permutation(build.cache, added.cache);
  });
  if (builds.size() >= kMaxRecordedBuilds) builds.erase(builds.begin());
  builds.push_back(std::move(added));
  SHOAL_TRY(make_directories(path_.substr(0, path_.rfind('/'))));
  return write_recorded_builds(path_, builds);
}

Status DeployBuilds::remove_old(const Removers& remove) {
  const std::lock_guard lock(mutex_);
  std::vector<RecordedBuild> builds = SHOAL_TRY(read_recorded_builds(path_));
  std::map<std::string, size_t> newer;  // by series
  size_t kept = 0;
  std::set<std::string> seen = {kNoBuiltImage};  // images and cache entries
  std::vector<RecordedBuild*> old;
  for (auto build = builds.rbegin(); build != builds.rend(); ++build) {
    if (++newer[build->series] > kKeptPerSeries || ++kept > kKeptInAll) {
      old.push_back(&*build);
      continue;
    }
    seen.insert(build->image);
    seen.insert(build->cache.begin(), build->cache.end());
  }
  if (old.empty()) return ok_status();
  std::set<std::string> images;
  std::vector<std::string> cache;
  for (auto build = old.rbegin(); build != old.rend(); ++build) {
    if (!seen.contains((*build)->image)) images.insert((*build)->image);
    std::ranges::copy_if((*build)->cache, std::back_inserter(cache),
                         [&](const std::string& entry) { return seen.insert(entry).second; });
  }
  std::ranges::reverse(cache);
  const std::set<std::string> remaining = SHOAL_TRY(remove.images(images));
  const bool cleared = cache.empty() || remove.cache(cache);
  for (RecordedBuild* const build : old) {
    if (!remaining.contains(build->image)) build->image = kNoBuiltImage;
    if (cleared) build->cache.clear();
  }
  return write_recorded_builds(path_, builds);
}

}  // namespace shoal::worker
