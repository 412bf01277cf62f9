// Tally sums up the reports of many seeds, and knows which kinds of failure are expected.
#pragma once

#include <cstdint>
#include <istream>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim {

// Reads one kind from each line. A # begins a comment.
std::set<std::string> read_kinds(std::istream& lines);

class Tally {
 public:
  explicit Tally(std::set<std::string> expected) : expected_(std::move(expected)) {}

  void add(uint64_t seed, const Report& report);

  bool expects(const std::string& kind) const { return expected_.contains(kind); }
  bool has_found(const std::string& kind) const { return failures_.contains(kind); }
  // Whether every failure was of an expected kind.
  bool passed() const { return failed_ == 0; }
  const std::map<std::string, uint64_t>& seen() const { return seen_; }
  std::string summary() const;

 private:
  struct Count {
    uint64_t times = 0;
    uint64_t seeds = 0;
    std::string first_seeds;

    void add(uint64_t seed, uint64_t occurrences);
  };

  std::set<std::string> expected_;
  std::map<std::string, Count> failures_;
  std::map<std::string, Count> exceptions_;
  std::map<std::string, uint64_t> seen_;
  uint64_t seeds_ = 0;
  uint64_t failed_ = 0;
  uint64_t failed_as_expected_ = 0;
};

}  // namespace shoal::cluster_sim
