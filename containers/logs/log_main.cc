// shoal-log DIRECTORY BYTESxFILES [--hook] writes a container's output to its log and to the
// attached clients (log_pipes.h). With 0 files, it keeps no log. logger_config.h has the settings
// of the log driver.
//
// Usually containerd's shim starts it, with the output on descriptor 3 and the errors on descriptor
// 4, and waits until it closes descriptor 5. However, the shim gives such a container no input
// unless it has a terminal. For that case the shim writes to named pipes, and runc starts this
// program as a createRuntime hook. In both cases it is a child of the shim and outlives shoald.
#include <fcntl.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/logs/log_clients.h"
#include "containers/logs/log_files.h"
#include "containers/logs/log_forwarder.h"
#include "containers/logs/log_pipes.h"
#include "containers/logs/logger_config.h"

namespace shoal::worker {
namespace {

constexpr size_t kReadBytes = 64U << 10;  // the default capacity of a pipe
constexpr int kStartWaitMs = 5000;        // The shim cleans up before it reports a failed start.
constexpr size_t kMaxFormattedBytes = 8U << 20;

// Receives shoald's commands, and the SIGTERM with which the shim announces the container's end.
// A SIGTERM from any other process is ignored. At a shutdown, systemd sends one to all processes,
// and a container whose logger has exited dies of SIGPIPE while it saves its data.
class Commands {
 public:
  explicit Commands(const std::string& io) {
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, nullptr);
    signals_ = UniqueFd(signalfd(-1, &term, SFD_NONBLOCK));
    mkfifo((io + kControlPipe).c_str(), 0600);
    control_ = open_named_pipe(io + kControlPipe, O_RDWR);
  }

  // Waits for one of `files` or for a command. After kQuitCommand it does not block.
  template <size_t N>
  bool wait(std::array<pollfd, N>& files, int timeout_ms = -1) {
    std::array<pollfd, N + 2> all{{{signals_.get(), POLLIN, 0}, {control_.get(), POLLIN, 0}}};
    std::copy(files.begin(), files.end(), all.begin() + 2);
    const int count = poll(all.data(), all.size(), quitting_ ? 0 : timeout_ms);
    std::copy(all.begin() + 2, all.end(), files.begin());
    signalfd_siginfo signal{};
    const bool signalled = all[0].revents != 0 && read(signals_.get(), &signal, sizeof signal) > 0;
    if (signalled && signal.ssi_pid == parent_) take(kQuitCommand);
    char command = 0;
    if (all[1].revents != 0 && read(control_.get(), &command, 1) > 0) take(command);
    return count != 0;
  }

  // Returns false if the output is only runc's report of a failed start. The shoald of 0.1.0 sends
  // no commands.
  bool wait_for_start() {
    std::array<pollfd, 0> none{};
    if (!std::exchange(decided_, true) && control_.valid()) wait(none, kStartWaitMs);
    return !aborted_;
  }

  bool wait_for_room(int pipe) {
    if (draining_) return false;
    std::array<pollfd, 1> room{{{pipe, POLLOUT, 0}}};
    wait(room);
    return true;
  }

 private:
  void take(char command) {
    decided_ = true;
    aborted_ = aborted_ || command == kAbortCommand;
    quitting_ = quitting_ || aborted_ || command == kQuitCommand;
    draining_ = draining_ || quitting_ || command == kDrainCommand;
  }

  // It is read at the start, because an orphan's parent is systemd.
  const uint32_t parent_ = static_cast<uint32_t>(getppid());
  UniqueFd signals_;
  UniqueFd control_;
  bool decided_ = false;
  bool aborted_ = false;
  bool draining_ = false;
  bool quitting_ = false;
};

// Returns a pidfd of the container's process, whose state runc writes to a hook's input.
UniqueFd open_container_process() {
  const Result<std::string> state = read_all(STDIN_FILENO, "standard input", SIZE_MAX);
  constexpr std::string_view kKey = "\"pid\":";
  const size_t at = state ? state->find(kKey) : std::string::npos;
  if (at == std::string::npos) return {};
  const long pid = leading_number<long>(trim(state->substr(at + kKey.size()))).value_or(0);
  return UniqueFd(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
}

// runc waits until a hook has exited and closed its output. Only the child returns.
void leave_runc() {
  const pid_t child = fork();
  if (child != 0) _exit(child < 0 ? 1 : 0);
  setsid();
  const UniqueFd null(open("/dev/null", O_RDWR));
  for (const int file : {0, 1, 2}) dup2(null.get(), file);
}

WallTime now() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::duration_cast<Duration>(since).count()};
}

// An older shoald writes no such file.
LoggerConfig read_config(const std::string& path) {
  const Result<std::string> text = read_file(path, SIZE_MAX);
  return LoggerConfig::parse(text ? *text : "");
}

