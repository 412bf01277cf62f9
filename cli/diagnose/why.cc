#include <algorithm>

#include "api/view/finding_view.h"
#include "base/codec/unicode.h"
#include "cli/diagnose/commands.h"
#include "proto/why.pb.h"

namespace shoal::cli {
namespace {

using diagnose::ExplainPathResponse;
using diagnose::Hop;

std::string hop_table(const ExplainPathResponse& path) {
  size_t name_width = std::string_view("HOP").size();
  size_t node_width = std::string_view("NODE").size();
  for (const Hop& hop : path.hops()) {
    name_width = std::max(name_width, escape_line(hop.name()).size());
    node_width = std::max(node_width, escape_line(hop.node()).size());
  }
  std::string out;
  const auto add = [&](std::string_view name, std::string_view node, std::string_view result,
                       std::string_view detail) {
    const auto cell = [](std::string_view text, size_t width) {
      std::string padded = escape_line(text);
      padded.resize(width + 2, ' ');
      return padded;
    };
    out += cell(name, name_width) + cell(node, node_width) +
           cell(result, std::string_view("skipped").size()) + escape_line(detail) + "\n";
  };
  add("HOP", "NODE", "RESULT", "DETAIL");
  for (const Hop& hop : path.hops()) {
    const char* const other = hop.result() == Hop::FAILED ? "FAILED" : "skipped";
    add(hop.name(), hop.node(), hop.result() == Hop::PASSED ? "passed" : other, hop.detail());
  }
  return out;
}

std::string explanation_text(const ExplainPathResponse& path) {
  std::string out = "From " + escape_line(path.source()) + " to " +
                    escape_line(path.destination()) + "\n\n" + hop_table(path) + "\n";
  if (!path.has_cause() && !path.has_warning()) {
    const bool connected = std::ranges::any_of(path.hops(), [](const Hop& hop) {
      return hop.result() == Hop::PASSED && (hop.name() == "connection" || hop.name() == "ping");
    });
    return out + (connected ? "The path works.\n" : "No fault was found in the examined hops.\n");
  }
  const diagnose::Finding& cause = path.has_cause() ? path.cause() : path.warning();
  if (!path.has_cause()) out += "Packets pass, but requests may fail or be slow.\n";
  out += (path.has_cause() ? "Cause:    " : "Warning:  ") + escape_line(cause.summary()) + " [" +
         escape_line(cause.code()) + "]\n";
  const char* label = "Evidence: ";
  for (const std::string& line : cause.evidence()) {
    out += label + escape_line(line) + "\n";
    label = "          ";
  }
  return out + "Remedy:   " + escape_line(cause.remedy()) + "\n";
}

}  // namespace

Status run_diagnosis(Client& client, const Output& output, const WhyCommand& command,
                     std::string& out, int& code) {
  if (!is_utf8(command.source) || !is_utf8(command.destination)) {
    return invalid_argument("the source and the destination must be valid UTF-8");
  }
  diagnose::ExplainPathRequest request;
  request.set_source(command.source);
  request.set_destination(command.destination);
  const ExplainPathResponse path = SHOAL_TRY(client.call(rpc::kExplainPath, request));
  out +=
      output.json ? escape_text(explanation_document(path).json(4)) + "\n" : explanation_text(path);
  if (path.has_cause()) code = 1;
  return ok_status();
}

}  // namespace shoal::cli
