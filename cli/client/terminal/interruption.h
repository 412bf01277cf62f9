// While an Interruption exists, Ctrl-C says that the operation continues, and ends the program.
#pragma once

#include <unistd.h>

#include <csignal>
#include <string_view>

namespace shoal::cli {

class Interruption {
 public:
  // `advice` must outlive the object.
  explicit Interruption(std::string_view advice = "Use `shoal service ps` to check progress.") {
    advice_ = advice;
    struct sigaction action{};
    action.sa_handler = [](int) {
      constexpr int kInterrupted = 130;  // 128 plus SIGINT, as in a shell
      const auto say = [](std::string_view text) {
        return write(STDERR_FILENO, text.data(), text.size()) >= 0;
      };
      const bool said = say("\nOperation continuing in background. ") && say(advice_) && say("\n");
      _exit(said ? kInterrupted : 1);
    };
    sigaction(SIGINT, &action, &before_);
  }
  ~Interruption() { sigaction(SIGINT, &before_, nullptr); }
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

 private:
  static inline std::string_view advice_;  // for the signal handler
  struct sigaction before_{};
};

}  // namespace shoal::cli
