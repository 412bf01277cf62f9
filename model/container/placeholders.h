// Placeholders: what users write in place of words that every task has its own for, as Docker's
// templates: {{.Task.Slot}}, {{ .Node.Hostname }}. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal {

// By name, without the dot: "Task.Slot".
using Placeholders = std::map<std::string, std::string>;

// kInvalidArgument when one is not known, naming those that are.
Result<std::string> fill_placeholders(std::string_view text, const Placeholders& values);

}  // namespace shoal
