// The named pipes in a container's directory io/, which shoald, shoal-log and clients share.
//
//     stdin               the container's input, which clients write and the shim reads
//     attached/NAME.out   a copy of the output for one client, which shoal-log writes
//     attached/NAME.err
//     pipe.out, pipe.err  from the shim to shoal-log, if shoal-log was started as an OCI hook
//     ../log-control      from shoald to shoal-log, which reads it as long as it runs
//
// shoal-log outlives an upgrade, so these names and commands must not change. The shoal-log of
// 0.1.0 has no control pipe, and drops the output that a client does not read in time.
#pragma once

#include <string>

#include "base/runtime/unique_fd.h"

namespace shoal::worker {

inline constexpr char kStdinPipe[] = "stdin";
inline constexpr char kAttachedDirectory[] = "attached";
inline constexpr char kHookStdoutPipe[] = "pipe.out";
inline constexpr char kHookStderrPipe[] = "pipe.err";
// 0.1.0 connected an interactive container to these pipes directly, without shoal-log.
inline constexpr char kDirectStdoutPipe[] = "stdout";
inline constexpr char kDirectStderrPipe[] = "stderr";
inline constexpr char kControlPipe[] = "../log-control";
inline constexpr char kLoggerHookFlag[] = "--hook";

// runc writes its own errors to the container's stderr. So shoal-log holds the first output back,
// for at most five seconds, until shoald reports whether the container starts.
inline constexpr char kStartCommand = 's';
inline constexpr char kAbortCommand = 'a';
// The container has exited, so shoal-log must stop waiting for slow clients.
inline constexpr char kDrainCommand = 'd';
// The shim has copied everything, so shoal-log must exit when it has nothing more to read.
inline constexpr char kQuitCommand = 'q';

// Opens a pipe without blocking. `access` is O_RDONLY, O_WRONLY or O_RDWR.
UniqueFd open_named_pipe(const std::string& path, int access);

// Doubles the capacity of a pipe, up to 16 MiB. It returns false if the pipe cannot grow.
bool grow_pipe(int pipe);

// Unlinks a pipe and ends the input of its readers, even if it never had a writer.
void hang_up_pipe(const std::string& path);
bool pipe_exists(const std::string& path);

// shoald's end of the control pipe. It does nothing if no shoal-log listens.
class LoggerControl {
 public:
  // `io` ends with a slash.
  explicit LoggerControl(const std::string& io);

  void send(char command);
  // Sends kQuitCommand or kAbortCommand, and waits for at most two seconds until shoal-log exits.
  void finish(char command);

 private:
  UniqueFd pipe_;
};

}  // namespace shoal::worker