// Writes the output to the log, and hands it to the forwarder.
class LogOutput {
 public:
  LogOutput(const std::string& directory, LogBounds bounds, const LoggerConfig& config) {
    const std::string& json_path = config["json-path"];
    bounds.compress = config.number("compress") != 0;
    if (bounds.files > 0) log_.emplace(json_path.empty() ? directory + "/log" : json_path, bounds);
    if (!config["transport"].empty()) forwarder_.emplace(directory, config);
    if (json_path.empty()) return;
    splitters_ = {LineSplitter(false, config.attributes), LineSplitter(true, config.attributes)};
    // Every line repeats the attributes, and every byte may be a line.
    slice_bytes_ = 1 + kMaxFormattedBytes / (json_members(config.attributes).size() + 100);
  }

  void start_forwarder() {
    if (forwarder_) forwarder_->start();
  }

  void add(size_t stream, std::string_view text) {
    if (!log_ && !forwarder_) return;
    for (size_t at = 0; at < text.size(); at += slice_bytes_) {
      splitters_[stream].append(lines_, now(), text.substr(at, slice_bytes_));
      flush();
    }
  }

  void finish() {
    for (LineSplitter& splitter : splitters_) splitter.finish(lines_, now());
    flush();
  }

 private:
  void flush() {
    if (log_) log_->write(lines_);
    if (forwarder_ && !lines_.empty()) forwarder_->add(lines_);
    lines_.clear();
  }

  std::optional<LogWriter> log_;
  std::optional<LogForwarder> forwarder_;
  std::array<LineSplitter, 2> splitters_ = {LineSplitter(false), LineSplitter(true)};
  size_t slice_bytes_ = kReadBytes;
  std::string lines_;
};

int run(const std::string& directory, const char* bounds, bool is_hook) {
  unsigned long long bytes = 0;
  unsigned files = 0;
  if (std::sscanf(bounds, "%llux%u", &bytes, &files) != 2) return 2;
  for (const int ignored : {SIGPIPE, SIGHUP, SIGINT}) std::signal(ignored, SIG_IGN);
  const std::string io = directory + "/../io/";
  Commands commands(io);
  LogOutput log(directory, {bytes, files}, read_config(io + kLoggerConfigFile));
  AttachedClients clients(io + kAttachedDirectory,
                          [&commands](int pipe) { return commands.wait_for_room(pipe); });

  const UniqueFd out = is_hook ? open_named_pipe(io + kHookStdoutPipe, O_RDONLY) : UniqueFd(3);
  const UniqueFd err = is_hook ? open_named_pipe(io + kHookStderrPipe, O_RDONLY) : UniqueFd(4);
  if (fcntl(out.get(), F_SETFL, O_NONBLOCK) != 0 || fcntl(err.get(), F_SETFL, O_NONBLOCK) != 0) {
    std::perror("shoal-log: cannot open the container's output");
    return 1;
  }
  // A process that has closed its output may still read input, so its clients stay attached.
  const UniqueFd process = is_hook ? open_container_process() : UniqueFd();
  // The shim closes a terminal when its input ends, so that input always has a writer.
  const UniqueFd terminal_input = is_hook ? UniqueFd() : open_named_pipe(io + kStdinPipe, O_RDWR);
  if (is_hook) {
    leave_runc();
  } else {
    close(5);
  }
  log.start_forwarder();

  std::array<pollfd, 3> ready{
      {{out.get(), POLLIN, 0}, {err.get(), POLLIN, 0}, {process.get(), POLLIN, 0}}};
  std::array<char, kReadBytes> chunk;
  // A process that inherited the pipes may keep them open for ever, hence kQuitCommand.
  while ((ready[0].fd >= 0 || ready[1].fd >= 0 || ready[2].fd >= 0) && commands.wait(ready)) {
    if (ready[2].revents != 0) ready[2].fd = -1;
    for (size_t i = 0; i < 2; ++i) {
      if (ready[i].revents == 0) continue;
      const ssize_t size = read(ready[i].fd, chunk.data(), chunk.size());
      if (size == 0 || (size < 0 && errno != EINTR && errno != EAGAIN)) ready[i].fd = -1;
      if (size <= 0 || !commands.wait_for_start()) continue;
      const std::string_view text(chunk.data(), static_cast<size_t>(size));
      log.add(i, text);
      clients.send(i == 1, text);
    }
  }
  log.finish();
  clients.scan();  // Clients notice the end only when a writer closes their pipes.
  return 0;
}

}  // namespace
}  // namespace shoal::worker

int main(int argc, char** argv) {
  const bool is_hook = argc == 4 && std::string_view(argv[3]) == shoal::worker::kLoggerHookFlag;
  if (argc == 3 || is_hook) return shoal::worker::run(argv[1], argv[2], is_hook);
  std::fputs(
      "usage: shoal-log DIRECTORY BYTESxFILES\n"
      "containerd starts this program with file descriptors 3, 4 and 5.\n"
      "To read a container's output, run `shoal logs`.\n",
      stderr);
  return 2;
}
