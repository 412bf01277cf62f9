#include "containers/plugins/client.h"

#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/basic_stream.hpp>
#include <set>
#include <thread>

#include "base/http/client.h"
#include "containers/plugins/answer.h"

namespace shoal::worker::plugin {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using boost::system::error_code;

// Docker's, version 1.2; plugins compare it.
constexpr char kMediaType[] = "application/vnd.docker.plugins.v1.2+json";
constexpr uint32_t kMaxHeader = 16U << 10;
constexpr size_t kMaxUnparsed = 64U << 10;

using Stream = beast::basic_stream<asio::generic::stream_protocol>;
using Instant = std::chrono::steady_clock::time_point;

auto into(error_code& error) { return asio::redirect_error(asio::use_awaitable, error); }

Error not_reachable(const std::string& what, const std::string& reason) {
  return unavailable("not reachable (" + what + "): " + reason);
}

Error failed(const error_code& error, const std::string& what) {
  if (error == beast::error::timeout) {
    return deadline_exceeded("request timed out (" + what + ")");
  }
  return not_reachable(what, error.message());
}

Error bad_response(const Error& error, const std::string& method) {
  if (error.code == ErrorClass::kResourceExhausted) return data_loss("response is too large");
  if (error.code == ErrorClass::kUnavailable) return not_reachable(method, error.message);
  return data_loss("response is not valid HTTP: " + error.message);
}

// What stands in an answer that is no success: Docker's plugins say why in "Err", old ones plainly.
Error refusal(const HttpResponse& response, const std::string& method) {
  if (response.status() == 404) {
    return unimplemented("does not implement " + method);
  }
  if (const Status done = parse_done(response.body());
      !done && done.error().code == ErrorClass::kConflict) {
    return done.error();
  }
  return conflict("request failed with HTTP status " + std::to_string(response.status()) + ": " +
                  told(response.body()));
}

// Keeps a response to the handshake from being taken for the response to the call.
Error unsent(const Error& error) {
  const bool answered =
      error.code != ErrorClass::kUnavailable && error.code != ErrorClass::kDeadlineExceeded;
  return answered ? invalid_argument("Plugin.Activate failed: " + error.message) : error;
}

Result<Stream::endpoint_type> endpoint_of(const Address& address) {
  if (address.path.empty()) {
    const auto ip = asio::ip::make_address(address.tcp.ip.str());
    return Stream::endpoint_type(asio::ip::tcp::endpoint(ip, address.tcp.port));
  }
  if (address.path.size() >= sizeof(sockaddr_un::sun_path)) {
    return invalid_argument("socket path is too long: " + address.path);
  }
  return Stream::endpoint_type(asio::local::stream_protocol::endpoint(address.path));
}

std::string encode_call(const Call& call, const std::string& host) {
  return encode_request({"POST",
                         "/" + call.method,
                         {{"Host", host},
                          {"Accept", kMediaType},
                          {"Content-Type", kMediaType},
                          {"Connection", "close"}}},
                        call.body);
}

asio::awaitable<Result<std::string>> post(const Address& address, const Call& call, Instant end,
                                          size_t max_bytes) {
  const Result<Stream::endpoint_type> endpoint = endpoint_of(address);
  if (!endpoint) co_return endpoint.error();
  Stream stream(co_await asio::this_coro::executor);
  stream.expires_at(end);
  error_code error;
  co_await stream.async_connect(*endpoint, into(error));
  const std::string where = address.path.empty() ? address.tcp.str() : address.path;
  if (error) co_return failed(error, where);
  const std::string request = encode_call(call, address.path.empty() ? where : "localhost");
  co_await asio::async_write(stream, asio::buffer(request), into(error));
  if (error) co_return failed(error, call.method);
  HttpResponse response({kMaxHeader, max_bytes, kMaxUnparsed});
  std::array<char, 16384> buffer{};
  while (!response.is_complete()) {
    const size_t size = co_await stream.async_read_some(asio::buffer(buffer), into(error));
    if (error && error != asio::error::eof) co_return failed(error, call.method);
    const Status parsed = error ? response.receive_eof() : response.receive({buffer.data(), size});
    if (!parsed) co_return bad_response(parsed.error(), call.method);
  }
  if (response.status() != 200) co_return refusal(response, call.method);
  co_return std::move(response.body());
}

}  // namespace

struct Client::Impl {
  explicit Impl(Places where) : places(std::move(where)) {}

  asio::awaitable<Status> introduce(const Address& address, const Call& call, Instant end) {
    const Call handshake = activate(call.plugin);
    const Result<std::string> answer = co_await post(address, handshake, end, kMaxAnswer);
    const std::string kind = call.method.substr(0, call.method.find('.'));
    const Result<Abilities> abilities = answer ? parse_activation(*answer) : answer.error();
    if (!abilities)
      co_return kind == "VolumeDriver" ? unsent(abilities.error()) : abilities.error();
    if ((kind == "NetworkDriver" && !abilities->networks) ||
        (kind == "IpamDriver" && !abilities->addresses) ||
        (kind == "VolumeDriver" && !abilities->volumes)) {
      co_return invalid_argument("does not implement " + kind);
    }
    known.insert(call.plugin);
    co_return ok_status();
  }

  asio::awaitable<void> serve(Call call, Instant end,
                              std::function<void(Result<std::string>)> done) {
    Result<std::string> answer = co_await ask(std::move(call), end);
    --calls;
    done(std::move(answer));
  }

  asio::awaitable<Result<std::string>> ask(Call call, Instant end) {
    const Result<Address> address = find_plugin(places, call.plugin);
    if (!address) co_return address.error();
    if (!known.contains(call.plugin)) {
      const Status introduced = co_await introduce(*address, call, end);
      if (!introduced) co_return introduced.error();
    }
    if (call.method == activate("").method) co_return std::string();
    Result<std::string> answer = co_await post(*address, call, end, call.max_answer);
    // It may be another when it is back.
    if (!answer && answer.error().code == ErrorClass::kUnavailable) known.erase(call.plugin);
    co_return answer;
  }

  const Places places;
  std::set<std::string> known;  // introduced; on the thread
  size_t calls = 0;             // under way; on the thread
  asio::io_context context{1};
  asio::executor_work_guard<asio::io_context::executor_type> guard{context.get_executor()};
  std::thread thread;
};

Client::Client(Places places) : impl_(std::make_unique<Impl>(std::move(places))) {
  impl_->thread = std::thread([this] {
    pthread_setname_np(pthread_self(), "shoal-plugins");
    impl_->context.run();
  });
}

Client::~Client() {
  impl_->context.stop();
  impl_->thread.join();
}

void Client::call(Call call, Duration patience, std::function<void(Result<std::string>)> done) {
  const Instant end = std::chrono::steady_clock::now() + patience;
  asio::post(impl_->context, [impl = impl_.get(), call = std::move(call), end,
                              done = std::move(done)] {
    if (impl->calls >= kMostCalls) {
      return done(resource_exhausted("too many plugin requests are in progress: try again"));
    }
    ++impl->calls;
    asio::co_spawn(impl->context, impl->serve(call, end, done), [](const std::exception_ptr& bug) {
      if (bug) std::rethrow_exception(bug);
    });
  });
}

}  // namespace shoal::worker::plugin
