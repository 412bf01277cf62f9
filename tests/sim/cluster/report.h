// What one run of the simulator found.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace shoal::cluster_sim {

struct Report {
  std::vector<std::string> violations;
  std::map<std::string, uint64_t> seen;  // how often each situation occurred
};

}  // namespace shoal::cluster_sim
