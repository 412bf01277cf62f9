#include "diagnose/verdict/doctor/report.h"

#include <map>

#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

// Up to this many nodes with the same problem get a finding each.
constexpr size_t kMaxRepeats = 3;

// Findings that differ only in the name of their one node have the same key.
std::string repeat_key(const Finding& finding) {
  std::string summary = " " + finding.summary();
  if (finding.nodes_size() == 1) {
    const size_t at = summary.find(" " + finding.nodes(0));
    if (at != std::string::npos) summary.erase(at, finding.nodes(0).size() + 1);
  }
  return finding.code() + " " + std::to_string(finding.severity()) + " " + summary;
}

Finding merge_repeats(const std::vector<const Finding*>& repeats) {
  Finding merged = *repeats.front();
  Words others;
  for (const Finding* finding : repeats) {
    for (const std::string& node : finding->nodes()) {
      if (std::ranges::find(merged.nodes(), node) != merged.nodes().end()) continue;
      merged.add_nodes(node);
      others.push_back(node);
    }
  }
  if (!others.empty()) merged.add_evidence("The same applies to " + listed(others) + ".");
  return merged;
}

}  // namespace

diagnose::Hop* Report::find_check(const std::string& name) {
  for (diagnose::Hop& hop : *response_.mutable_checks()) {
    if (hop.name() == name) return &hop;
  }
  return nullptr;
}

void Report::check(const std::string& name, const std::string& detail, Findings findings) {
  if (find_check(name) == nullptr) *response_.add_checks() = diagnose::passed_hop(name, detail);
  for (Finding& finding : findings) {
    fail(name, finding.severity());
    add(std::move(finding));
  }
}

void Report::skip(const std::string& name, const std::string& reason) {
  *response_.add_checks() = diagnose::skipped_hop(name, reason);
}

void Report::fail(const std::string& name, Finding::Severity severity) {
  diagnose::Hop* const hop = find_check(name);
  if (hop == nullptr || severity == Finding::NOTE) return;
  const Finding::Severity worst =
      hop->has_finding() ? std::min(severity, hop->finding().severity()) : severity;
  hop->set_result(diagnose::Hop::FAILED);
  hop->mutable_finding()->set_severity(worst);
}

void Report::add(Finding finding) { findings_.push_back(std::move(finding)); }

diagnose::RunDoctorResponse Report::finish() && {
  std::ranges::stable_sort(findings_, {}, &Finding::severity);
  std::map<std::string, std::vector<const Finding*>> by_key;
  for (const Finding& finding : findings_) by_key[repeat_key(finding)].push_back(&finding);
  for (const Finding& finding : findings_) {
    const std::vector<const Finding*>& repeats = by_key[repeat_key(finding)];
    const bool merged = repeats.size() > kMaxRepeats || finding.severity() == Finding::NOTE ||
                        repeats.front()->summary() == repeats.back()->summary();
    if (!merged) {
      *response_.add_findings() = finding;
    } else if (&finding == repeats.front()) {
      *response_.add_findings() = merge_repeats(repeats);
    }
  }
  return std::move(response_);
}

}  // namespace shoal::diagnose::doctor
