// Formats values as Go's fmt package does. Private to this folder.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/template/value.h"
#include "base/types/result.h"

namespace shoal::gotemplate {

// Go prints and iterates over a map in the order of its keys.
std::vector<const Value::Object::value_type*> sorted_members(const Value::Object& object);

// The verb %v: a list becomes "[a b]", an object "map[key:value]", and null "<nil>".
std::string go_print(const Value& value);

// As in Go, a verb that does not fit its argument is reported in the output: "%!d(string=a)". The
// function stops early once the output is longer than `max_bytes`.
Result<std::string> go_printf(std::string_view format, std::span<const Value* const> arguments,
                              size_t max_bytes);

}  // namespace shoal::gotemplate
