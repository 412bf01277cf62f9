// Makes the log (log.h) of a daemon non-blocking. Other programs write each line directly.
#pragma once

#include <cstdint>
#include <string>

namespace shoal::log {

// From now on, a LogWriter writes the lines. Failed checks and uncaught exceptions go through the
// log too, and exit() and fatal signals call flush(). A forked child writes directly again.
// Call it once, before the process starts a thread and after it has dropped its privileges.
void start_writer();

// Waits up to two seconds for the queued lines. Call it before _exit().
void flush();

// Writes text that is already formatted, in order with the log's lines.
void write_raw(std::string line);

// Returns the number of lines that this process has lost.
uint64_t dropped_lines();

}  // namespace shoal::log
