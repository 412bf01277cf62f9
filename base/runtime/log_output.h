// The format of the log (log.h), and its most recent lines. Thread-safe.
#pragma once

#include <cstddef>
#include <string>

namespace shoal::log {

// The oldest lines are forgotten beyond this size. It holds about a thousand lines.
inline constexpr size_t kMaxRecentBytes = 128U << 10;

// From now on, each line is a JSON object with the members time, level, component and msg, followed
// by the message's key=value fields as strings. Call it before the process starts a thread.
void use_json();
bool uses_json();

// If this is true, each line starts with its priority for the journal, such as "<3>" for an error.
bool is_stderr_the_journal();

// Returns the most recent lines, oldest first, and always in the text format.
std::string recent_lines();

}  // namespace shoal::log
