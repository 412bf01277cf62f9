#include "cli/client/remote/ssh_tunnel.h"

#include <grp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <filesystem>
#include <optional>
#include <random>

#include "base/types/format.h"
#include "base/types/number.h"
#include "cli/client/client.h"
#include "cli/client/remote/ssh_target.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {
namespace {

// A user may have to confirm a host key and type a password.
constexpr std::chrono::minutes kSshLoginTimeout(2);
constexpr timespec kSshLoginPoll{0, 10'000'000};
// These two are a shell's exit codes.
constexpr int kSshNotInstalled = 127;
constexpr int kSignalExitBase = 128;

std::string forwarded_directory;

// A child process that ends with this object, or with this process.
class TunnelChild {
 public:
  TunnelChild() = default;
  TunnelChild(const TunnelChild&) = delete;
  TunnelChild& operator=(const TunnelChild&) = delete;
  ~TunnelChild() {
    if (pid_ <= 0 || code()) return;
    send(SIGTERM);
    // ssh first stops its ProxyCommand.
    for (int polls = 0; polls < 100 && !code(); ++polls) nanosleep(&kSshLoginPoll, nullptr);
    send(SIGKILL);
  }

  Status start(const sigset_t& mask, const std::function<int()>& body) {
    const pid_t parent = getpid();
    pid_ = fork();
    if (pid_ < 0) return internal_error(std::string("cannot fork: ") + std::strerror(errno));
    if (pid_ > 0) return ok_status();
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    sigprocmask(SIG_SETMASK, &mask, nullptr);
    const int result = getppid() == parent ? body() : 1;
    std::fflush(nullptr);
    _exit(result);
  }

  void send(int signal) {
    if (!code()) kill(pid_, signal);
  }

  // Returns nothing while the process runs.
  std::optional<int> code() {
    int status = 0;
    if (!code_ && waitpid(pid_, &status, WNOHANG) == pid_) {
      code_ = WIFEXITED(status) ? WEXITSTATUS(status) : kSignalExitBase + WTERMSIG(status);
    }
    return code_;
  }

