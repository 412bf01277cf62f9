#include "cli/client/services/service_log.h"

#include <algorithm>

#include "api/view/service_view.h"
#include "base/codec/unicode.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

constexpr size_t kShortId = 12;

}  // namespace

void ServiceLog::meet(const control::ListedTask& task) {
  control::ListedTask shown = task;
  if (options_.no_resolve) {
    shown.set_service(task.task().service_id());
    shown.set_node(task.task().node_id());
  }
  Source source;
  source.name = task_name(shown);
  const std::string& id = task.task().id();
  if (!options_.no_task_ids) source.name += "." + (options_.full_ids ? id : id.substr(0, kShortId));
  source.name += "@" + escape_line(shown.node());
  source.digits = std::to_string(task.task().slot()).size();
  most_digits_ = std::max(most_digits_, source.digits);
  sources_[id] = std::move(source);
}

// As wide for each task as its slot's number lets it be.
std::string ServiceLog::prefix_of(const std::string& task) const {
  const auto found = sources_.find(task);
  if (found == sources_.end()) return task + "    | ";
  const Source& source = found->second;
  return source.name + std::string(most_digits_ - source.digits, ' ') + "    | ";
}

std::vector<ServiceLog::Text> ServiceLog::render(const control::ServiceLogsResponse& response) {
  std::vector<Text> out;
  const auto put = [&](bool is_error, const std::string& text) {
    if (out.empty() || out.back().is_error != is_error) out.push_back({is_error, ""});
    out.back().text += text;
  };
  for (const control::ListedTask& task : response.tasks()) meet(task);
  const services::LogPiece& piece = response.piece();
  std::vector<std::string> prefixes;
  for (const auto& task : piece.tasks()) {
    prefixes.push_back(options_.raw ? "" : prefix_of(task.task_id()));
    if (!options_.details) continue;
    const auto details = piece.details().find(task.task_id());
    if (details != piece.details().end()) prefixes.back() += details->second;
    prefixes.back() += " ";
  }
  for (const services::LogPiece::Line& line : piece.lines()) {
    std::string text;
    if (options_.timestamps) text += to_rfc3339({line.time()}) + " ";
    if (line.task() < prefixes.size()) text += prefixes[line.task()];
    text += line.text();
    // Of a line in parts each is one here: others' may come between them.
    if (!options_.raw && !text.ends_with('\n')) text += '\n';
    put(line.from_stderr(), text);
  }
  for (const std::string& notice : response.notices()) {
    put(true, "shoal: " + escape_line(notice) + "\n");
  }
  return out;
}

}  // namespace shoal::cli
