// What one run of the simulator found.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace shoal::cluster_sim {

struct Violation {
  // "PROPERTY/CIRCUMSTANCE", without spaces. It names no host, task or time, so it is the same in
  // every seed that shows the same fault.
  std::string kind;
  std::string text;

  friend bool operator==(const Violation&, const Violation&) = default;
};

struct Report {
  std::vector<Violation> violations;           // the first of each kind, in the order of time
  std::map<std::string, uint64_t> seen;        // how often each situation occurred
  std::map<std::string, uint64_t> exceptions;  // how often each one applied (judge/exceptions.h)
};

}  // namespace shoal::cluster_sim
