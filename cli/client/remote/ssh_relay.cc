#include "cli/client/remote/ssh_relay.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <optional>
#include <thread>

#include "base/runtime/spawn.h"
#include "cli/client/remote/ssh_target.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/terminal/session.h"

namespace shoal::cli {
namespace {

constexpr int kRelayStartMs = 30'000;
constexpr int kRelayPulseMs = 200;
constexpr size_t kMaxRelayLineBytes = 4096;
// The user's shell may print lines of its own first.
constexpr int kMaxGreetingLines = 200;

std::string path_of_descriptor(int file) {
  return "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(file);
}

// Reads no byte beyond the line.
std::optional<std::string> read_relay_line(const UniqueFd& from) {
  std::string line;
  pollfd readable{from.get(), POLLIN, 0};
  for (char each = 0; line.size() < kMaxRelayLineBytes; line += each) {
    if (poll(&readable, 1, kRelayStartMs) <= 0 || read(from.get(), &each, 1) != 1) break;
    if (each == '\n') return line;
  }
  return std::nullopt;
}

}  // namespace

Result<SshRelay> start_ssh_relay(int input, const std::vector<std::string>& pipes) {
  std::vector<std::string> program = {"shoal", kSshRelayCommand};
  program.insert(program.end(), pipes.begin(), pipes.end());
  std::array<int, 2> output{-1, -1};
  std::array<int, 2> errors{-1, -1};
  const bool piped = pipe2(output.data(), O_CLOEXEC) == 0 && pipe2(errors.data(), O_CLOEXEC) == 0;
  pid_t pid = 0;
  const int error = !piped ? errno
                           : spawn_process({ssh_session_command(tunnel_directory(), program),
                                            {input, output[1], errors[1]}},
                                           pid);
  close(output[1]);
  close(errors[1]);
  SshRelay relay{"", UniqueFd(output[0]), UniqueFd(errors[0])};
  if (error != 0) return internal_error(std::string("cannot run ssh: ") + std::strerror(error));
  for (int lines = 0; lines < kMaxGreetingLines; ++lines) {
    const std::optional<std::string> line = read_relay_line(relay.output);
    if (!line) break;
    relay.input_path = *line;
    if (line->starts_with("/proc/")) return relay;
  }
  return unavailable("cannot relay the data on the daemon's host (" +
                     read_relay_line(relay.errors).value_or("no answer") +
                     "): this needs `shoal` 0.5.0 or later there");
}

int serve_ssh_relay(const std::vector<std::string>& pipes) {
  const std::string ready = path_of_descriptor(STDIN_FILENO) + "\n";
  if (pipes.size() != 3) {
    // Only a write shows ssh that the client has closed its end.
    for (std::string text = ready; write_waiting(STDOUT_FILENO, text); text = "\n") {
      poll(nullptr, 0, kRelayPulseMs);
    }
    return 0;
  }
  Result<Session> session = Session::open({pipes[0], pipes[1], pipes[2], false});
  if (!session) write_waiting(STDERR_FILENO, session.error().message + "\n");
  if (!session || !write_waiting(STDOUT_FILENO, ready)) return 1;
  std::thread([] {
    pollfd closed{STDOUT_FILENO, 0, 0};
    if (poll(&closed, 1, -1) > 0) _exit(0);
  }).detach();
  session->run({[] {}, {}});
  return 0;
}

Result<std::string> OfferedFile::open(UniqueFd file) {
  file_ = std::move(file);
  if (!is_remote()) return path_of_descriptor(file_.get());
  relay_ = SHOAL_TRY(start_ssh_relay(file_.get(), {}));
  return relay_.input_path;
}

}  // namespace shoal::cli
