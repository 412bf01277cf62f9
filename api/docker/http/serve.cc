#include "api/docker/http/serve.h"

#include <sys/socket.h>

#include <algorithm>
#include <exception>

#include "api/backend/audit.h"
#include "api/docker/http/exchange_state.h"
#include "api/http/status_codes.h"
#include "api/http/text.h"
#include "base/rpc/peer_credentials.h"
#include "base/runtime/log.h"

namespace shoal::api::docker {
namespace {

// It counts from a request's first byte. An idle connection stays, as clients expect from Docker.
constexpr std::chrono::seconds kHeadTimeout{10};
// The head is held as received, as parsed, and as decoded.
constexpr size_t kCopiesOfHead = 3;

struct Refusal {
  unsigned status;
  std::string message;
};

Refusal refusal_for(const Error& error) { return {http::http_status(error.code), error.message}; }

// Returns false if the connection ends first.
bool wait_for_request(Connection& connection) {
  while (true) {
    // RFC 9112, section 2.2, allows empty lines before a request.
    connection.consume(
        std::min(connection.input().find_first_not_of("\r\n"), connection.input().size()));
    if (!connection.input().empty()) return true;
    connection.shrink();
    const Result<bool> more = connection.receive(Instant::max());
    if (!more || !*more) return false;
  }
}

// Returns the length of the head, or 0. Bare line feeds end it too, so that the parser can refuse
// them without a wait.
size_t find_end_of_head(std::string_view input, size_t from) {
  for (size_t at = input.find('\n', from); at != std::string_view::npos;
       at = input.find('\n', at + 1)) {
    const std::string_view before = input.substr(0, at);
    if (before.ends_with("\n\r") || before.ends_with('\n')) return at + 1;
  }
  return 0;
}

std::optional<Refusal> read_head(Exchange::State& state) {
  Connection& connection = state.connection;
  const Instant deadline = monotonic_now() + kHeadTimeout;
  size_t size = 0;
  for (size_t searched = 0;;) {
    size = find_end_of_head(connection.input(), searched);
    const size_t seen = size > 0 ? size : connection.input().size();
    if (seen > http::RequestParser::kMaxHeadBytes) {
      return Refusal{431, "the request line and headers are too large: the limit is 1 MiB"};
    }
    const Status reserved = state.memory->grow((seen - searched) * kCopiesOfHead);
    if (!reserved) return refusal_for(reserved.error());
    if (size > 0) break;
    searched = seen;
    const Result<bool> more = connection.receive(deadline);
    if (!more && more.error().code == ErrorClass::kDeadlineExceeded) {
      return Refusal{408, "timed out reading the request headers"};
    }
    if (!more) return refusal_for(more.error());
    if (!*more) return Refusal{400, "malformed HTTP request: unexpected EOF in the headers"};
  }
  const Status parsed = state.parser.parse_head(connection.input().substr(0, size));
  if (!parsed) return refusal_for(parsed.error());
  connection.consume(size);
  connection.shrink();
  const http::RequestHead& head = state.parser.head();
  const std::string_view expectation = head.header("Expect");
  if (!expectation.empty() && !equal_ignoring_case(expectation, "100-continue")) {
    return Refusal{417, "unsupported Expect header: expected 100-continue"};
  }
  state.expects_continue = !expectation.empty() && !head.http_1_0 && !state.parser.is_done();
  state.keep_alive = head.keep_alive;
  return std::nullopt;
}

bool changes_something(const Router::Route& route) {
  return route.method != "GET" && route.method != "HEAD" && !route.pattern.ends_with("/wait") &&
         !route.pattern.ends_with("/resize");
}

Status run_handler(const Router& router, Exchange::State& state) {
  state.target = SHOAL_TRY(parse_target(state.parser.head().target));
  Router::Match match = router.find(state.parser.head().method, state.target.path);
  if (match.route == nullptr) return not_found("page not found");
  state.id = std::move(match.id);
  Exchange exchange(state);
  try {
    Status handled = match.route->handler(exchange);
    if (!handled && !state.audited && changes_something(*match.route)) {
      audit_refusal(peer_of_socket(state.connection.socket()),
                    match.route->method + ":" + match.route->pattern, state.id, handled.error());
    }
    return handled;
  } catch (const std::exception& exception) {
    log::error("docker-api", "a handler failed route=\"{} {}\" error={}", match.route->method,
               match.route->pattern, exception.what());
    return internal_error(std::string("internal error: ") + exception.what());
  }
}

// Returns whether the connection can carry another request.
bool serve_request(const ServerContext& server, const Router& router, Connection& connection) {
  using Response = Exchange::State::Response;
  Exchange::State state(server, connection);
  Exchange exchange(state);
  if (const std::optional<Refusal> refusal = read_head(state)) {
    state.body_status = invalid_argument(refusal->message);
    (void)exchange.fail(refusal->status, refusal->message);
    return false;
  }
  const Status handled = run_handler(router, state);
  if (log::enabled(log::Level::kDebug)) {
    // The query is left out, because it can hold credentials.
    log::debug("docker-api", "served a request method={} path={} error=\"{}\"",
               excerpt(state.parser.head().method), excerpt(state.target.path),
               handled ? "" : handled.error().message);
  }
  if (state.response == Response::kNone) {
    const Error error = handled ? internal_error("the handler sent no response") : handled.error();
    (void)exchange.fail(http::http_status(error.code), error.message);
  }
  // Without the last chunk, the client can tell that a stream was cut short.
  if (state.response == Response::kStreaming && handled && state.end_stream()) {
    state.response = Response::kComplete;
  }
  return state.response == Response::kComplete && state.keep_alive;
}

}  // namespace

void serve_connection(const ServerContext& server, const Router& router, UniqueFd socket) {
  Connection connection(std::move(socket), server.stopping.get());
  while (wait_for_request(connection)) {
    if (serve_request(server, router, connection) && !connection.is_stopping()) continue;
    connection.consume(connection.input().size());
    connection.shrink();
    return connection.linger();
  }
}

void refuse_connection(const UniqueFd& socket) {
  const std::string body = "{\"message\":\"too many connections: try again later\"}\n";
  const std::string response =
      "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
      "Connection: close\r\nContent-Length: " +
      std::to_string(body.size()) + "\r\n\r\n" + body;
  send(socket.get(), response.data(), response.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

}  // namespace shoal::api::docker
