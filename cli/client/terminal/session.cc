#include "cli/client/terminal/session.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/runtime/standard_streams.h"
#include "cli/client/remote/ssh_relay.h"
#include "cli/client/remote/ssh_tunnel.h"

namespace shoal::cli {
namespace {

volatile std::sig_atomic_t resized = 0;

class RawTerminal {
 public:
  explicit RawTerminal(bool wanted) : raw_(wanted && tcgetattr(0, &before_) == 0) {
    if (!raw_) return;
    termios raw = before_;
    cfmakeraw(&raw);
    tcsetattr(0, TCSANOW, &raw);
  }
  ~RawTerminal() {
    if (raw_) tcsetattr(0, TCSANOW, &before_);
  }
  RawTerminal(const RawTerminal&) = delete;
  RawTerminal& operator=(const RawTerminal&) = delete;

 private:
  termios before_{};
  const bool raw_;
};

// False at the end.
bool move(int from, int to) {
  std::array<char, 32768> piece{};
  const ssize_t size = read(from, piece.data(), piece.size());
  if (size < 0) return errno == EINTR || errno == EAGAIN;
  if (size == 0) return false;
  if (write_waiting(to, {piece.data(), static_cast<size_t>(size)})) return true;
  if (to == STDOUT_FILENO) note_output_failure();
  return false;
}

Result<UniqueFd> open_pipe(const std::string& path, int flags) {
  if (path.empty()) return UniqueFd();
  UniqueFd out(::open(path.c_str(), flags | O_NONBLOCK | O_CLOEXEC));
  if (out.valid()) return out;
  const int error = errno;
  return unavailable(
      "cannot open " + path + ": " + std::strerror(error) +
      (error == EACCES ? ": use sudo" : ": run this command on the container's host"));
}

void tell_size(const Session::Calls& calls) {
  winsize size{};
  if (ioctl(1, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) calls.resize(size.ws_col, size.ws_row);
}

}  // namespace

bool write_waiting(int to, std::string_view data) {
  while (!data.empty()) {
    const ssize_t some = write(to, data.data(), data.size());
    if (some < 0 && errno == EINTR) continue;
    if (some < 0 && errno == EAGAIN) {
      pollfd ready{to, POLLOUT, 0};
      poll(&ready, 1, -1);
      continue;
    }
    if (some < 0) return false;
    data.remove_prefix(static_cast<size_t>(some));
  }
  return true;
}

Session Session::relayed(UniqueFd input, UniqueFd end, bool tty) {
  Session out;
  out.tty_ = tty;
  out.relayed_ = true;
  out.in_ = std::move(input);
  out.out_ = std::move(end);
  return out;
}

Result<Session> Session::open(const Pipes& pipes) {
  Session out;
  out.tty_ = pipes.tty;
  if (is_remote()) {
    std::array<int, 2> ends{-1, -1};
    if (!pipes.stdin.empty() && pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
      return internal_error(std::string("cannot create a pipe: ") + std::strerror(errno));
    }
    out.in_reader_ = UniqueFd(ends[0]);
    out.in_ = UniqueFd(ends[1]);
    SshRelay relay = SHOAL_TRY(start_ssh_relay(ends[0], {pipes.stdin, pipes.stdout, pipes.stderr}));
    out.out_ = std::move(relay.output);
    out.err_ = std::move(relay.errors);
    return out;
  }
  // Both ways: it is there before anybody reads it.
  out.in_ = SHOAL_TRY(open_pipe(pipes.stdin, O_RDWR));
  out.out_ = SHOAL_TRY(open_pipe(pipes.stdout, O_RDONLY));
  out.err_ = SHOAL_TRY(open_pipe(pipes.stderr, O_RDONLY));
  // The lock shows the daemon how long an exec has a client, however this process ends.
  if (out.out_.valid()) flock(out.out_.get(), LOCK_SH | LOCK_NB);
  return out;
}

// Docker's keys: after Ctrl-P it depends on the next whether it was meant for the program.
Session::Input Session::pass_input() {
  constexpr char kCtrlP = 16;
  constexpr char kCtrlQ = 17;
  std::array<char, 32768> piece{};
  const ssize_t size = read(0, piece.data(), piece.size());
  if (size < 0 && (errno == EINTR || errno == EAGAIN)) return Input::kGoesOn;
  if (size <= 0) return Input::kEnded;
  if (!tty_) {
    unsent_.assign(piece.data(), static_cast<size_t>(size));
    return Input::kGoesOn;
  }
  for (const char c : std::string_view(piece.data(), static_cast<size_t>(size))) {
    if (held_back_ && c == kCtrlQ) return Input::kDetached;
    if (held_back_) unsent_ += kCtrlP;
    held_back_ = c == kCtrlP;
    if (!held_back_) unsent_ += c;
  }
  return Input::kGoesOn;
}

// This must not block, because the process may be waiting until its output is read.
Session::Input Session::send_input() {
  const ssize_t size = write(in_.get(), unsent_.data(), unsent_.size());
  if (size < 0) return errno == EINTR || errno == EAGAIN ? Input::kGoesOn : Input::kEnded;
  unsent_.erase(0, static_cast<size_t>(size));
  return Input::kGoesOn;
}

bool Session::run(const Calls& calls) {
  const RawTerminal terminal(tty_ && in_.valid());
  if (tty_) {
    resized = 1;
    struct sigaction action {};
    action.sa_handler = [](int) { resized = 1; };
    sigaction(SIGWINCH, &action, nullptr);
  }
  // close_input() only closes the shim's end of the input pipe. This process is then the last
  // writer, so the input also ends if it is killed. As in Docker, a terminal stays open.
  const bool last_writer = in_.valid() && !tty_ && !relayed_;
  if (last_writer) calls.close_input();
  std::array<pollfd, 3> ends{
      {{out_.get(), POLLIN, 0}, {err_.get(), POLLIN, 0}, {in_.valid() ? 0 : -1, POLLIN, 0}}};
  while (ends[0].fd >= 0 || ends[1].fd >= 0) {
    if (in_.valid())
      ends[2] = unsent_.empty() ? pollfd{0, POLLIN, 0} : pollfd{in_.get(), POLLOUT, 0};
    while (resized) {  // The size may change again during the call.
      resized = 0;
      tell_size(calls);
    }
    if (poll(ends.data(), ends.size(), -1) < 0) continue;
    if (ends[0].revents != 0 && !move(out_.get(), 1)) {
      if (!flush_standard_output()) return false;
      ends[0].fd = -1;
    }
    if (ends[1].revents != 0 && !move(err_.get(), 2)) ends[1].fd = -1;
    if (ends[2].revents == 0) continue;
    const Input input = unsent_.empty() ? pass_input() : send_input();
    if (input == Input::kDetached) {
      send_input();
      return false;
    }
    if (input == Input::kEnded) {
      ends[2].fd = -1;
      if (!last_writer) calls.close_input();
      in_ = UniqueFd();
    }
  }
  return true;
}

}  // namespace shoal::cli
