// LostNetworkWarnings keeps the health warnings about this host's containers that run without one
// of their networks.
//
// Thread rule: the caller serializes all calls.
#pragma once

#include <map>
#include <string>

#include "base/runtime/health.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class LostNetworkWarnings {
 public:
  void put(const containers::Container& record);
  void remove(const std::string& id);

 private:
  void report();

  std::map<std::string, HealthWarning> warnings_;  // by container ID
  health::Source source_;
};

}  // namespace shoal::worker
