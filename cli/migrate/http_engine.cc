// Speaks HTTP to a daemon's Unix socket, or to `docker system dial-stdio`.
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>

#include "base/http/client.h"
#include "base/runtime/files.h"
#include "base/runtime/spawn.h"
#include "base/runtime/unique_fd.h"
#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {
namespace {

// dockerd is silent while it prepares the archive of an image.
constexpr int kSilenceMs = 30 * 60 * 1000;
constexpr int kQuerySilenceMs = 60 * 1000;
constexpr size_t kMaxAnswerBytes = size_t{256} << 20;
constexpr size_t kMaxErrorBytes = 64U << 10;
constexpr size_t kMaxMessageBytes = 4096;
// shoald passes this path to a step if it finds no dockerd.
constexpr char kNoSocket[] = "none";
constexpr size_t kReadBytes = 256U << 10;

std::string last_system_error() { return std::strerror(errno); }

class Connection {
 public:
  Connection() = default;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    if (child_ == 0) return;
    socket_ = UniqueFd();
    kill(child_, SIGKILL);
    waitpid(child_, nullptr, 0);
  }

  Status open_socket(const std::string& path) {
    if (path == kNoSocket) return unavailable("it is not running");
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.size() >= sizeof address.sun_path) return unavailable("the path is too long");
    path.copy(address.sun_path, path.size());
    socket_ = UniqueFd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (connect(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) {
      return ok_status();
    }
    return unavailable(path + ": " + last_system_error());
  }

  // Returns kNotFound if the client is not installed.
  Status open_docker_client() {
    std::array<int, 2> ends{};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
      return internal_error(last_system_error());
    }
    socket_ = UniqueFd(ends[0]);
    const UniqueFd other(ends[1]);
    complaints_ = UniqueFd(memfd_create("stderr", MFD_CLOEXEC));
    const int error = spawn_process(
        {{"docker", "system", "dial-stdio"}, {other.get(), other.get(), complaints_.get()}},
        child_);
    if (error == 0) return ok_status();
    child_ = 0;
    const std::string message = std::string("cannot run docker: ") + std::strerror(error);
    return error == ENOENT ? not_found(message) : internal_error(message);
  }

  // Nothing arrives between two requests, except the end of the connection.
  bool is_closed() const { return wait_for(POLLIN, 0); }

  Status write(std::string_view data) {
    while (!data.empty()) {
      if (!wait_for(POLLOUT, kSilenceMs)) return deadline_exceeded("it reads no more data");
      const ssize_t sent = send(socket_.get(), data.data(), data.size(), MSG_NOSIGNAL);
      if (sent < 0 && errno != EINTR) return broken();
      if (sent > 0) data.remove_prefix(static_cast<size_t>(sent));
    }
    return ok_status();
  }

  // Returns an empty view at the end. The view is valid until the next read.
  Result<std::string_view> read(int silence_ms) {
    if (!wait_for(POLLIN, silence_ms)) return deadline_exceeded("it does not answer");
    const ssize_t size = recv(socket_.get(), buffer_.data(), buffer_.size(), 0);
    if (size < 0) return broken();
    return std::string_view(buffer_.data(), static_cast<size_t>(size));
  }

  Error broken() const {
    if (child_ != 0) {
      Result<std::string> said = read_file("/proc/self/fd/" + std::to_string(complaints_.get()));
      if (said && !said->empty()) return unavailable(said->substr(0, said->find('\n')));
    }
    return unavailable("the connection was closed");
  }

 private:
  bool wait_for(short event, int milliseconds) const {
    pollfd wanted{socket_.get(), event, 0};
    return poll(&wanted, 1, milliseconds) != 0;
  }

  UniqueFd socket_;
  pid_t child_ = 0;
  UniqueFd complaints_;
  std::vector<char> buffer_ = std::vector<char>(kReadBytes);
};

