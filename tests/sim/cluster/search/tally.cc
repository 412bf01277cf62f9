#include "tests/sim/cluster/search/tally.h"

#include <sstream>

namespace shoal::cluster_sim {
namespace {

constexpr uint64_t kListedSeeds = 5;

}  // namespace

std::set<std::string> read_kinds(std::istream& lines) {
  std::set<std::string> kinds;
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line.substr(0, line.find('#')));
    if (std::string kind; words >> kind) kinds.insert(kind);
  }
  return kinds;
}

void Tally::Count::add(uint64_t seed, uint64_t occurrences) {
  times += occurrences;
  if (++seeds <= kListedSeeds) first_seeds += " " + std::to_string(seed);
}

void Tally::add(uint64_t seed, const Report& report) {
  ++seeds_;
  bool unexpected = false;
  for (const Violation& violation : report.violations) {
    failures_[violation.kind].add(seed, 1);
    unexpected = unexpected || !expects(violation.kind);
  }
  if (!report.violations.empty()) ++(unexpected ? failed_ : failed_as_expected_);
  for (const auto& [name, times] : report.exceptions) exceptions_[name].add(seed, times);
  for (const auto& [name, times] : report.seen) seen_[name] += times;
}

std::string Tally::summary() const {
  std::ostringstream out;
  for (const auto& [name, count] : exceptions_) {
    out << "exception " << name << ": " << count.times << " times in " << count.seeds
        << " seeds, first" << count.first_seeds << '\n';
  }
  for (const std::string& kind : expected_) {
    if (!has_found(kind)) out << "expected " << kind << ": 0 seeds\n";
  }
  for (const auto& [kind, count] : failures_) {
    out << (expects(kind) ? "expected " : "FAILED ") << kind << ": " << count.seeds
        << " seeds, first" << count.first_seeds << '\n';
  }
  out << seeds_ << " seeds, " << failed_ << " failed";
  if (!expected_.empty()) out << ", " << failed_as_expected_ << " had only expected failures";
  out << '\n';
  return out.str();
}

}  // namespace shoal::cluster_sim
