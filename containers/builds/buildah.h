// Buildah runs the program buildah on a store that only this daemon uses. The store is the build
// cache, and may be deleted whenever no build runs.
//
//     DIRECTORY/store/   buildah's images and layers
//     DIRECTORY/store/shoal/   see build_cache.h
//     DIRECTORY/runc/    the state of the RUN steps in progress
//     DIRECTORY/used     changes when a build ends
//     DIRECTORY/trash/   a store that is being deleted
//
// Each call has its own PID and mount namespaces. Its processes and mounts therefore end with it,
// even if the daemon is killed. All flags exist in buildah 1.23.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "proto/images.pb.h"

namespace shoal::worker {

using BuildOutput = std::function<void(std::string_view)>;

class Buildah {
 public:
  struct Call {
    std::string work;   // a directory for temporary files
    std::string netns;  // if it is set, buildah finds this file at `work`/netns
    std::stop_token stop;
    BuildOutput output;                      // without it, run() returns the output
    std::vector<std::string> environment{};  // NAME=VALUE; these appear on no command line
  };

  // `stopping` is triggered when the daemon stops.
  Buildah(std::string directory, std::stop_token stopping)
      : directory_(std::move(directory)), stopping_(std::move(stopping)) {}

  // Keeps the store from being pruned while `build` runs. Fails with kUnimplemented if buildah is
  // not installed.
  Result<std::string> with_store(const std::function<Result<std::string>()>& build);
  // `arguments` start with the subcommand.
  Result<std::string> run(const std::vector<std::string>& arguments, const Call& call) const;
  // Returns the arguments that build `request` from the context `work`/context, with the files
  // `work`/Dockerfile and `work`/ignore, and write the image's ID to `work`/id. They leave out the
  // labels and the build arguments.
  std::vector<std::string> build_arguments(const images::BuildImageRequest& request,
                                           const std::string& runtime, const Call& call) const;
  // Returns a directory that is measured and pruned with the store.
  std::string cache_directory() const { return directory_ + "/store/shoal"; }

  // Removes the working containers and control groups that a killed daemon left.
  void remove_leftovers();
  // Removes those of the cache entries on which no other one is based. Returns false if a build
  // runs, which may be using them.
  bool remove_entries(std::vector<std::string> ids);
  Result<images::BuildCache> measure();
  // Deletes the store unless a build runs or `keep` says so, and returns the bytes freed.
  Result<uint64_t> prune(const std::function<bool(const images::BuildCache&)>& keep);

 private:
  void tidy_if_idle();

  const std::string directory_;
  const std::stop_token stopping_;
  std::mutex mutex_;  // guards the members below, and is held while the store is tidied or moved
  int builds_ = 0;
  bool is_tidy_ = false;
};

}  // namespace shoal::worker
