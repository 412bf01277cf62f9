#include "base/runtime/standard_streams.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "base/runtime/files.h"
#include "base/types/format.h"

namespace shoal {
namespace {

std::atomic<int> first_output_errno = 0;

Error output_error(int code = errno) {
  const std::string message =
      std::string("cannot write to standard output: ") + std::strerror(code);
  return code == ENOSPC || code == EDQUOT ? resource_exhausted(message) : internal_error(message);
}

}  // namespace

Status claim_standard_input() {
  static std::atomic<bool> claimed = false;
  if (!claimed.exchange(true)) return ok_status();
  return invalid_argument("standard input can be read only once: name a file instead of \"-\"");
}

Result<std::string> read_standard_input(size_t max_bytes) {
  SHOAL_TRY(claim_standard_input());
  Result<std::string> content = read_all(STDIN_FILENO, "standard input", max_bytes);
  if (content) return content;
  if (content.error().code != ErrorClass::kInvalidArgument) {
    return invalid_argument(content.error().message);
  }
  return invalid_argument(format("standard input is too large: the limit is {} bytes", max_bytes));
}

Status flush_standard_output() {
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) note_output_failure();
  if (first_output_errno == 0) return ok_status();
  return output_error(first_output_errno);
}

void note_output_failure() {
  int none = 0;
  first_output_errno.compare_exchange_strong(none, errno == 0 ? EIO : errno);
}

Status check_output_is_redirected(const std::string& content) {
  if (isatty(STDOUT_FILENO) == 0) return ok_status();
  return invalid_argument("refusing to write " + content +
                          " to a terminal: redirect the output, or name a file");
}

Status write_secret_output(std::string_view content) {
  struct stat output{};
  const bool is_file = fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode);
  // Some file systems have no modes, and another user's file keeps the mode that its owner chose.
  if (is_file) (void)fchmod(STDOUT_FILENO, output.st_mode & S_IRWXU);
  if (!write_all(STDOUT_FILENO, content, "standard output")) return output_error();
  if (is_file && fsync(STDOUT_FILENO) != 0) return output_error();
  return ok_status();
}

}  // namespace shoal
