// Chooses the AppArmor profile of a container, and loads Shoal's default profile into the kernel.
// The default profile denies what Docker's "docker-default" denies.
//
// Thread rule: any thread. profile_for() blocks while the default profile is being loaded.
#pragma once

#include <mutex>
#include <stop_token>
#include <string>
#include <utility>

#include "base/types/result.h"

namespace shoal::worker {

class AppArmor {
 public:
  static constexpr char kDefaultProfile[] = "shoal-default";

  // The profile's source is written into `directory`. `root` is the host's root directory.
  explicit AppArmor(std::string directory, std::string root = "")
      : directory_(std::move(directory)), root_(std::move(root)) {}

  // Returns the profile for a container, which is empty if the host has no AppArmor. `requested` is
  // the value of --security-opt apparmor=, or empty. Fails if that profile cannot be applied.
  Result<std::string> profile_for(const std::string& requested, bool privileged,
                                  const std::stop_token& stop);
  // Removes the default profile from the kernel, unless a process is still confined by it.
  Status unload_default();

 private:
  bool is_loaded(const std::string& profile) const;
  Status load_default(const std::string& parser, const std::stop_token& stop);

  const std::string directory_;
  const std::string root_;
  std::mutex mutex_;      // Guards current_, and serializes loading.
  bool current_ = false;  // This process loaded the profile, so it is not an older version.
};

}  // namespace shoal::worker
