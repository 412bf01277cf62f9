// Session: this terminal or these pipes as the input and output of a process in a container. They
// go by named pipes, past the daemon: it may restart meanwhile.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::cli {

// Waits for room, also if `to` does not block. Returns false, with errno, if the write fails.
bool write_waiting(int to, std::string_view data);

class Session {
 public:
  struct Pipes {
    std::string stdin;  // empty: it has none
    std::string stdout;
    std::string stderr;
    bool tty = false;
  };
  struct Calls {
    std::function<void()> close_input;
    std::function<void(uint32_t width, uint32_t height)> resize;
  };

  // Before the process starts.
  static Result<Session> open(const Pipes& pipes);
  // For a process on another node, whose output the caller prints. The session writes its input to
  // the pipe `input`, if that is valid, and lasts until the pipe `end` has no writer.
  static Session relayed(UniqueFd input, UniqueFd end, bool tty);

  // After it: returns when nobody writes any more, or, false, when Ctrl-P Ctrl-Q is typed at a
  // terminal or standard output fails. The terminal is in raw mode meanwhile.
  bool run(const Calls& calls);

 private:
  Session() = default;
  enum class Input { kGoesOn, kEnded, kDetached };
  Input pass_input();
  Input send_input();

  UniqueFd in_;
  UniqueFd in_reader_;  // prevents SIGPIPE when ssh has ended
  UniqueFd out_;
  UniqueFd err_;
  std::string unsent_;  // input for which the pipe has had no room yet
  bool tty_ = false;
  bool relayed_ = false;
  bool held_back_ = false;  // Ctrl-P was typed last
};

}  // namespace shoal::cli