Status write_request(Connection& connection, const Engine::Request& request) {
  HttpRequest head{request.method, request.path, {{"Host", "docker"}}};
  if (!request.registry_auth.empty()) {
    head.headers.emplace_back("X-Registry-Auth", request.registry_auth);
  }
  head.headers.emplace_back("Content-Type",
                            request.upload ? "application/x-tar" : "application/json");
  if (!request.upload) return connection.write(encode_request(head, request.json));
  SHOAL_TRY(connection.write(encode_chunked_request(head)));
  SHOAL_TRY(request.upload([&](std::string_view data) {
    return data.empty() ? ok_status() : connection.write(encode_chunk(data));
  }));
  return connection.write(encode_chunk(""));
}

bool has_succeeded(const HttpResponse& response) { return response.status() / 100 == 2; }

Status read_response(Connection& connection, const Engine::Request& request,
                     HttpResponse& response) {
  const Engine::Sink& download = request.download;
  const int silence_ms = request.method == "GET" && !download ? kQuerySilenceMs : kSilenceMs;
  while (!response.is_complete()) {
    const std::string_view bytes = SHOAL_TRY(connection.read(silence_ms));
    if (bytes.empty() && !response.receive_eof()) return connection.broken();
    if (const Status parsed = response.receive(bytes); !parsed) {
      return data_loss("its answer is malformed: " + parsed.error().message);
    }
    if (download && has_succeeded(response)) {
      SHOAL_TRY(download(response.body()));
      response.body().clear();
    }
    if (response.buffered_bytes() > kMaxAnswerBytes) {
      return resource_exhausted("its answer is larger than 256 MiB");
    }
  }
  return ok_status();
}

class HttpEngine final : public Engine {
 public:
  HttpEngine(std::function<Status(Connection&)> open, std::string name)
      : open_(std::move(open)), name_(std::move(name)) {}

  Result<std::string> send(const Request& request) override {
    HttpResponse response;
    const Status exchanged = exchange(request, response);
    if (!exchanged || !response.keep_alive()) connection_.reset();
    if (!exchanged)
      return unavailable("cannot talk to " + name_ + ": " + exchanged.error().message);
    std::string body = std::move(response.body());
    if (has_succeeded(response)) return body;
    body.resize(std::min(body.size(), kMaxErrorBytes));
    const Result<Value> answer = parse_document(body);
    const std::string message =
        name_ + ": " + (answer ? text_at(*answer, "message") : body).substr(0, kMaxMessageBytes);
    return response.status() == 404 ? not_found(message) : internal_error(message);
  }

 private:
  Status exchange(const Request& request, HttpResponse& response) {
    if (!connection_ || connection_->is_closed()) {
      connection_.emplace();
      SHOAL_TRY(open_(*connection_));
    }
    SHOAL_TRY(write_request(*connection_, request));
    return read_response(*connection_, request, response);
  }

  const std::function<Status(Connection&)> open_;
  const std::string name_;
  std::optional<Connection> connection_;
};

}  // namespace

std::unique_ptr<Engine> engine_at(std::string socket, std::string name) {
  const auto open = [socket = std::move(socket)](Connection& to) { return to.open_socket(socket); };
  return std::make_unique<HttpEngine>(open, std::move(name));
}

std::unique_ptr<Engine> engine_of_docker_client() {
  const auto open = [](Connection& connection) -> Status {
    Status opened = connection.open_docker_client();
    if (opened || opened.error().code != ErrorClass::kNotFound) return opened;
    constexpr std::string_view kScheme = "unix://";
    const char* const variable = getenv("DOCKER_HOST");
    const std::string host = variable == nullptr ? "" : variable;
    if (host.empty()) return connection.open_socket("/var/run/docker.sock");
    if (host.starts_with(kScheme)) return connection.open_socket(host.substr(kScheme.size()));
    return not_found("DOCKER_HOST is no Unix socket, so install the Docker client");
  };
  return std::make_unique<HttpEngine>(open, "dockerd");
}

}  // namespace shoal::cli::migrate
