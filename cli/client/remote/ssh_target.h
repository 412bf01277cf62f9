// Reads the value of -H, and builds the command lines of ssh. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli {

// An empty user or port leaves the choice to ssh's configuration.
struct SshTarget {
  std::string user;
  std::string host;
  std::string port;
};

// Accepts ssh://[USER@]HOST[:PORT].
Result<SshTarget> parse_ssh_target(const std::string& url);

// Returns true for an absolute path in which ssh expands nothing and sees no separator.
bool is_plain_ssh_path(const std::string& path);

// The connection has these sockets in a private directory.
inline constexpr char kTunnelDaemonSocket[] = "/shoal.sock";
inline constexpr char kTunnelControlSocket[] = "/ssh";

// Returns the command that forwards the daemon's `socket`, and the Docker socket next to it.
std::vector<std::string> ssh_tunnel_command(const SshTarget& target, const std::string& directory,
                                            const std::string& socket, uint32_t timeout_seconds);
// Returns the command that forwards only the daemon's `socket`, to `path`.
std::vector<std::string> ssh_socket_command(const SshTarget& target, const std::string& path,
                                            const std::string& socket, uint32_t timeout_seconds);
// Returns the command that runs `program` on the host, through the connection in `directory`.
std::vector<std::string> ssh_session_command(const std::string& directory,
                                             const std::vector<std::string>& program);

}  // namespace shoal::cli
