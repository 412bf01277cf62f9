#include "cli/render/wrap_help.h"

#include <algorithm>

namespace shoal::cli {
namespace {

constexpr size_t kMinDescriptionWidth = 24;
constexpr size_t kNarrowIndent = 6;

// A description follows the first gap of two spaces after the usual indentation.
size_t continuation_indent(std::string_view line, size_t width) {
  if (!line.starts_with("  ")) return 0;
  const size_t column = line.find_first_not_of(' ', line.find("  ", 2));
  return column > width - kMinDescriptionWidth ? kNarrowIndent : column;
}

void append_wrapped(std::string line, size_t width, std::string& out) {
  const std::string_view mark = line.starts_with("  shoal ") ? " \\" : "";
  const size_t indent = continuation_indent(line, width);
  line.erase(line.find_last_not_of(' ') + 1);
  while (line.size() > width) {
    const size_t limit = width - mark.size();
    size_t end = line.rfind(' ', limit);
    if (end == line.npos || end <= indent) end = line.rfind(',', limit - 1) + 1;
    if (end <= indent) end = limit;
    const size_t kept = line.find_last_not_of(' ', end - 1) + 1;
    if (kept != 0) out.append(line, 0, kept).append(mark).append("\n");
    line.replace(0, line.find_first_not_of(' ', end), indent, ' ');
  }
  out.append(line).append("\n");
}

}  // namespace

std::string wrap_help(std::string_view text, size_t width) {
  if (width < kMinDescriptionWidth) return std::string(text);
  std::string out;
  for (size_t start = 0, end = 0; start < text.size(); start = end + 1) {
    end = std::min(text.find('\n', start), text.size());
    append_wrapped(std::string(text.substr(start, end - start)), width, out);
  }
  return out;
}

}  // namespace shoal::cli
