#include "cli/client/terminal/terminal.h"

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "cli/client/execute.h"

namespace shoal::cli {

std::string printable_result(const Invocation& invocation, const std::string& result,
                             bool to_terminal) {
  const std::string& format = invocation.output.format;
  const bool has_own_controls = format.find('\\') != format.npos || escape_text(format) != format;
  if (has_own_controls) return result;
  const auto* file = std::get_if<FileCommand>(&invocation.command);
  const auto* inspect = file == nullptr ? nullptr : std::get_if<FileInspectCommand>(file);
  const bool has_content = inspect != nullptr && inspect->config && inspect->pretty;
  const bool has_template = !format.empty() && format != "json";
  return (has_content || has_template) && !to_terminal ? result : escape_text(result);
}

int finish_output() {
  const Status flushed = flush_standard_output();
  if (flushed) return 0;
  (void)std::fprintf(stderr, "shoal: %s\n", flushed.error().message.c_str());
  return exit_code(flushed.error().code);
}

void flush_output_or_exit() {
  if (const int code = finish_output(); code != 0) std::_Exit(code);
}

EscapedWarnings::EscapedWarnings() : target_(std::cerr.rdbuf(this)) {}

EscapedWarnings::~EscapedWarnings() { std::cerr.rdbuf(target_); }

std::streamsize EscapedWarnings::xsputn(const char* data, std::streamsize size) {
  const std::string text = escape_text({data, static_cast<size_t>(size)});
  target_->sputn(text.data(), static_cast<std::streamsize>(text.size()));
  return size;
}

EscapedWarnings::int_type EscapedWarnings::overflow(int_type c) {
  if (c == traits_type::eof()) return traits_type::not_eof(c);
  const char text = traits_type::to_char_type(c);
  xsputn(&text, 1);
  return c;
}

}  // namespace shoal::cli
