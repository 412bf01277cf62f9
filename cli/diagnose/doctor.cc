// `shoal doctor`: prints a checklist, the findings and a verdict.
#include <algorithm>
#include <array>

#include "api/view/finding_view.h"
#include "base/codec/unicode.h"
#include "base/types/error_reason.h"
#include "cli/diagnose/commands.h"
#include "proto/doctor.pb.h"
#include "proto/findings.h"

namespace shoal::cli {
namespace {

using diagnose::Finding;
using diagnose::RunDoctorResponse;

// Every step of a diagnosis has its own deadline. Their sum is below this, even on large clusters.
constexpr uint32_t kDoctorSeconds = 120;

// The daemon does the checks, so its absence is all that can be reported.
RunDoctorResponse report_without_daemon(const Error& error) {
  // The finding has a remedy of its own.
  const std::string& failure =
      error.reason == ErrorReason::kDaemonUnreachable ? error.subject : error.message;
  RunDoctorResponse report;
  *report.add_checks() = diagnose::make_hop(diagnose::Hop::FAILED, "daemon", "no answer");
  *report.add_findings() = diagnose::make_finding(
      Code::kDaemonUnreachable,
      {"The Shoal daemon does not answer, so nothing else could be checked.",
       "Start it with `systemctl start shoald`. If it fails or hangs, see `journalctl -u shoald`.",
       {"The client reports: " + failure + "."}});
  return report;
}

size_t count_of(const RunDoctorResponse& report, Finding::Severity severity) {
  return static_cast<size_t>(std::ranges::count(report.findings(), severity, &Finding::severity));
}

std::string with_count(size_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

std::string heading_of(const RunDoctorResponse& report) {
  if (report.role().empty()) return "";
  const std::string host = escape_line(report.hostname());
  if (report.role() == "none") return "Checks of " + host + ", which is not in a cluster:\n\n";
  if (report.role() == "worker") return "Checks of worker " + host + ":\n\n";
  return "Checks of " + with_count(std::max(report.nodes(), 1U), "node") + " from manager " + host +
         ":\n\n";
}

const char* mark_of(const diagnose::Hop& check) {
  if (check.result() == diagnose::Hop::PASSED) return "ok  ";
  if (check.result() == diagnose::Hop::SKIPPED) return "skip";
  return check.finding().severity() == Finding::WARNING ? "WARN" : "FAIL";
}

std::string verdict_of(const RunDoctorResponse& report) {
  const size_t errors = count_of(report, Finding::ERROR);
  const size_t warnings = count_of(report, Finding::WARNING);
  if (errors + warnings == 0) {
    const auto notes =
        static_cast<size_t>(std::ranges::count_if(report.findings(), [](const Finding& each) {
          return info_of(each.code()).has(kFailsRequests);
        }));
    if (notes == 0) return "No problems found.\n";
    return "Found " + with_count(notes, "note") + " that may explain failing requests.\n";
  }
  std::string text = "Found ";
  if (errors != 0) text += with_count(errors, "error") + (warnings != 0 ? " and " : "");
  if (warnings != 0) text += with_count(warnings, "warning");
  return text + ".\n";
}

std::string paths_text(const RunDoctorResponse& report) {
  constexpr int kMaxShownPaths = 12;
  if (report.paths().empty()) return "";
  using Row = std::array<std::string, 5>;
  std::vector<Row> rows{{"FROM", "TO", "PATH", "LOST", "ROUND TRIP"}};
  for (int i = 0; i < std::min(report.paths_size(), kMaxShownPaths); ++i) {
    const diagnose::PathMeasurement& path = report.paths(i);
    const std::string route = path.transport() + (path.behind_nat() ? " across NAT" : "") +
                              (path.relay().empty() ? "" : " via " + path.relay());
    rows.push_back(
        {escape_line(path.from()), escape_line(path.to()), escape_line(route),
         path.sent() == 0 ? "-"
                          : std::to_string(path.lost()) + " of " + std::to_string(path.sent()),
         path.round_trip_us() == 0 ? "-" : diagnose::round_trip_text(path.round_trip_us())});
  }
  std::array<size_t, 5> widths{};
  for (const Row& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text = "\n";
  for (const Row& row : rows) {
    text += "  ";
    for (size_t i = 0; i + 1 < row.size(); ++i) {
      text += row[i] + std::string(widths[i] - row[i].size() + 2, ' ');
    }
    text += row.back() + "\n";
  }
  if (report.paths_size() <= kMaxShownPaths) return text;
  return text + "  These are the worst of " + std::to_string(report.paths_size()) +
         " paths. --json lists the others too.\n";
}

std::string report_text(const RunDoctorResponse& report) {
  size_t width = 0;
  for (const auto& check : report.checks()) width = std::max(width, check.name().size());
  std::string text = heading_of(report);
  for (const auto& check : report.checks()) {
    text += std::string("  ") + mark_of(check) + "  " + escape_line(check.name()) +
            std::string(width - check.name().size() + 2, ' ') + escape_line(check.detail()) + "\n";
  }
  text += paths_text(report);
  for (const Finding& finding : report.findings()) text += "\n" + finding_text(finding);
  return text + "\n" + verdict_of(report);
}

Value report_document(const RunDoctorResponse& report, bool healthy) {
  Value findings = Value::array();
  for (const Finding& finding : report.findings()) findings.push(finding_document(finding));
  Value checks = Value::array();
  for (diagnose::Hop check : report.checks()) {
    check.set_node(report.hostname());
    checks.push(hop_document(check));
  }
  Value paths = Value::array();
  for (const diagnose::PathMeasurement& path : report.paths()) {
    paths.push(Value::object({{"From", path.from()},
                              {"To", path.to()},
                              {"Transport", path.transport()},
                              {"Sent", path.sent()},
                              {"Lost", path.lost()},
                              {"OneWay", path.one_way()},
                              {"RoundTripMicroseconds", path.round_trip_us()},
                              {"BehindNAT", path.behind_nat()},
                              {"Relay", path.relay()}}));
  }
  return Value::object({{"Healthy", healthy},
                        {"Hostname", report.hostname()},
                        {"Role", report.role()},
                        {"Nodes", report.nodes()},
                        {"Findings", std::move(findings)},
                        {"Checks", std::move(checks)},
                        {"Paths", std::move(paths)}});
}

Result<RunDoctorResponse> ask_daemon(Client& client, const DoctorCommand& command) {
  // A daemon that hangs is found out within the user's timeout, not within the long one.
  const auto status = client.call(kStatus, control::StatusRequest());
  if (!status) {
    const ErrorClass error = status.error().code;
    if (error != ErrorClass::kUnavailable && error != ErrorClass::kDeadlineExceeded) {
      return status.error();
    }
    return report_without_daemon(status.error());
  }
  diagnose::RunDoctorRequest request;
  request.set_quote_logs(true);
  for (const std::string& manager : command.managers) request.add_managers(manager);
  return client.call(kRunDoctor, request, kDoctorSeconds);
}

}  // namespace

Status run_diagnosis(Client& client, const Output& output, const DoctorCommand& command,
                     std::string& out, int& code) {
  const RunDoctorResponse report = SHOAL_TRY(ask_daemon(client, command));
  const bool healthy = count_of(report, Finding::ERROR) + count_of(report, Finding::WARNING) == 0;
  out += output.json ? report_document(report, healthy).json(4) + "\n" : report_text(report);
  if (!healthy) code = 1;
  return ok_status();
}

}  // namespace shoal::cli
