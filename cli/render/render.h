// From rows of values to text: tables for people, JSON and templates for programs.
//
// --format takes what Docker users type: "json" (one object a line), "table {{.Name}}\t{{.ID}}", or
// a Go template (base/template/template.h).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/view/value.h"
#include "base/types/result.h"

namespace shoal::cli {

struct Column {
  std::string header;         // "NETWORK ID"
  std::string template_text;  // "{{.ID}}"
};

// Tables always escape the control characters in values. Other templates do so on a terminal.
void set_stdout_is_terminal(bool terminal);

// Sorts by a field as Docker's client does, with numbers by their value: h2 comes before h10.
Value::Array sorted_by(std::string_view field, const Value::Array& rows);

// One line per row, columns padded to the widest cell and three spaces, as Docker prints.
Result<std::string> render_table(const std::vector<Column>& columns, const Value::Array& rows);

// The same, but a long text in `field` is shortened, and printed once below the table.
Result<std::string> render_with_notes(const std::vector<Column>& columns, Value::Array rows,
                                      std::string_view field);

// `format` applied to each row ("json", "table ..." or a template); "" gives the table of
// `columns`.
Result<std::string> render_list(std::string_view format, const std::vector<Column>& columns,
                                const Value::Array& rows);

// Inspect: "" prints a pretty JSON array of all items, else the template applied to each.
Result<std::string> render_inspect(std::string_view format, const Value::Array& items);

// One template applied to one value. kInvalidArgument quotes the invalid action.
Result<std::string> render_template(std::string_view text, const Value& value);

}  // namespace shoal::cli
