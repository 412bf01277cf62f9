#include "base/runtime/prompt.h"

#include <termios.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iostream>

#include "base/runtime/standard_streams.h"

namespace shoal {
namespace {

constexpr size_t kMaxSecret = 4096;

// Hides what is typed, for as long as it lives.
class Hidden {
 public:
  Hidden() {
    if (tcgetattr(STDIN_FILENO, &before_) != 0) return;
    termios quiet = before_;
    quiet.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    set_ = tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet) == 0;
  }
  ~Hidden() {
    if (set_) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
  }
  Hidden(const Hidden&) = delete;
  Hidden& operator=(const Hidden&) = delete;

 private:
  termios before_{};
  bool set_ = false;
};

// Stops after the first byte beyond the limit.
std::string bounded_line(std::istream& in) {
  std::string line;
  for (char c = 0; line.size() <= kMaxSecret && in.get(c) && c != '\n';) line += c;
  return line;
}

Result<std::string> first_line(const std::string& path) {
  std::ifstream in(path);
  if (!in) {
    const std::string message = "cannot read " + path + ": " + std::strerror(errno);
    if (errno == ENOENT) return not_found(message);
    return permission_denied(message);
  }
  return bounded_line(in);
}

}  // namespace

Result<std::string> read_secret(const std::string& prompt, const std::string& file) {
  std::string line;
  if (file == "-") SHOAL_TRY(claim_standard_input());
  if (!file.empty() && file != "-") {
    line = SHOAL_TRY(first_line(file));
  } else if (isatty(STDIN_FILENO) == 1) {
    std::fprintf(stderr, "%s", prompt.c_str());
    const Hidden hidden;
    line = bounded_line(std::cin);
    std::fprintf(stderr, "\n");
  } else {
    line = bounded_line(std::cin);
  }
  if (line.size() > kMaxSecret) {
    return invalid_argument("the input is too long to be a key or password");
  }
  const size_t end = line.find_last_not_of(" \t\r");
  line.erase(end == std::string::npos ? 0 : end + 1);
  if (line.empty()) return invalid_argument("no key was given");
  return line;
}

}  // namespace shoal
