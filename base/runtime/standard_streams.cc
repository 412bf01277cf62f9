#include "base/runtime/standard_streams.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>

namespace shoal {
namespace {

Error output_error() {
  const int code = errno;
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
  std::string content;
  std::array<char, 16384> chunk{};
  while (content.size() <= max_bytes) {
    const ssize_t size = read(STDIN_FILENO, chunk.data(), chunk.size());
    if (size == 0) return content;
    if (size > 0) {
      content.append(chunk.data(), static_cast<size_t>(size));
    } else if (errno != EINTR) {
      return invalid_argument(std::string("cannot read standard input: ") + std::strerror(errno));
    }
  }
  return invalid_argument("standard input is too large: the limit is " + std::to_string(max_bytes) +
                          " bytes");
}

Status check_output_is_redirected(const std::string& content) {
  if (isatty(STDOUT_FILENO) == 0) return ok_status();
  return invalid_argument("refusing to write " + content +
                          " to a terminal: redirect the output, or name a file");
}

Status write_secret_output(std::string_view content) {
  struct stat output {};
  const bool is_file = fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode);
  // Some file systems have no modes, and another user's file keeps the mode that its owner chose.
  if (is_file) (void)fchmod(STDOUT_FILENO, output.st_mode & S_IRWXU);
  while (!content.empty()) {
    const ssize_t written = write(STDOUT_FILENO, content.data(), content.size());
    if (written < 0 && errno != EINTR) return output_error();
    if (written > 0) content.remove_prefix(static_cast<size_t>(written));
  }
  if (is_file && fsync(STDOUT_FILENO) != 0) return output_error();
  return ok_status();
}

}  // namespace shoal
