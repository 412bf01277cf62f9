// The only code that reads the message of a node's or a task's status.
//
// Releases 0.1.0 to 0.4.0 stored a sentence instead of conditions and reasons. model/wire decodes
// the sentence of each status that has no types, so all other code sees types. All managers must
// decode alike, so never change a result.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "model/services.h"

namespace shoal::manager {

// Returns at most one condition. Its end is 0 if the sentence has no valid time.
NodeConditions released_conditions(std::string_view message);
TaskReason released_reason(TaskState state, std::string_view message);

// These two take a task's message apart for display.
std::string without_exit_code(const std::string& message, int32_t exit_code);
// Returns the cause and the remedy, which may be empty, of a task that waits for its data.
std::pair<std::string, std::string> split_remedy(const std::string& message);

}  // namespace shoal::manager
