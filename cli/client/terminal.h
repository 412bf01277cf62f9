// Keeps control characters in names, labels, warnings and errors away from the terminal. Container
// output does not pass through here: it is written with fwrite() or write().
#pragma once

#include <streambuf>
#include <string>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns the result of a command as it is printed. Two kinds of result stay unchanged: the output
// of a --format template, which escapes the values but not its own text, and the content of a
// config that goes to a file or a pipe.
std::string printable_result(const Invocation& invocation, const std::string& result,
                             bool to_terminal);

// While this object exists, everything written to std::cerr is escaped, except newlines and tabs.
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
