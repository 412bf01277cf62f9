// While an Interruption exists, Ctrl-C says that the operation continues, and ends the program.
#pragma once

#include <unistd.h>

#include <csignal>

namespace shoal::cli {

class Interruption {
 public:
  Interruption() {
    struct sigaction action {};
    action.sa_handler = [](int) {
      constexpr int kInterrupted = 130;  // 128 plus SIGINT, as in a shell
      constexpr char kText[] =
          "\nOperation continuing in background. Use `shoal service ps` to check progress.\n";
      const ssize_t written = write(STDERR_FILENO, kText, sizeof kText - 1);
      _exit(written < 0 ? 1 : kInterrupted);
    };
    sigaction(SIGINT, &action, &before_);
  }
  ~Interruption() { sigaction(SIGINT, &before_, nullptr); }
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

 private:
  struct sigaction before_ {};
};

}  // namespace shoal::cli
