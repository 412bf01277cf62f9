// DeployBuilds records the images and cache entries that the builds of `shoal deploy` created, and
// finds those of old releases. Nothing that the record lacks is ever removed.
//
// The file has one line for each build, oldest first: SERIES IMAGE [CACHE-ENTRY...]. A series
// stands for one service of one project.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// Finds the cache entries of a build's steps in buildah's output.
class BuildSteps {
 public:
  struct Step {
    std::string entry;  // a prefix of an ID in buildah's store
    bool reused = false;
  };

  void read(std::string_view output);
  const std::vector<Step>& steps() const { return steps_; }

 private:
  std::string line_;  // the end of the unfinished line
  std::vector<Step> steps_;
};

class DeployBuilds {
 public:
  // These are a release, the one before it, and a failed one.
  static constexpr size_t kKeptPerSeries = 3;
  // This bounds the builds of projects that come and go.
  static constexpr size_t kKeptInAll = 256;

  struct Removers {
    // Removes those of the images that nothing needs, and returns the ones that still exist.
    std::function<Result<std::set<std::string>>(const std::set<std::string>&)> images;
    // It gets children before their parents. After `false`, it is asked again next time.
    std::function<bool(const std::vector<std::string>&)> cache;
  };

  explicit DeployBuilds(std::string path) : path_(std::move(path)) {}

  // `image` is empty if the build has failed.
  Status record(const std::string& series, const std::string& image, const BuildSteps& steps);
  Status remove_old(const Removers& remove);

 private:
  const std::string path_;
  std::mutex mutex_;  // guards the file
};

}  // namespace shoal::worker
