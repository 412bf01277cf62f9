// NameCache resolves the DNS names of managers in the background, so that a slow name server
// delays nothing else. A name keeps its addresses while it cannot be resolved.
//
// Thread rule: one thread calls. Each name has at most one thread, which may outlive the cache.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::node {

class NameCache {
 public:
  static constexpr size_t kMaxNames = 64;

  // Returns the known addresses of "HOST:PORT" in order, and renews them if they are older than
  // `max_age`. A numeric address needs no lookup.
  std::vector<HostPort> get(const std::string& text, Duration max_age, Instant now);

 private:
  struct Entry;
  std::map<std::string, std::shared_ptr<Entry>> entries_;
};

}  // namespace shoal::node
