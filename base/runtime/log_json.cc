#include "base/runtime/log_json.h"

#include <algorithm>
#include <vector>

#include "base/template/value.h"
#include "base/types/format.h"

namespace shoal::log {
namespace {

struct Field {
  std::string key;
  std::string value;
  bool quoted = false;  // The format string encloses the value in quotes.
};

// Appends text in which " key=" starts another field.
void append_structure(std::vector<Field>& fields, std::string_view text) {
  constexpr std::string_view kKeyCharacters = "abcdefghijklmnopqrstuvwxyz0123456789_";
  while (!text.empty()) {
    const size_t end = text.front() == ' ' ? text.find_first_not_of(kKeyCharacters, 1) : 0;
    if (end <= 1 || end == text.npos || text[end] != '=') {
      fields.back().value += text.front();
      text.remove_prefix(1);
      continue;
    }
    const bool quoted = text.substr(end + 1).starts_with('"');
    fields.push_back({std::string(text.substr(1, end - 1)), "", quoted});
    text.remove_prefix(end + (quoted ? 2 : 1));
  }
}

// The first field is the fixed message. The compiler has checked the syntax of `pattern`.
std::vector<Field> split_fields(std::string_view pattern, std::format_args arguments) {
  std::vector<Field> fields{{"msg", "", false}};
  size_t next_argument = 0;
  while (!pattern.empty()) {
    const size_t brace = std::min(pattern.find_first_of("{}"), pattern.size());
    const std::string_view literal = pattern.substr(0, brace);
    append_structure(fields, literal);
    pattern.remove_prefix(brace);
    if (pattern.empty()) break;
    if (pattern.starts_with("{{") || pattern.starts_with("}}")) {
      fields.back().value += pattern.front();
      pattern.remove_prefix(2);
      continue;
    }
    std::string placeholder(pattern.substr(0, pattern.find('}') + 1));
    pattern.remove_prefix(placeholder.size());
    if (placeholder[1] == '}' || placeholder[1] == ':') {
      placeholder.insert(1, std::to_string(next_argument++));
    }
    const std::string value = format_arguments(placeholder, arguments);
    // An argument that stands alone after a field is a list of further fields.
    if (literal == " " && fields.size() > 1 && !fields.back().quoted) {
      fields.back().value.pop_back();
      if (!value.empty()) append_structure(fields, " " + value);
    } else {
      fields.back().value += value;
    }
  }
  return fields;
}

}  // namespace

std::string json_line(std::string_view time, std::string_view level, std::string_view component,
                      std::string_view pattern, std::format_args arguments) {
  gotemplate::Value line = gotemplate::Value::object({{"time", std::string(time)},
                                                      {"level", std::string(level)},
                                                      {"component", std::string(component)}});
  for (Field& field : split_fields(pattern, arguments)) {
    if (field.quoted && field.value.ends_with('"')) field.value.pop_back();
    while (line.find(field.key) != nullptr) field.key.insert(0, "fields.");
    line.set(std::move(field.key), std::move(field.value));
  }
  return line.json();
}

}  // namespace shoal::log
