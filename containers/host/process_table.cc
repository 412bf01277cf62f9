#include "containers/host/process_table.h"

#include <algorithm>

#include "base/types/strings.h"
#include "containers/host/kernel_text.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxPsArgsBytes = 1024;

bool is_ps_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view(" -+_,.:=%/").find(c) != std::string_view::npos;
}

// The column titled PID decides which rows belong to the container. ps also takes the rest of an
// argument as a title, commas included, so only "pid=PID" may contain that title.
bool retitles_a_column_as_pid(std::string_view argument) {
  for (size_t at = argument.find("=PID"); at != std::string_view::npos;
       at = argument.find("=PID", at + 1)) {
    std::string_view key = argument.substr(0, at);
    key.remove_prefix(key.find_last_of(",=") + 1);
    if (key != "pid" && key != "-opid") return true;
  }
  return false;
}

}  // namespace

Result<std::vector<std::string>> ps_arguments(std::string_view text) {
  if (text.size() > kMaxPsArgsBytes || !std::ranges::all_of(text, is_ps_character)) {
    return invalid_argument("invalid ps options " + quote_input(text) +
                            ": expected at most 1024 letters, digits, spaces and -+_,.:=%/");
  }
  std::vector<std::string> arguments;
  for (const std::string_view argument : split_words(text)) {
    if (retitles_a_column_as_pid(argument)) {
      return invalid_argument("specifying " + quote_input(argument) +
                              " is not allowed: only the column pid may have the title PID");
    }
    arguments.emplace_back(argument);
  }
  if (arguments.empty()) arguments.emplace_back("-ef");
  return arguments;
}

Result<containers::TopResponse> parse_ps_output(std::string_view output,
                                                const std::set<uint32_t>& pids) {
  const std::vector<std::string_view> rows = split_words(output, "\n");
  const auto titles = split_words(rows.empty() ? std::string_view() : rows.front());
  const auto pid_column = static_cast<size_t>(std::ranges::find(titles, "PID") - titles.begin());
  if (pid_column == titles.size()) {
    return invalid_argument("Couldn't find PID field in ps output: add pid to the columns");
  }
  containers::TopResponse table;
  for (const std::string_view title : titles) table.add_titles(std::string(title));
  bool wanted = false;
  for (size_t row = 1; row < rows.size(); ++row) {
    const std::vector<std::string_view> fields = split_words(rows[row]);
    if (fields.size() <= pid_column) continue;
    // With the option m, the threads follow their process and have no PID.
    if (fields[pid_column] != "-") {
      wanted = pids.contains(static_cast<uint32_t>(kernel_text::number(fields[pid_column])));
    }
    if (!wanted) continue;
    auto& cells = *table.add_processes()->mutable_fields();
    for (size_t i = 0; i < std::max(titles.size(), fields.size()); ++i) {
      if (i < titles.size()) {
        cells.Add(i < fields.size() ? std::string(fields[i]) : std::string());
      } else {
        cells.rbegin()->append(" ").append(fields[i]);
      }
    }
  }
  return table;
}

}  // namespace shoal::worker
