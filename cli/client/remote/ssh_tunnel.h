// Runs a command against another host's daemon, for -H.
//
// One connection of the system's ssh forwards both of the daemon's sockets into a private
// directory. The command runs in a child process, and uses them as it would the local ones. The
// parent ends the command when the connection is lost, and ssh when the command ends.
//
// Thread rule: run_over_ssh() forks, so it must precede the start of any thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::cli {

struct Invocation;

// Returns the exit code of `command`, which gets the invocation with the forwarded socket.
Result<int> run_over_ssh(const Invocation& invocation,
                         const std::function<int(const Invocation&)>& command);

// One connection to the daemon's socket, through an ssh of its own, which ends with this object.
struct SshConnection {
  std::shared_ptr<void> ssh;
  UniqueFd socket;
};
// After sudo, ssh runs as the user who typed the command. No file remains once this has returned.
// The error is kUnavailable if a later attempt may succeed. Only the main thread may call it.
Result<SshConnection> connect_over_ssh(const Invocation& invocation,
                                       const std::function<bool()>& is_interrupted);

// Returns the directory of the forwarded sockets, or "" if the daemon is on this host.
const std::string& tunnel_directory();
inline bool is_remote() { return !tunnel_directory().empty(); }
// If this returns true, run_over_ssh() reports the error, and the command should not.
bool is_tunnel_lost();

}  // namespace shoal::cli
