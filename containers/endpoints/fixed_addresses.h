// FixedAddresses tracks the addresses that this host's containers request, whether or not they run.
// Dynamic allocation avoids them, so that a stopped container can start again.
//
// Thread rule: the owner serializes the calls.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/types/ip.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class FixedAddresses {
 public:
  // Both return true if the container's addresses have changed.
  bool put(const containers::Container& record);
  bool erase(const std::string& container) { return by_container_.erase(container) != 0; }

  std::set<Ip> all() const;

 private:
  std::map<std::string, std::set<Ip>> by_container_;  // by ID; no set is empty
};

}  // namespace shoal::worker
