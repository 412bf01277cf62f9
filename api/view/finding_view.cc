#include "api/view/finding_view.h"

#include "base/codec/unicode.h"

namespace shoal::cli {
namespace {

using diagnose::Finding;
using diagnose::Hop;

const char* severity_word(Finding::Severity severity) {
  if (severity == Finding::NOTE) return "note";
  return severity == Finding::WARNING ? "warning" : "error";
}

const char* severity_label(Finding::Severity severity) {
  if (severity == Finding::NOTE) return "NOTE";
  return severity == Finding::WARNING ? "WARNING" : "ERROR";
}

const char* result_word(Hop::Result result) {
  if (result == Hop::PASSED) return "passed";
  return result == Hop::FAILED ? "failed" : "skipped";
}

Value string_array(const google::protobuf::RepeatedPtrField<std::string>& strings) {
  return Value::Array(strings.begin(), strings.end());
}

}  // namespace

Value finding_document(const Finding& finding) {
  return Value::object({{"Code", finding.code()},
                        {"Severity", severity_word(finding.severity())},
                        {"Nodes", string_array(finding.nodes())},
                        {"Services", string_array(finding.services())},
                        {"Summary", finding.summary()},
                        {"Evidence", string_array(finding.evidence())},
                        {"Remedy", finding.remedy()}});
}

Value hop_document(const Hop& hop) {
  return Value::object({{"Name", hop.name()},
                        {"Node", hop.node()},
                        {"Result", result_word(hop.result())},
                        {"Detail", hop.detail()}});
}

std::string finding_text(const Finding& finding) {
  std::string text = std::string(severity_label(finding.severity())) + " [" +
                     escape_line(finding.code()) + "] " + escape_line(finding.summary()) + "\n";
  const char* label = "  Evidence: ";
  for (const std::string& line : finding.evidence()) {
    text += label + escape_line(line) + "\n";
    label = "            ";
  }
  if (!finding.remedy().empty()) text += "  Remedy:   " + escape_line(finding.remedy()) + "\n";
  return text;
}

Value explanation_document(const diagnose::ExplainPathResponse& path) {
  Value::Array hops;
  for (const diagnose::Hop& hop : path.hops()) hops.push_back(hop_document(hop));
  const diagnose::Finding& cause = path.has_cause() ? path.cause() : path.warning();
  return Value::object(
      {{"Source", path.source()},
       {"Destination", path.destination()},
       {"Reachable", !path.has_cause()},
       {"Hops", std::move(hops)},
       {"Cause", path.has_cause() || path.has_warning() ? finding_document(cause) : Value()}});
}

}  // namespace shoal::cli
