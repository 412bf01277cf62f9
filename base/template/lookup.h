// Selects a part of a value, by a chain of fields or with `index`. Private to this folder.
#pragma once

#include <span>
#include <string>

#include "base/template/template.h"

namespace shoal::gotemplate {

// Both functions return a pointer into `from`, or to a constant.

// An unknown field is an error. With `in_condition`, a field of --format that Docker omits when it
// is empty, such as .State.Health, is null instead.
Result<const Value*> select_fields(const Value& from, std::span<const std::string> fields,
                                   Dialect dialect, bool in_condition, Budget& budget);

// A missing key gives the map's zero value, as in Go: "" in a map of strings, and null otherwise.
Result<const Value*> select_index(const Value& from, const Value& key, Budget& budget);

// Takes work from the budget, or fails if too little is left.
Status spend(Budget& budget, size_t steps, size_t bytes = 0);

}  // namespace shoal::gotemplate
