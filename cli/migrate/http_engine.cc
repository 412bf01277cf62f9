// Speaks HTTP to a daemon's Unix socket, or to `docker system dial-stdio`.
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

// Beast 1.81 asserts on a valid last chunk that arrives in several parts.
#define BOOST_DISABLE_ASSERTS
#include <algorithm>
#include <array>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <csignal>
#include <cstring>
#include <sstream>

#include "base/runtime/files.h"
#include "base/runtime/spawn.h"
#include "base/runtime/unique_fd.h"
#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {
namespace {

// Beast would reserve all the memory that Content-Length announces.
struct GrowingBody : boost::beast::http::string_body {
  struct reader : boost::beast::http::string_body::reader {  // NOLINT: Beast requires this name.
    using boost::beast::http::string_body::reader::reader;
    static void init(const boost::optional<uint64_t>& /*length*/, boost::beast::error_code& error) {
      error = {};
    }
  };
};
using ResponseParser = boost::beast::http::response_parser<GrowingBody>;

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

  // Appends to `input`, and returns false at the end.
  Result<bool> read(std::string& input, int silence_ms) {
    if (!wait_for(POLLIN, silence_ms)) return deadline_exceeded("it does not answer");
    const ssize_t size = recv(socket_.get(), buffer_.data(), buffer_.size(), 0);
    if (size < 0) return broken();
    input.append(buffer_.data(), static_cast<size_t>(size));
    return size > 0;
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
  std::string head = request.method + " " + request.path + " HTTP/1.1\r\nHost: docker\r\n";
  if (!request.registry_auth.empty()) head += "X-Registry-Auth: " + request.registry_auth + "\r\n";
  if (!request.upload) {
    return connection.write(head + "Content-Type: application/json\r\nContent-Length: " +
                            std::to_string(request.json.size()) + "\r\n\r\n" + request.json);
  }
  SHOAL_TRY(connection.write(
      head + "Content-Type: application/x-tar\r\nTransfer-Encoding: chunked\r\n\r\n"));
  const auto write_chunk = [&connection](std::string_view data) {
    std::ostringstream chunk;
    chunk << std::hex << data.size() << "\r\n" << data << "\r\n";
    return connection.write(chunk.view());
  };
  SHOAL_TRY(request.upload(
      [&](std::string_view data) { return data.empty() ? ok_status() : write_chunk(data); }));
  return write_chunk("");
}

bool has_succeeded(const ResponseParser& parser) { return parser.get().result_int() / 100 == 2; }

Status read_response(Connection& connection, const Engine::Request& request,
                     ResponseParser& parser) {
  const Engine::Sink& download = request.download;
  const int silence_ms = request.method == "GET" && !download ? kQuerySilenceMs : kSilenceMs;
  parser.eager(true);
  parser.body_limit(std::numeric_limits<uint64_t>::max());
  std::string input;
  while (!parser.is_done()) {
    boost::beast::error_code error;
    if (SHOAL_TRY(connection.read(input, silence_ms))) {
      input.erase(0, parser.put(boost::asio::buffer(input), error));
    } else if (parser.is_header_done() && parser.need_eof()) {
      parser.put_eof(error);
    } else {
      return connection.broken();
    }
    if (error && error != boost::beast::http::error::need_more) {
      return data_loss("its answer is malformed: " + error.message());
    }
    if (download && parser.is_header_done() && has_succeeded(parser)) {
      SHOAL_TRY(download(parser.get().body()));
      parser.get().body().clear();
    }
    if (input.size() + parser.get().body().size() > kMaxAnswerBytes) {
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
    ResponseParser parser;
    const Status exchanged = exchange(request, parser);
    if (!exchanged || !parser.keep_alive()) connection_.reset();
    if (!exchanged)
      return unavailable("cannot talk to " + name_ + ": " + exchanged.error().message);
    std::string body = std::move(parser.get().body());
    if (has_succeeded(parser)) return body;
    body.resize(std::min(body.size(), kMaxErrorBytes));
    const Result<Value> answer = parse_document(body);
    const std::string message =
        name_ + ": " + (answer ? text_at(*answer, "message") : body).substr(0, kMaxMessageBytes);
    return parser.get().result_int() == 404 ? not_found(message) : internal_error(message);
  }

 private:
  Status exchange(const Request& request, ResponseParser& parser) {
    if (!connection_ || connection_->is_closed()) {
      connection_.emplace();
      SHOAL_TRY(open_(*connection_));
    }
    SHOAL_TRY(write_request(*connection_, request));
    return read_response(*connection_, request, parser);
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
