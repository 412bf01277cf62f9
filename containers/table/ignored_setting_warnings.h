// IgnoredSettingWarnings keeps one health warning about the containers of this host that have a
// setting which Docker would apply and Shoal does not. The leader warns of the settings of tasks.
//
// Thread rule: the caller serializes all calls.
#pragma once

#include <map>
#include <string>

#include "base/runtime/health.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class IgnoredSettingWarnings {
 public:
  // Takes note of a container that is new or has a new name.
  void add(const containers::Container& container);
  void remove(const std::string& id);

 private:
  void report();

  std::map<std::string, std::string> causes_;  // by container ID
  health::Source source_;
};

}  // namespace shoal::worker
