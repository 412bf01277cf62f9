// Keeps control characters in names, labels, warnings and errors away from the terminal. Container
// output does not pass through here: it is written with fwrite() or write().
#pragma once

#include <streambuf>
#include <string>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns the result of a command as it is printed. Scripts get exact values: the output of a
// --format template and the content of a config stay unchanged in a file or a pipe. A template may
// also contain control characters of its own, such as colours. Its output is then left unchanged.
std::string printable_result(const Invocation& invocation, const std::string& result,
                             bool to_terminal);

// Flushes standard output. If a write has failed, it prints why and returns that error's exit code.
// Otherwise it returns 0.
int finish_output();
// For a stream of logs, which must not go on without a reader. As with SIGPIPE, the program ends.
void flush_output_or_exit();

// While this object exists, everything written to std::cerr is escaped, except newlines and tabs.
// A progress display that moves the cursor must write to std::clog instead.
class EscapedWarnings final : private std::streambuf {
 public:
  EscapedWarnings();
  ~EscapedWarnings() override;
  EscapedWarnings(const EscapedWarnings&) = delete;
  EscapedWarnings& operator=(const EscapedWarnings&) = delete;

 private:
  std::streamsize xsputn(const char* data, std::streamsize size) override;
  int_type overflow(int_type c) override;

  std::streambuf* target_;
};

}  // namespace shoal::cli
