#include "cli/client/services/port_forward.h"

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <future>
#include <thread>

#include "base/codec/unicode.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "cli/client/containers/node_answer.h"
#include "cli/client/containers/other_nodes.h"
#include "cli/client/services/exec_input.h"
#include "cli/client/services/socket_owner.h"
#include "model/task_exec_limits.h"
#include "proto/agent_exec.pb.h"

namespace shoal::cli {
namespace {

constexpr auto kForwardStepSeconds =
    static_cast<uint32_t>(manager::kTaskExecStepTimeout / std::chrono::seconds(1));
constexpr int kForwardRetryMs = 250;
// Only a keep-alive probe tells a client that has left from one that has merely stopped sending.
constexpr int kForwardKeepAliveSeconds = 30;

template <typename Value>
void set_socket_option(const UniqueFd& socket, int level, int name, Value value) {
  setsockopt(socket.get(), level, name, &value, sizeof value);
}

Result<agent::TaskExec> open_in_task(Client client, const PortForwardCommand& command,
                                     bool only_check) {
  agent::TaskExecRequest request;
  agent::TaskExecRequest::Start& start = *request.mutable_start();
  start.set_node(command.node);
  *(command.node.empty() ? start.mutable_target() : start.mutable_container()) = command.target;
  start.set_port(command.port);
  start.set_only_check(only_check);
  const auto started = client.call(kExecInTask, request, kForwardStepSeconds);
  if (started) return started->exec();
  return command.node.empty() ? started.error() : error_on_node(started.error(), command.node);
}

// Returns the node whose running container has this name. The daemon's own node comes first.
Result<std::string> node_of_container(Client& client, const std::string& name) {
  containers::InspectRequest own;
  own.set_container(name);
  const auto local = client.call(kInspectContainer, own);
  if (local && local->container().spec().name() == name && local->container().status().pid() != 0) {
    return std::string("self");
  }
  resources::FindContainersRequest request;
  resources::Filter& filter = *request.add_filters();
  filter.set_key("name");
  filter.set_value("\\Q" + name + "\\E");
  const ClusterContainers listed = SHOAL_TRY(list_on_all_nodes(client, request));
  std::vector<std::string> nodes;
  for (const ClusterContainers::Entry& each : listed.entries) {
    if (each.container.spec().name() == name) nodes.push_back(each.hostname);
  }
  if (nodes.size() == 1) return nodes.front();
  if (nodes.size() > 1) {
    std::ranges::sort(nodes);
    return invalid_argument(format("the nodes {} each run a container {}: choose one with --node",
                                   join(nodes, ", "), name));
  }
  const std::string failure = "no such service or running container: " + name;
  return listed.complete ? not_found(failure) : listed.complete.error().wrap(failure);
}

// A service comes before a container of the same name. An ID's prefix must not hide a container.
Result<PortForwardCommand> resolve_forward_target(Client& client, PortForwardCommand command) {
  Result<agent::TaskExec> exec = open_in_task(client, command, true);
  const bool is_unknown = !exec && exec.error().reason == ErrorReason::kNoSuchService;
  const bool is_prefix = exec && !command.target.starts_with(exec->service_name()) &&
                         command.target != exec->service_id();
  if (command.node.empty() && (is_unknown || is_prefix)) {
    const Result<std::string> node = node_of_container(client, command.target);
    if (!node && is_unknown) return node.error();
    if (node) {
      command.node = *node;
      exec = open_in_task(client, command, true);
    }
  }
  if (!exec) return exec.error();
  return command;
}

// After sudo, the port also serves the user who typed the command.
bool is_served_user(uid_t user) {
  if (user == 0 || user == geteuid()) return true;
  const char* const caller = std::getenv("SUDO_UID");
  return geteuid() == 0 && caller != nullptr && parse_number<uid_t>(caller) == user;
}

Status check_forwarded_client(const UniqueFd& socket) {
  const uid_t user = SHOAL_TRY(owner_of_peer(socket.get()));
  if (is_served_user(user)) return ok_status();
  return permission_denied(
      format("the client belongs to user {}, but a port on loopback serves only your user and root",
             user));
}

class ForwardedConnection {
 public:
  // Until the task has closed its side, closing the socket sends a reset. The client therefore
  // cannot take a truncated answer for a complete one, even if this program is killed.
  ForwardedConnection(Client client, UniqueFd socket)
      : client_(std::move(client)), socket_(std::move(socket)) {
    set_socket_option(socket_, SOL_SOCKET, SO_LINGER, linger{1, 0});
    set_socket_option(socket_, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_socket_option(socket_, IPPROTO_TCP, TCP_KEEPIDLE, kForwardKeepAliveSeconds);
    set_socket_option(socket_, IPPROTO_TCP, TCP_NODELAY, 1);
  }

  Status run(const PortForwardCommand& command) {
    if (command.local.ip.is_loopback()) SHOAL_TRY(check_forwarded_client(socket_));
    exec_ = SHOAL_TRY(open(command));
    auto input = std::async(std::launch::async, [this] { return copy_input(); });
    const Status output = copy_output();
    const bool stopped = ended_.exchange(true);
    shutdown(socket_.get(), SHUT_RD);
    return stopped ? input.get() : output;
  }

 private:
  bool client_left(int wait_ms) const {
    pollfd state{socket_.get(), 0, 0};
    return poll(&state, 1, wait_ms) > 0;
  }

  // The connection waits while its task is replaced, or a leader is elected.
  Result<agent::TaskExec> open(const PortForwardCommand& command) const {
    const auto deadline =
        std::chrono::steady_clock::now() + std::chrono::seconds(client_.timeout_seconds());
    while (true) {
      Result<agent::TaskExec> exec = open_in_task(client_, command, false);
      if (exec) return exec;
      const ErrorClass code = exec.error().code;
      const bool passes = code == ErrorClass::kNotFound || code == ErrorClass::kUnavailable ||
                          code == ErrorClass::kDeadlineExceeded ||
                          code == ErrorClass::kResourceExhausted;
      if (!passes || std::chrono::steady_clock::now() >= deadline || client_left(kForwardRetryMs)) {
        return exec;
      }
    }
  }

  Result<agent::TaskExecResponse> step(agent::TaskExecRequest& request) const {
    *request.mutable_exec() = exec_;
    return Client(client_).call(kExecInTask, request, kForwardStepSeconds);
  }

  // Returns false if the client has reset the connection.
  Result<bool> send_input() const {
    const bool is_complete =
        SHOAL_TRY(copy_exec_input(socket_, exec_input_steps(client_, exec_), ended_));
    if (!is_complete) return false;
    agent::TaskExecRequest request;
    request.mutable_write()->set_close_input(true);
    SHOAL_TRY(step(request));
    return true;
  }

  // A step that fails may have delivered its data or not, so the connection cannot continue.
  Status copy_input() {
    const Result<bool> sent = send_input();
    // After kNotFound, the task's last output may still be under way.
    if (sent ? *sent : sent.error().code == ErrorClass::kNotFound) return ok_status();
    if (ended_.exchange(true)) return ok_status();
    agent::TaskExecRequest request;
    request.mutable_stop();
    (void)step(request);
    return sent ? ok_status() : Status(sent.error());
  }

  // The daemon ends the connection when this stream ends.
  Status copy_output() const {
    Call call = SHOAL_TRY(Client(client_).open_stream(kFollowTaskExec, exec_));
    agent::TaskExecResponse chunk;
    bool closed = false;
    while (SHOAL_TRY(call.receive(chunk)) && !chunk.has_exit_code() && !ended_) {
      for (std::string_view rest = chunk.stdout(); !rest.empty();) {
        const ssize_t size = send(socket_.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
        if (size < 0) return ok_status();
        rest.remove_prefix(static_cast<size_t>(size));
      }
      if (chunk.output_closed()) {
        closed = true;
        set_socket_option(socket_, SOL_SOCKET, SO_LINGER, linger{0, 0});
        shutdown(socket_.get(), SHUT_WR);
      }
      if (!closed && client_left(0)) break;
    }
    return ok_status();
  }

  const Client client_;
  const UniqueFd socket_;
  agent::TaskExec exec_;
  std::atomic<bool> ended_ = false;
};

// Sets the port of `local` if it is 0.
Result<UniqueFd> listen_for_clients(HostPort& local) {
  UniqueFd listener(socket(local.ip.is_v4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  set_socket_option(listener, SOL_SOCKET, SO_REUSEADDR, 1);
  SocketAddress address = SocketAddress::of(local);
  if (bind(listener.get(), address.get(), address.size) != 0 ||
      listen(listener.get(), SOMAXCONN) != 0) {
    const int error = errno;
    return conflict("cannot listen on " + local.str() + ": " + std::strerror(error) +
                    (error == EADDRINUSE || error == EACCES
                         ? "; choose another local port with LOCAL:PORT"
                         : ""));
  }
  getsockname(listener.get(), address.get(), &address.size);
  local = address.host_port();
  return listener;
}

}  // namespace

Status forward_port(Client& client, const PortForwardCommand& typed) {
  const PortForwardCommand command = SHOAL_TRY(resolve_forward_target(client, typed));
  HostPort local = command.local;
  const UniqueFd listener = SHOAL_TRY(listen_for_clients(local));
  for (const int signal : {SIGINT, SIGTERM}) (void)std::signal(signal, [](int) { std::_Exit(0); });
  if (!local.ip.is_loopback()) {
    std::fprintf(stderr, "WARNING: every host that reaches %s can now connect to the container\n",
                 local.str().c_str());
  }
  std::printf("Forwarding %s to %s:%u\n", local.str().c_str(), escape_line(command.target).c_str(),
              unsigned{command.port});
  std::fflush(stdout);
  // Each thread serves one connection at a time. Further ones wait in the accept queue.
  const auto serve = [&] {
    while (true) {
      UniqueFd socket(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
      const bool accepted = socket.valid();
      const Status done = accepted ? ForwardedConnection(client, std::move(socket)).run(command)
                                   : Status(unavailable(std::strerror(errno)));
      if (done) continue;
      std::fprintf(stderr, "shoal: a connection failed: %s\n",
                   escape_line(done.error().message).c_str());
      if (!accepted) std::this_thread::sleep_for(manager::kTaskExecWait);
    }
  };
  std::array<std::jthread, manager::kMaxTaskConnectionsPerNode> threads;
  for (std::jthread& thread : threads) thread = std::jthread(serve);
  return ok_status();
}

}  // namespace shoal::cli
