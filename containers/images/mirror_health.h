// MirrorHealth leaves out the mirrors of Docker Hub that do not answer at all. curl and skopeo
// would spend a call's whole time on such a mirror, and never reach the next one.
//
// Thread rule: any thread that may block.
#pragma once

#include <map>
#include <mutex>
#include <string>

#include "base/types/time.h"
#include "containers/images/registry_settings.h"

namespace shoal::worker {

struct RegistryAccess;

class MirrorHealth {
 public:
  // Tests the mirrors in order until one answers. Each gets a part of `access.timeout`.
  RegistrySettings without_silent(const RegistrySettings& settings, const RegistryAccess& access);

 private:
  struct Silence {
    Instant until{INT64_MIN};  // The mirror is tested again then.
    Duration waited{};         // A caller that can wait longer tests it sooner.
  };

  std::mutex mutex_;  // guards `silent_`
  std::map<std::string, Silence> silent_;
};

}  // namespace shoal::worker
