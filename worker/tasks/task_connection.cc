#include "worker/tasks/task_connection.h"

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <condition_variable>
#include <cstring>
#include <mutex>

#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"
#include "model/task_exec_limits.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {
namespace {

constexpr Duration kServerStartTime = std::chrono::seconds(10);

bool await_socket(const UniqueFd& socket, int16_t event) {
  pollfd state{socket.get(), event, 0};
  return poll(&state, 1, manager::kTaskExecWait / std::chrono::milliseconds(1)) > 0;
}

// With this option, closing the socket sends a reset, also when the daemon dies.
void reset_on_close(const UniqueFd& socket, bool reset) {
  const linger option{reset ? 1 : 0, 0};
  setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &option, sizeof option);
}

class TaskConnection final : public TaskChannel {
 public:
  explicit TaskConnection(UniqueFd socket) : socket_(std::move(socket)) {
    const int on = 1;
    setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    reset_on_close(socket_, true);
  }

  agent::TaskExecResponse read() override {
    agent::TaskExecResponse response;
    if (std::unique_lock lock(mutex_); output_closed_) {
      changed_.wait_for(lock, manager::kTaskExecWait, [this] { return input_closed_ || broken_; });
      if (input_closed_ || broken_) response.set_exit_code(broken_ ? 1 : 0);
      return response;
    }
    if (!await_socket(socket_, POLLIN)) return response;
    std::string& chunk = *response.mutable_stdout();
    chunk.resize(manager::kTaskExecChunk);
    const std::lock_guard lock(mutex_);
    const ssize_t size = recv(socket_.get(), chunk.data(), chunk.size(), 0);
    const bool failed = size < 0 && errno != EAGAIN && errno != EINTR;
    chunk.resize(size > 0 ? static_cast<size_t>(size) : 0);
    if (failed || (size == 0 && broken_)) {
      response.set_exit_code(1);
    } else if (size == 0) {
      output_closed_ = true;
      response.set_output_closed(true);
    }
    return response;
  }

  Result<uint32_t> write(const agent::TaskExecRequest::Write& request) override {
    if (request.close_input()) {
      const std::lock_guard lock(mutex_);
      reset_on_close(socket_, false);
      shutdown(socket_.get(), SHUT_WR);
      input_closed_ = true;
      changed_.notify_all();
    }
    const std::string& input = request.input();
    if (input.empty() || !await_socket(socket_, POLLOUT)) return 0U;
    // Only one call on a socket sees its reset, so read() must learn of it from here.
    const std::lock_guard lock(mutex_);
    const ssize_t size = send(socket_.get(), input.data(), input.size(), MSG_NOSIGNAL);
    if (size >= 0) return static_cast<uint32_t>(size);
    if (errno == EAGAIN || errno == EINTR) return 0U;
    broken_ = true;
    changed_.notify_all();
    return not_found("the task has closed the connection");
  }

  void detach() override { hang_up(); }

  std::optional<int32_t> hang_up() override {
    const std::lock_guard lock(mutex_);
    broken_ = true;
    shutdown(socket_.get(), SHUT_RD);  // This wakes read(), and sends nothing.
    changed_.notify_all();
    return 1;
  }

 private:
  const UniqueFd socket_;  // It does not block.
  std::mutex mutex_;       // guards the members below
  std::condition_variable changed_;
  bool input_closed_ = false;
  bool output_closed_ = false;
  bool broken_ = false;
};

// Returns 0 or an errno.
int connect_stream(const HostPort& to, UniqueFd& out) {
  out = UniqueFd(
      socket(to.ip.is_v4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  SocketAddress address = SocketAddress::of(to);
  if (!out.valid()) return errno;
  if (connect(out.get(), address.get(), address.size) != 0 && errno != EINPROGRESS) return errno;
  if (!await_socket(out, POLLOUT)) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(out.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error;
}

}  // namespace

Result<std::shared_ptr<TaskChannel>> connect_in_task(const containers::ContainerStatus& container,
                                                     uint32_t port) {
  if (port > UINT16_MAX) return invalid_argument("invalid port " + std::to_string(port));
  std::vector<Ip> addresses = {Ip::v4(INADDR_LOOPBACK), Ip::from_number(Family::kV6, 1)};
  for (const common::Endpoint& endpoint : container.endpoints()) {
    for (const std::string& text : endpoint.addresses()) {
      if (const Result<Prefix> own = Prefix::parse(text)) addresses.push_back(own->ip);
    }
  }
  const auto space = SHOAL_TRY(vxlan::NamespaceFd::open_pid(static_cast<int32_t>(container.pid())));
  UniqueFd socket;
  SHOAL_TRY(vxlan::run_in_namespace(space, [&]() -> Status {
    int reported = 0;
    for (const Ip& address : addresses) {
      const int error = connect_stream({address, static_cast<uint16_t>(port)}, socket);
      if (error == 0) return ok_status();
      if (reported == 0 || error == ETIMEDOUT) reported = error;
      if (error == ETIMEDOUT) break;
    }
    const std::string message = "cannot connect to port " + std::to_string(port) +
                                " of the task: " + std::strerror(reported);
    const Duration now = std::chrono::system_clock::now().time_since_epoch();
    const bool starting = container.health() == "starting" ||
                          now - Duration(container.started_at()) < kServerStartTime;
    return starting ? unavailable(message) : conflict(message);
  }));
  return std::shared_ptr<TaskChannel>(std::make_shared<TaskConnection>(std::move(socket)));
}

}  // namespace shoal::worker