 private:
  pid_t pid_ = 0;
  std::optional<int> code_;
};

int exec_ssh(std::vector<std::string> words) {
  // After Ctrl-C, a command may need the connection to stop its containers.
  for (const int signal : {SIGINT, SIGQUIT}) std::signal(signal, SIG_IGN);
  dup2(STDERR_FILENO, STDOUT_FILENO);
  std::vector<char*> argv(words.size() + 1);
  std::ranges::transform(words, argv.begin(), [](std::string& word) { return word.data(); });
  execvp("ssh", argv.data());
  return kSshNotInstalled;
}

// Fails if ssh has ended, or has used up its time for the login.
Status check_login(TunnelChild& ssh, const Invocation& invocation,
                   std::chrono::steady_clock::time_point start) {
  const std::string failure = "cannot connect to " + invocation.host + ": ";
  if (ssh.code() == kSshNotInstalled) {
    return not_found(failure + "ssh is not installed; install openssh-client");
  }
  const auto timeout = kSshLoginTimeout + std::chrono::seconds(invocation.timeout_seconds);
  if (!ssh.code() && std::chrono::steady_clock::now() <= start + timeout) return ok_status();
  return unavailable(failure + "ssh did not log in; check that `ssh " + invocation.host +
                     " true` works");
}

UniqueFd connect_to_ssh_socket(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  UniqueFd out(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (connect(out.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return {};
  return out;
}

std::optional<uint32_t> id_from_sudo(const char* variable) {
  const char* const value = getenv(variable);
  return value == nullptr ? std::nullopt : parse_number<uint32_t>(value);
}

class SshTunnel {
 public:
  explicit SshTunnel(const Invocation& invocation) : invocation_(invocation) {
    std::signal(SIGCHLD, SIG_DFL);
    sigemptyset(&awaited_);
    for (const int signal : {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM}) {
      sigaddset(&awaited_, signal);
    }
    sigprocmask(SIG_BLOCK, &awaited_, &original_mask_);
  }

  Status open(const SshTarget& target) {
    SHOAL_TRY(ssh_.start(original_mask_, [&] {
      return exec_ssh(ssh_tunnel_command(target, forwarded_directory, invocation_.socket,
                                         invocation_.timeout_seconds));
    }));
    const auto start = std::chrono::steady_clock::now();
    // ssh creates its control socket after the forwarded ones.
    while (is_tunnel_lost()) {
      SHOAL_TRY(check_login(ssh_, invocation_, start));
      const int signal = sigtimedwait(&awaited_, nullptr, &kSshLoginPoll);
      if (signal > 0 && signal != SIGCHLD) {
        return unavailable("cannot connect to " + invocation_.host + ": interrupted");
      }
    }
    return ok_status();
  }

  Result<int> run(const std::function<int(const Invocation&)>& command) {
    Invocation forwarded = invocation_;
    forwarded.socket = forwarded_directory + kTunnelDaemonSocket;
    // ssh accepts every connection, and closes it if sshd cannot open the socket.
    const int probed = SHOAL_TRY(supervise([&] {
      const auto status = Client(forwarded.socket, forwarded.timeout_seconds).call(kStatus, {});
      return !status && status.error().code == ErrorClass::kDeadlineExceeded ? 1 : 0;
    }));
    if (probed == 0) return supervise([&] { return command(forwarded); });
    if (probed != 1) return probed;
    return unavailable("cannot reach the Shoal daemon at " + invocation_.socket + " on " +
                       invocation_.host +
                       ": check that shoald runs there, that the user is in the group \"shoal\", "
                       "and that sshd permits forwarding for this key");
  }

 private:
  Result<int> supervise(const std::function<int()>& body) {
    termios terminal{};
    const bool has_terminal = tcgetattr(STDIN_FILENO, &terminal) == 0;
    TunnelChild child;
    SHOAL_TRY(child.start(original_mask_, body));
    bool was_signaled = false;
    while (!child.code() && !ssh_.code()) {
      siginfo_t info{};
      const int signal = sigwaitinfo(&awaited_, &info);
      if (signal <= 0 || signal == SIGCHLD) continue;
      was_signaled = was_signaled || signal == SIGTERM || signal == SIGHUP;
      // The terminal sends the signals of its keys to the child too.
      if (info.si_code != SI_KERNEL || signal == SIGHUP) child.send(signal);
    }
    // A signal for the whole process group also ends ssh.
    if (was_signaled || !is_tunnel_lost()) return child.code().value_or(kSignalExitBase + SIGTERM);
    child.send(SIGKILL);
    if (has_terminal && tcgetpgrp(STDIN_FILENO) == getpgrp()) {
      tcsetattr(STDIN_FILENO, TCSANOW, &terminal);
    }
    return unavailable("the connection to " + invocation_.host + " was lost: " +
                       (std::holds_alternative<DeployCommand>(invocation_.command)
                            ? "updates that have begun continue; run the command again to finish "
                              "the deployment"
                            : "the command may or may not have taken effect"));
  }

  const Invocation& invocation_;
  sigset_t awaited_{};
  sigset_t original_mask_{};
  TunnelChild ssh_;
};

Status check_runs_remotely(const Invocation& invocation) {
  if (invocation.verb == "migrate" || invocation.verb == "bugreport") {
    return invalid_argument("`shoal " + invocation.verb +
                            "` examines the host that it runs on, so it does not work with -H: "
                            "run it after `ssh " +
                            invocation.host + "`");
  }
  if (is_plain_ssh_path(invocation.socket)) return ok_status();
  return invalid_argument("with -H, --socket needs an absolute path without special characters");
}

}  // namespace

Result<int> run_over_ssh(const Invocation& invocation,
                         const std::function<int(const Invocation&)>& command) {
  // A socket's path has at most 107 bytes, and ssh adds a suffix of its own.
  constexpr size_t kMaxParentBytes = 60;
  const SshTarget target = SHOAL_TRY(parse_ssh_target(invocation.host));
  SHOAL_TRY(check_runs_remotely(invocation));
  const char* const variable = getenv("TMPDIR");
  std::string parent = variable == nullptr ? "" : variable;
  if (!is_plain_ssh_path(parent) || parent.size() > kMaxParentBytes) parent = "/tmp";
  SshTunnel tunnel(invocation);
  forwarded_directory = parent + "/shoal-ssh-XXXXXX";
  if (mkdtemp(forwarded_directory.data()) == nullptr) {
    return internal_error("cannot create a directory in " + parent + ": " + std::strerror(errno));
  }
  const Status opened = tunnel.open(target);
  Result<int> code = opened ? tunnel.run(command) : Result<int>(opened.error());
  std::error_code ignored;
  std::filesystem::remove_all(forwarded_directory, ignored);
  return code;
}

Result<SshConnection> connect_over_ssh(const Invocation& invocation,
                                       const std::function<bool()>& is_interrupted) {
  const SshTarget target = SHOAL_TRY(parse_ssh_target(invocation.host));
  SHOAL_TRY(check_runs_remotely(invocation));
  const uid_t user = id_from_sudo("SUDO_UID").value_or(geteuid());
  const gid_t group = id_from_sudo("SUDO_GID").value_or(getegid());
  // A directory would outlast a command that is killed during the login. ssh binds only after it.
  std::random_device random;
  const std::string path = format("/tmp/shoal-ssh-{:x}{:x}", random(), random());
  const auto ssh = std::make_shared<TunnelChild>();
  sigset_t none;
  sigemptyset(&none);
  (void)std::signal(SIGCHLD, SIG_DFL);
  SHOAL_TRY(ssh->start(none, [&, parent = getpid()] {
    if (user != geteuid()) {
      if (setgroups(0, nullptr) != 0 || setgid(group) != 0 || setuid(user) != 0) return 1;
      unsetenv("HOME");
      prctl(PR_SET_PDEATHSIG, SIGKILL);  // The change of the user has cleared it.
    }
    if (getppid() != parent) return 1;
    return exec_ssh(
        ssh_socket_command(target, path, invocation.socket, invocation.timeout_seconds));
  }));
  const auto start = std::chrono::steady_clock::now();
  UniqueFd connection;
  Status waiting;
  while (waiting && !connection.valid()) {
    nanosleep(&kSshLoginPoll, nullptr);
    waiting = is_interrupted() ? Status(unavailable("interrupted"))
                               : check_login(*ssh, invocation, start);
    connection = connect_to_ssh_socket(path);
  }
  unlink(path.c_str());
  if (!waiting && user != geteuid() && getenv("SSH_AUTH_SOCK") == nullptr) {
    return Error(waiting.error().code,
                 waiting.error().message +
                     "; if an agent holds your key, use `sudo --preserve-env=SSH_AUTH_SOCK`");
  }
  SHOAL_TRY(waiting);
  // Other users see the path in ssh's arguments, and could bind it first.
  ucred peer{};
  socklen_t size = sizeof peer;
  if (getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
      peer.uid != user) {
    return permission_denied(format("user {} has taken the socket {} of ssh", peer.uid, path));
  }
  return SshConnection{ssh, std::move(connection)};
}

const std::string& tunnel_directory() { return forwarded_directory; }

bool is_tunnel_lost() {
  if (!is_remote()) return false;
  const UniqueFd probe = connect_to_ssh_socket(forwarded_directory + kTunnelControlSocket);
  if (!probe.valid()) return true;
  const timeval timeout{1, 0};
  setsockopt(probe.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  // ssh greets each client, unless it is about to exit.
  char greeting = 0;
  const ssize_t size = recv(probe.get(), &greeting, 1, 0);
  return size == 0 || (size < 0 && errno == ECONNRESET);
}

}  // namespace shoal::cli
