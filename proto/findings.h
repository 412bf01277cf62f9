// Builds the messages of finding.proto.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/types/health_warning.h"
#include "proto/finding.pb.h"

namespace shoal::diagnose {

struct FindingText {
  std::string summary;
  std::string remedy;
  std::vector<std::string> evidence;
  std::vector<std::string> nodes;
};

inline Finding make_finding(Finding::Severity severity, const WarningCode& code, FindingText text) {
  Finding finding;
  finding.set_severity(severity);
  finding.set_code(code.name());
  finding.set_summary(std::move(text.summary));
  finding.set_remedy(std::move(text.remedy));
  for (std::string& line : text.evidence) finding.add_evidence(std::move(line));
  for (std::string& node : text.nodes) finding.add_nodes(std::move(node));
  return finding;
}
// The finding has the severity of the code's row. The next three choose another.
inline Finding make_finding(const WarningCode& code, FindingText text) {
  return make_finding(static_cast<Finding::Severity>(code.info().severity), code, std::move(text));
}
inline Finding error_finding(const WarningCode& code, FindingText text) {
  return make_finding(Finding::ERROR, code, std::move(text));
}
inline Finding warning_finding(const WarningCode& code, FindingText text) {
  return make_finding(Finding::WARNING, code, std::move(text));
}
inline Finding note_finding(const WarningCode& code, FindingText text) {
  return make_finding(Finding::NOTE, code, std::move(text));
}

// `service` is empty for a standalone container. finding.proto explains the other two.
inline Finding about_service(Finding finding, const std::string& service,
                             std::string compose_change = "", std::string compose_preface = "") {
  if (service.empty()) return finding;
  finding.add_services(service);
  finding.set_compose_change(std::move(compose_change));
  finding.set_compose_preface(std::move(compose_preface));
  return finding;
}

inline Hop make_hop(Hop::Result result, std::string name, std::string detail) {
  Hop hop;
  hop.set_result(result);
  hop.set_name(std::move(name));
  hop.set_detail(std::move(detail));
  return hop;
}
inline Hop passed_hop(std::string name, std::string detail) {
  return make_hop(Hop::PASSED, std::move(name), std::move(detail));
}
inline Hop skipped_hop(std::string name, std::string reason) {
  return make_hop(Hop::SKIPPED, std::move(name), std::move(reason));
}
inline Hop failed_hop(std::string name, Finding finding) {
  Hop hop = make_hop(Hop::FAILED, std::move(name), finding.summary());
  *hop.mutable_finding() = std::move(finding);
  return hop;
}

// Such as "0.3 ms".
inline std::string round_trip_text(uint32_t microseconds) {
  const uint32_t tenths = microseconds < 50 ? 1 : (microseconds + 50) / 100;
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " ms";
}

}  // namespace shoal::diagnose
