// Rewrites a Dockerfile so that buildah builds what Docker would. No I/O.
//
// buildah reuses a step if the history before it and its unexpanded text are the same. That misses
// the platform, the base image's settings, arguments, the flags of COPY and ADD, and the files of a
// mount. The plan therefore puts a key step, LABEL shoal.cache-key=DIGEST, before each step with
// such an input. If the input cannot be known in advance, the digest is random, which skips the
// cache from there on. finish_config() removes the key steps from the image.
//
// ONBUILD triggers become ordinary steps, and each mount becomes a placeholder (run_mount.h).
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "containers/builds/run_mount.h"
#include "containers/oci/dockerfile.h"

namespace shoal::worker {

struct BuildBase {
  std::vector<std::string> env;
  std::vector<std::string> triggers;  // buildah's copy of the image must not have them.
  int64_t start_interval = 0;  // of its health check, in nanoseconds; buildah does not know it
};

struct BuildInputs {
  BuildVariables predefined;
  BuildVariables arguments;
  std::map<std::string, BuildBase> images;  // by their names in the Dockerfile
  std::string nonce;                        // differs for each build
  // Returns a digest of the files at a path of the context.
  std::function<Result<std::string>(const std::string& path)> context_digest;
  // Returns a text that changes with each --no-cache build that asks for the same key. buildah
  // would otherwise go back to the oldest result after such a build.
  std::function<Result<std::string>(const std::string& key)> generation;
  // Returns the names of the build contexts that replace the sources of a COPY
  // (wildcard_sources.h).
  std::function<Result<std::vector<std::string>>(const std::vector<std::string>&)>
      replace_sources{};
  // Adds an image that a trigger names to `images`, and returns its key there.
  std::function<Result<std::string>(const std::string& name)> add_image{};
};

struct BuildPlan {
  std::string dockerfile;
  std::vector<RunMount> mounts;
  std::string warnings;        // lines for the build's output
  int64_t start_interval = 0;  // as in BuildBase
  bool has_here_documents = false;
};

// `dockerfile` comes from pin_base_images(). Fails with kInvalidArgument if it exceeds a limit, or
// if a stage that the last one needs has a mount that is refused.
Result<BuildPlan> plan_build(std::string_view dockerfile, const BuildInputs& inputs);

// Returns the configuration of the built image without the plan's traces, and with `labels`.
// buildah's --label would stay in the cached steps.
Result<std::string> finish_config(const std::string& config, const BuildVariables& labels,
                                  int64_t start_interval = 0);

// Removes the white space that Docker ignores in a .dockerignore file, and buildah does not.
std::string normalize_ignore_file(std::string_view text);

}  // namespace shoal::worker
