#include "api/http/server.h"

#include <gmock/gmock.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <condition_variable>
#include <future>
#include <mutex>
#include <vector>

#include "base/runtime/unique_fd.h"

namespace shoal::api::http {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

// Nothing times out, so a test that passes does not owe that to a timeout.
constexpr Server::Timeouts kPatient{std::chrono::hours(1), std::chrono::hours(1)};

Response echo(const Request& request) {
  if (request.path == "/large") return {.body = std::string(8U << 20, 'x')};
  return {.body = request.path + " " + std::string(request.parameter("q"))};
}

class HttpServer : public testing::Test {
 protected:
  UniqueFd send_text(std::string_view text) const {
    UniqueFd client(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address{AF_INET, htons(server_->address().port), {htonl(INADDR_LOOPBACK)}};
    EXPECT_EQ(connect(client.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address),
              0);
    EXPECT_EQ(send(client.get(), text.data(), text.size(), MSG_NOSIGNAL), std::ssize(text));
    return client;
  }

  static std::string read_all(const UniqueFd& client) {
    std::string text;
    std::array<char, 4096> buffer{};
    for (ssize_t size = 0; (size = recv(client.get(), buffer.data(), buffer.size(), 0)) > 0;) {
      text.append(buffer.data(), static_cast<size_t>(size));
    }
    return text;
  }

  std::string ask(std::string_view text) const { return read_all(send_text(text)); }

  std::unique_ptr<Server> server_ = *Server::open(*parse_listen_address("127.0.0.1:0"));
};

TEST_F(HttpServer, AnswersGetAndHead) {
  server_->start(echo, kPatient);
  EXPECT_THAT(ask("GET /a%20b?q=c%26d HTTP/1.1\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), EndsWith("\r\n\r\n/a b c&d")));
  EXPECT_THAT(ask("HEAD /a HTTP/1.0\r\n\r\n"),
              AllOf(HasSubstr("Content-Length: 3\r\n"), EndsWith("\r\n\r\n")));
  EXPECT_GT(ask("GET /large HTTP/1.1\r\n\r\n").size(), 8U << 20);
}

TEST_F(HttpServer, RefusesOtherRequests) {
  server_->start(echo, kPatient);
  EXPECT_THAT(ask("POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\nab"), StartsWith("HTTP/1.1 405"));
  EXPECT_THAT(ask("nonsense\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(ask("GET /%ff HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(ask("GET /" + std::string(Server::kMaxHeadBytes, 'a')), StartsWith("HTTP/1.1 431"));
}

TEST_F(HttpServer, SlowClientsLockNobodyOut) {
  server_->start(echo, kPatient);
  std::vector<UniqueFd> slow;
  slow.reserve(2 * Server::kMaxConnections);
  for (size_t i = 0; i < 2 * Server::kMaxConnections; ++i) {
    slow.push_back(send_text(i <= Server::kMaxHandlers ? "GET /large HTTP/1.1\r\n\r\n" : "GET /"));
  }
  EXPECT_THAT(ask("GET / HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(read_all(slow[Server::kMaxHandlers + 1]), "");
}

TEST_F(HttpServer, ClosesAConnectionWhoseRequestIsLate) {
  server_->start(echo, {.request = std::chrono::milliseconds(10)});
  EXPECT_EQ(ask("GET / HTTP/1.1\r\n"), "");
}

TEST_F(HttpServer, StopsAHandlerThatWaits) {
  std::promise<void> entered;
  server_->start(
      [&entered](const Request& request) {
        entered.set_value();
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any().wait(lock, request.stopping, [] { return false; });
        return Response();
      },
      kPatient);
  const UniqueFd client = send_text("GET / HTTP/1.1\r\n\r\n");
  entered.get_future().wait();
  server_.reset();
  EXPECT_EQ(read_all(client), "");
}

TEST_F(HttpServer, ReportsAPortThatIsInUse) {
  EXPECT_EQ(Server::open(server_->address()).error().code, ErrorClass::kAlreadyExists);
}

TEST(ListenAddress, IsNumeric) {
  EXPECT_EQ(parse_listen_address("localhost:80")->str(), "127.0.0.1:80");
  EXPECT_EQ(parse_listen_address(":9323")->str(), "[::]:9323");
  EXPECT_EQ(parse_listen_address("[::1]:0")->str(), "[::1]:0");
  for (const char* text : {"", "80", "127.0.0.1", "::1", "::0", "example.com:80", ":65536"}) {
    EXPECT_FALSE(parse_listen_address(text)) << text;
  }
}

}  // namespace
}  // namespace shoal::api::http
