#include "base/runtime/program.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "base/runtime/spawn.h"
#include "base/runtime/unique_fd.h"

namespace shoal {
namespace {

constexpr size_t kMostOutput = 4U << 20;
constexpr int kLookMs = 200;  // how soon a stop is seen
constexpr size_t kToldText = 1000;
constexpr int kFirstInput = 3;  // the descriptor after stderr

struct Pipe {
  UniqueFd read;
  UniqueFd write;

  static Result<Pipe> make() {
    std::array<int, 2> ends{};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) {
      return internal_error(std::string("cannot create a pipe: ") + std::strerror(errno));
    }
    return Pipe{UniqueFd(ends[0]), UniqueFd(ends[1])};
  }
};

// False at the end.
bool take(int from, std::string& to) {
  std::array<char, 16384> piece{};
  const ssize_t size = read(from, piece.data(), piece.size());
  if (size <= 0) return size < 0 && errno == EINTR;
  if (to.size() < kMostOutput) to.append(piece.data(), static_cast<size_t>(size));
  return true;
}

// What programs say last is why they failed. Those written in Go say it as time="..." msg="...".
std::string last_line(std::string text) {
  while (!text.empty() && text.back() == '\n') text.pop_back();
  text = text.substr(text.rfind('\n') + 1);
  constexpr std::string_view kMessage = " msg=\"";
  if (const size_t at = text.find(kMessage); at != text.npos && text.back() == '"') {
    text = text.substr(at + kMessage.size(), text.size() - at - kMessage.size() - 1);
    for (size_t i = 0; (i = text.find("\\\"", i)) != text.npos; ++i) text.erase(i, 1);
  }
  return text.size() > kToldText ? "..." + text.substr(text.size() - kToldText) : text;
}

// Searches the whole lines from `seen` on, and advances `seen`. A fatal line becomes the last one.
bool ends_at_fatal_line(std::string& complaint, size_t& seen, const ProgramOptions& options) {
  if (!options.is_fatal) return false;
  for (size_t end = 0; (end = complaint.find('\n', seen)) != complaint.npos; seen = end + 1) {
    if (!options.is_fatal(std::string_view(complaint).substr(seen, end - seen))) continue;
    complaint.resize(end);
    return true;
  }
  return false;
}

Result<UniqueFd> memory_file(const std::string& content) {
  UniqueFd file(memfd_create("input", MFD_CLOEXEC));
  if (file.valid() &&
      pwrite(file.get(), content.data(), content.size(), 0) == std::ssize(content)) {
    return file;
  }
  return internal_error(std::string("cannot create an in-memory file: ") + std::strerror(errno));
}

Result<pid_t> start(const std::vector<std::string>& arguments, int out, int err,
                    const ProgramOptions& wanted) {
  SpawnOptions options{arguments, {SpawnOptions::kDevNull, out, err}};
  std::vector<UniqueFd> inputs;
  for (const std::string& content : wanted.inputs) {
    inputs.push_back(SHOAL_TRY(memory_file(content)));
    options.descriptors.push_back(inputs.back().get());
  }
  for (const int descriptor : wanted.inherited) options.descriptors.push_back(descriptor);
  pid_t pid = 0;
  const int error = spawn_process(std::move(options), pid);
  if (error == 0) return pid;
  if (error == ENOENT) {
    return not_found(arguments[0] + " is not installed: `apt-get install " + arguments[0] + "`");
  }
  return internal_error("cannot start " + arguments[0] + ": " + std::strerror(error));
}

}  // namespace

std::string ProgramOptions::add_input(std::string content) {
  inputs.push_back(std::move(content));
  return "/proc/self/fd/" + std::to_string(kFirstInput + inputs.size() - 1);
}

Result<std::string> run_program(const std::vector<std::string>& arguments, Duration time,
                                const std::stop_token& stop, const ProgramOptions& options) {
  Pipe out = SHOAL_TRY(Pipe::make());
  Pipe err = SHOAL_TRY(Pipe::make());
  const pid_t pid = SHOAL_TRY(start(arguments, out.write.get(), err.write.get(), options));
  out.write = UniqueFd();
  err.write = UniqueFd();
  std::string printed;
  std::string complaint;
  const auto end = std::chrono::steady_clock::now() + time;
  bool late = false;
  bool fatal = false;
  size_t seen = 0;
  std::array<pollfd, 2> ends{{{out.read.get(), POLLIN, 0}, {err.read.get(), POLLIN, 0}}};
  while (!late && !fatal && (ends[0].fd >= 0 || ends[1].fd >= 0)) {
    poll(ends.data(), ends.size(), kLookMs);
    const size_t forwarded = complaint.size();
    if (ends[0].revents != 0 && !take(ends[0].fd, printed)) ends[0].fd = -1;
    if (ends[1].revents != 0 && !take(ends[1].fd, complaint)) ends[1].fd = -1;
    if (options.on_output) {
      printed.append(complaint, forwarded);
      if (!printed.empty()) options.on_output(std::exchange(printed, {}));
      complaint.erase(0, complaint.size() - std::min(complaint.size(), 2 * kToldText));
    }
    fatal = ends_at_fatal_line(complaint, seen, options);
    late = stop.stop_requested() || std::chrono::steady_clock::now() > end ||
           (options.keep_going && !options.keep_going());
  }
  if (late || fatal) kill(pid, SIGKILL);
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (stop.stop_requested()) return unavailable("shoald is stopping: try again when it runs");
  if (late) return deadline_exceeded(arguments[0] + " timed out and was killed");
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return printed;
  return internal_error((options.name.empty() ? arguments[0] : options.name) + ": " +
                        last_line(complaint));
}

}  // namespace shoal
