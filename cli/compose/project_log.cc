#include "cli/compose/project_log.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/format.h"

namespace shoal::cli::compose {

void ProjectLog::add(const std::string& key, const control::ServiceLogsResponse& response) {
  for (const control::ListedTask& task : response.tasks()) {
    const uint32_t slot = task.task().slot();
    if (options_.index != 0 && slot != options_.index) continue;
    std::string& name = replicas_[task.task().id()];
    name = escape_line(format("{}-{}", key, slot == 0 ? task.node() : std::to_string(slot)));
    width_ = std::max(width_, name.size());
  }
  const services::LogPiece& piece = response.piece();
  for (const services::LogPiece::Line& line : piece.lines()) {
    if (line.task() >= static_cast<uint32_t>(piece.tasks_size())) continue;
    const auto replica = replicas_.find(piece.tasks(static_cast<int>(line.task())).task_id());
    if (replica == replicas_.end() || line.time() > options_.until) continue;
    lines_.push_back({line.time(), replica->second, line.text()});
    held_bytes_ += sizeof(Line) + line.text().size();
  }
}

std::string ProjectLog::take(std::optional<uint64_t> tail) {
  std::ranges::stable_sort(lines_, {}, &Line::time);
  std::map<std::string, uint64_t> remaining;
  for (const Line& line : lines_) ++remaining[line.replica];
  std::string out;
  for (const Line& line : lines_) {
    if (remaining[line.replica]-- > tail.value_or(UINT64_MAX)) continue;
    if (options_.prefix)
      out.append(line.replica).append(width_ - line.replica.size(), ' ').append("  | ");
    if (options_.timestamps) out += to_rfc3339({line.time}) + " ";
    out += line.text;
    if (options_.prefix && !out.ends_with('\n')) out += '\n';
  }
  lines_.clear();
  held_bytes_ = 0;
  return out;
}

}  // namespace shoal::cli::compose
