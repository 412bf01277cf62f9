#include "cli/render/render.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "base/codec/unicode.h"
#include "base/template/template.h"
#include "base/types/strings.h"

namespace shoal::cli {
namespace {

constexpr size_t kGap = 3;

using gotemplate::Controls;
using gotemplate::Template;

// For templates outside of tables. main() sets it once, before any command runs.
Controls stdout_controls = Controls::kKeep;

Result<Template> parse_format(std::string_view text) {
  return Template::parse(text, gotemplate::Dialect::kFormat);
}

Result<std::string> fill(const Template& format, const Value& value, Controls controls) {
  gotemplate::Budget budget;
  return format.execute(value, budget, controls);
}

// "{{.NetworkID}}" -> "NETWORK ID": the heading of a column that a user wrote.
std::string heading(std::string_view cell) {
  std::string out;
  char previous = 0;
  for (char c : cell) {
    if (c == '{' || c == '}' || c == '.') continue;
    const bool upper = c >= 'A' && c <= 'Z';
    const bool previous_lower = previous >= 'a' && previous <= 'z';
    if (upper && previous_lower) out += ' ';
    out += to_uppercase(c);
    previous = c;
  }
  return out;
}

std::string align(const std::vector<std::vector<std::string>>& lines) {
  std::vector<size_t> widths;
  for (const auto& line : lines) {
    widths.resize(std::max(widths.size(), line.size()));
    for (size_t i = 0; i < line.size(); ++i) widths[i] = std::max(widths[i], line[i].size());
  }
  std::string out;
  for (const auto& line : lines) {
    for (size_t i = 0; i < line.size(); ++i) {
      out += line[i];
      if (i + 1 < line.size()) out.append(widths[i] - line[i].size() + kGap, ' ');
    }
    out += '\n';
  }
  return out;
}

// Tabs in the template's output separate the columns. A tab in a value is escaped.
Result<std::string> render_custom_table(std::string_view text, const Value::Array& rows) {
  const Template format = SHOAL_TRY(parse_format(text));
  std::vector<std::vector<std::string>> lines;
  lines.push_back(
      std::ranges::to<std::vector<std::string>>(split(heading(format.outline()), '\t')));
  for (const Value& row : rows) {
    const std::string line = SHOAL_TRY(fill(format, row, Controls::kEscape));
    lines.push_back(std::ranges::to<std::vector<std::string>>(split(line, '\t')));
  }
  return align(lines);
}

// Puts the length of each number before its digits, so that the texts compare byte by byte.
std::string natural_key(std::string_view name) {
  constexpr size_t kMaxDigits = 127;
  std::string key;
  while (!name.empty()) {
    const size_t digits = std::min({name.find_first_not_of("0123456789"), name.size(), kMaxDigits});
    const size_t zeros = std::min(name.find_first_not_of('0'), digits);
    if (digits != 0) key += {'\1', static_cast<char>(digits - zeros)};
    const size_t end = std::max<size_t>(digits, 1);
    key += name.substr(zeros, end - zeros);
    name.remove_prefix(end);
  }
  return key;
}

}  // namespace

Value::Array sorted_by(std::string_view field, const Value::Array& rows) {
  std::multimap<std::string, const Value*> by_key;
  for (const Value& row : rows) {
    const Value* const name = row.find(field);
    by_key.emplace(name == nullptr ? "" : natural_key(name->text()), &row);
  }
  Value::Array sorted;
  sorted.reserve(rows.size());
  for (const auto& [key, row] : by_key) sorted.push_back(*row);
  return sorted;
}

void set_stdout_is_terminal(bool terminal) {
  stdout_controls = terminal ? Controls::kEscape : Controls::kKeep;
}

Result<std::string> render_template(std::string_view text, const Value& value) {
  return fill(SHOAL_TRY(parse_format(text)), value, stdout_controls);
}

Result<std::string> render_table(const std::vector<Column>& columns, const Value::Array& rows) {
  std::vector<std::vector<std::string>> lines(1);
  std::vector<Template> cells;
  for (const Column& column : columns) {
    lines[0].push_back(column.header);
    cells.push_back(SHOAL_TRY(parse_format(column.template_text)));
  }
  for (const Value& row : rows) {
    auto& line = lines.emplace_back();
    for (const Template& cell : cells)
      line.push_back(SHOAL_TRY(fill(cell, row, Controls::kEscape)));
  }
  return align(lines);
}

Result<std::string> render_with_notes(const std::vector<Column>& columns, Value::Array rows,
                                      std::string_view field) {
  constexpr size_t kMaxCellBytes = 60;
  constexpr size_t kKeptBytes = 30;
  std::map<std::string, size_t> numbers;
  std::string notes;
  for (Value& row : rows) {
    for (auto& [key, cell] : *row.mutable_object()) {
      const std::string text = key == field ? cell.text() : "";
      if (text.size() <= kMaxCellBytes) continue;
      const auto [known, is_new] = numbers.try_emplace(text, numbers.size() + 1);
      const std::string mark = "[" + std::to_string(known->second) + "]";
      if (is_new) notes += mark + " " + escape_line(text) + "\n";
      cell = std::string(utf8_prefix(text, kKeptBytes)) + "... " + mark;
    }
  }
  return SHOAL_TRY(render_table(columns, rows)) + (notes.empty() ? "" : "\n" + notes);
}

Result<std::string> render_list(std::string_view format, const std::vector<Column>& columns,
                                const Value::Array& rows) {
  constexpr std::string_view kTable = "table";
  if (format.empty() || format == kTable) return render_table(columns, rows);
  if (format.starts_with("table ")) {
    return render_custom_table(trim(format.substr(kTable.size()), " \t"), rows);
  }
  const Template parsed = SHOAL_TRY(parse_format(format == "json" ? "{{json .}}" : format));
  std::string out;
  for (const Value& row : rows) out += SHOAL_TRY(fill(parsed, row, stdout_controls)) + "\n";
  return out;
}

Result<std::string> render_inspect(std::string_view format, const Value::Array& items) {
  if (format.empty()) return Value(items).json(4) + "\n";
  return render_list(format, {}, items);
}

}  // namespace shoal::cli
