#include "cli/client/remote/ssh_target.h"

#include <algorithm>
#include <cctype>

#include "base/types/number.h"

namespace shoal::cli {
namespace {

// ssh passes names to the shell of a ProxyCommand, and takes a leading dash for an option.
bool is_plain_ssh_word(const std::string& word, std::string_view punctuation) {
  return !word.empty() && word.front() != '-' && std::ranges::all_of(word, [&](char each) {
    return std::isalnum(static_cast<unsigned char>(each)) != 0 ||
           punctuation.find(each) != std::string_view::npos;
  });
}

bool is_ssh_port(const std::string& text) { return parse_number<uint16_t>(text).value_or(0) != 0; }

std::vector<std::string> ssh_forwarding_command(const SshTarget& target, uint32_t timeout_seconds,
                                                const std::vector<std::string>& options) {
  // ssh gives up after four intervals, which is before a call times out.
  const uint32_t interval = std::max(timeout_seconds / 5, 1U);
  std::vector<std::string> words = {"ssh",
                                    "-NTax",
                                    "-oControlPersist=no",
                                    "-oClearAllForwardings=no",
                                    "-oConnectTimeout=" + std::to_string(timeout_seconds),
                                    "-oServerAliveInterval=" + std::to_string(interval),
                                    "-oServerAliveCountMax=3"};
  words.insert(words.end(), options.begin(), options.end());
  if (!target.user.empty()) words.push_back("-l" + target.user);
  if (!target.port.empty()) words.push_back("-p" + target.port);
  words.insert(words.end(), {"--", target.host});
  return words;
}

}  // namespace

Result<SshTarget> parse_ssh_target(const std::string& url) {
  constexpr std::string_view kScheme = "ssh://";
  // The value is not quoted, because it may hold a password.
  const auto invalid = [](const std::string& why) {
    return invalid_argument("invalid value for -H: " + why + "; expected ssh://[USER@]HOST[:PORT]");
  };
  if (!url.starts_with(kScheme)) return invalid("only SSH reaches another host's daemon");
  std::string rest = url.substr(kScheme.size());
  if (rest.ends_with('/')) rest.pop_back();
  if (rest.find('/') != std::string::npos) return invalid("a socket's path belongs in --socket");
  SshTarget target;
  if (const size_t end = rest.rfind('@'); end != std::string::npos) {
    target.user = rest.substr(0, end);
    rest.erase(0, end + 1);
    if (!is_plain_ssh_word(target.user, "._-@+")) return invalid("the user name is not valid");
  }
  if (const size_t colon = rest.rfind(':'); colon != std::string::npos && !rest.ends_with(']')) {
    target.port = rest.substr(colon + 1);
    rest.resize(colon);
    if (!is_ssh_port(target.port)) return invalid("the port is not between 1 and 65535");
  }
  const bool is_ipv6 = rest.starts_with('[') && rest.ends_with(']');
  target.host = is_ipv6 ? rest.substr(1, rest.size() - 2) : rest;
  if (is_plain_ssh_word(target.host, is_ipv6 ? ".:%" : "._-")) return target;
  return invalid("the host is not a name, an IPv4 address, or an IPv6 address in brackets");
}

bool is_plain_ssh_path(const std::string& path) {
  return path.starts_with('/') && is_plain_ssh_word(path, "/._-+@");
}

std::vector<std::string> ssh_tunnel_command(const SshTarget& target, const std::string& directory,
                                            const std::string& socket, uint32_t timeout_seconds) {
  const std::string docker_socket = socket.substr(0, socket.rfind('/')) + "/docker.sock";
  return ssh_forwarding_command(
      target, timeout_seconds,
      {"-oControlMaster=yes", "-oControlPath=" + directory + kTunnelControlSocket,
       "-L" + directory + kTunnelDaemonSocket + ":" + socket,
       "-L" + directory + "/docker.sock:" + docker_socket});
}

std::vector<std::string> ssh_socket_command(const SshTarget& target, const std::string& path,
                                            const std::string& socket, uint32_t timeout_seconds) {
  return ssh_forwarding_command(
      target, timeout_seconds,
      {"-oControlPath=none", "-oStreamLocalBindMask=0177", "-L" + path + ":" + socket});
}

std::vector<std::string> ssh_session_command(const std::string& directory,
                                             const std::vector<std::string>& program) {
  std::string script = "exec";
  for (const std::string& word : program) {
    script += " '";
    for (const char each : word) script += each == '\'' ? "'\\''" : std::string(1, each);
    script += '\'';
  }
  // The proxy keeps ssh from connecting by itself if the connection has ended.
  return {"ssh",
          "-T",
          "-F/dev/null",
          "-oProxyCommand=false",
          "-S" + directory + kTunnelControlSocket,
          "tunnel",
          script};
}

}  // namespace shoal::cli
