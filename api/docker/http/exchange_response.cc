// The part of Exchange that writes the response.
#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "api/docker/http/exchange_state.h"
#include "api/http/status_codes.h"
#include "api/http/text.h"
#include "base/types/format.h"

namespace shoal::api::docker {
namespace {

using ResponseState = Exchange::State::Response;

// A response that the client does not read within this time counts against the memory budget.
constexpr std::chrono::seconds kUnchargedStall{1};
constexpr std::chrono::seconds kResponseStallTimeout{30};

void append_header(std::string& head, std::string_view name, std::string_view value) {
  head.append(name).append(": ").append(value).append("\r\n");
}

std::string http_date() {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return format("{:%a, %d %b %Y %T} GMT", now);
}

// Returns the status line and the headers, except for those of the body's length and the
// connection.
std::string response_head(const Exchange::State& state, unsigned status,
                          std::string_view content_type) {
  std::string head = state.parser.head().http_1_0 ? "HTTP/1.0 " : "HTTP/1.1 ";
  head.append(std::to_string(status))
      .append(" ")
      .append(http::reason_phrase(status))
      .append("\r\n");
  append_header(head, "Api-Version", "1." + std::to_string(kNewestApiVersion));
  append_header(head, "Docker-Experimental", "false");
  append_header(head, "Ostype", "linux");
  append_header(head, "Server", std::string("Docker/") + kEngineVersion + " (linux)");
  append_header(head, "Date", http_date());
  if (!content_type.empty()) append_header(head, "Content-Type", content_type);
  for (const auto& [name, value] : state.response_headers) {
    if (content_type.empty() || !equal_ignoring_case(name, "Content-Type")) {
      append_header(head, name, value);
    }
  }
  return head;
}

void end_head(Exchange::State& state, std::string& head) {
  // The next request cannot be found behind a body that the handler may leave unread.
  state.keep_alive = state.keep_alive && state.parser.is_done();
  if (!state.keep_alive) append_header(head, "Connection", "close");
  head += "\r\n";
}

Status check_unanswered(const Exchange::State& state) {
  if (state.response == ResponseState::kNone) return ok_status();
  return internal_error("the response has already been sent");
}

bool is_head_request(const Exchange::State& state) { return state.parser.head().method == "HEAD"; }

// The reader of a stream may pause for any time, as `docker logs | less` does.
Status send_to_stream(Exchange::State& state, std::string_view bytes) {
  Status sent = state.connection.send(bytes, Duration::max());
  if (!sent) state.response = ResponseState::kBroken;
  return sent;
}

Status send_whole_response(Exchange::State& state, std::string_view bytes) {
  // One response never takes the whole budget, so that even the longest list can be read slowly.
  const size_t charge = std::min(bytes.size(), MemoryBudget::kTotalBytes / 4);
  Status sent = state.connection.send(bytes, kUnchargedStall);
  if (sent || sent.error().code != ErrorClass::kDeadlineExceeded) return sent;
  SHOAL_TRY(state.memory->grow(charge));
  return state.connection.send(bytes, kResponseStallTimeout);
}

Status send_response(Exchange::State& state, unsigned status, std::string_view content_type,
                     std::string_view body) {
  state.skip_received_body();
  const bool has_body = status != 204 && status != 304;
  std::string bytes = response_head(state, status, has_body ? content_type : "");
  if (has_body) append_header(bytes, "Content-Length", std::to_string(body.size()));
  end_head(state, bytes);
  if (has_body && !is_head_request(state)) bytes += body;
  Status sent = send_whole_response(state, bytes);
  state.response = sent ? ResponseState::kComplete : ResponseState::kBroken;
  return sent;
}

Status send_response_chunk(Exchange::State& state, std::string_view bytes) {
  if (state.response != ResponseState::kStreaming) return unavailable("the stream is not open");
  // A client that reads quickly never makes a write wait, so the write has to look itself.
  if (state.connection.is_stopping()) return unavailable("the daemon is stopping");
  // An empty chunk would end the stream.
  if (bytes.empty() || is_head_request(state)) return ok_status();
  if (state.parser.head().http_1_0) return send_to_stream(state, bytes);
  std::array<char, 16> size{};
  std::string chunk(size.data(), std::to_chars(size.begin(), size.end(), bytes.size(), 16).ptr);
  chunk.reserve(chunk.size() + bytes.size() + 4);
  chunk.append("\r\n").append(bytes).append("\r\n");
  return send_to_stream(state, chunk);
}

}  // namespace

void Exchange::make_read_only(OutputFilter filter) { state_.filter = std::move(filter); }

void Exchange::set_header(std::string_view name, std::string_view value) {
  std::string line(value);
  std::ranges::replace_if(line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  std::erase_if(state_.response_headers,
                [name](const auto& header) { return equal_ignoring_case(header.first, name); });
  state_.response_headers.emplace_back(name, std::move(line));
}

Status Exchange::respond(unsigned status) { return respond(status, "", ""); }

Status Exchange::respond(unsigned status, const Value& json) {
  return respond(status, "application/json", json.json() + "\n");
}

Status Exchange::respond(unsigned status, std::string_view content_type, std::string_view body) {
  SHOAL_TRY(check_unanswered(state_));
  std::string filtered;
  if (state_.filter && status < 400 && !body.empty()) {
    filtered = SHOAL_TRY(state_.filter(body));
    body = filtered;
  }
  return send_response(state_, status, content_type, body);
}

Status Exchange::fail(unsigned status, std::string_view message) {
  return respond(status, Value::object({{"message", std::string(message)}}));
}

Status Exchange::begin_stream(std::string_view content_type) {
  SHOAL_TRY(check_unanswered(state_));
  SHOAL_TRY(state_.invite_body());
  std::string head = response_head(state_, 200, content_type);
  if (!state_.parser.head().http_1_0) append_header(head, "Transfer-Encoding", "chunked");
  end_head(state_, head);
  state_.response = ResponseState::kStreaming;
  return send_to_stream(state_, head);
}

bool Exchange::has_responded() const { return state_.response != ResponseState::kNone; }

Status Exchange::write(std::string_view bytes) {
  if (state_.response == ResponseState::kHijacked) return send_to_stream(state_, bytes);
  if (!state_.filter || bytes.empty()) return send_response_chunk(state_, bytes);
  return send_response_chunk(state_, SHOAL_TRY(state_.filter(bytes)));
}

Status Exchange::add_list_item(const Value& item) {
  constexpr size_t kChunkBytes = 256U << 10;
  std::string text = item.json();
  if (state_.filter) text = SHOAL_TRY(state_.filter(text));
  if (text.ends_with('\n')) text.pop_back();
  std::string& unsent = state_.unsent_list;
  unsent.append(unsent.empty() && !has_responded() ? "[" : ",").append(text);
  if (unsent.size() < kChunkBytes) return ok_status();
  if (!has_responded()) SHOAL_TRY(begin_stream("application/json"));
  return send_response_chunk(state_, std::exchange(unsent, {}));
}

Status Exchange::end_list() {
  std::string& unsent = state_.unsent_list;
  if (has_responded()) return send_response_chunk(state_, unsent + "]\n");
  unsent += unsent.empty() ? "[]\n" : "]\n";
  return send_response(state_, 200, "application/json", unsent);
}

Status Exchange::write_json_line(const Value& json) { return write(json.json() + "\n"); }

Status Exchange::State::end_stream() {
  if (parser.head().http_1_0 || is_head_request(*this)) return ok_status();
  return send_to_stream(*this, "0\r\n\r\n");
}

Result<Hijacked> Exchange::hijack(std::string_view content_type) {
  SHOAL_TRY(check_unanswered(state_));
  if (state_.filter) return permission_denied("this socket is read-only");
  const bool upgrade = !state_.parser.head().header("Upgrade").empty();
  std::string head = response_head(state_, upgrade ? 101 : 200, content_type);
  if (upgrade) head += "Connection: Upgrade\r\nUpgrade: tcp\r\n";
  head += "\r\n";
  state_.keep_alive = false;
  state_.response = ResponseState::kHijacked;
  SHOAL_TRY(send_to_stream(state_, head));
  // docker-py reads the headers through a buffer and the stream from the socket, so it would lose
  // output that arrives together with the headers.
  state_.connection.wait_until_read();
  Hijacked hijacked{state_.connection.socket(), state_.server.stopping.get(),
                    std::string(state_.connection.input())};
  state_.connection.consume(hijacked.buffered.size());
  state_.connection.shrink();
  return hijacked;
}

Status Exchange::sleep(Duration duration) {
  // Even the shortest sleep must notice that the client has left.
  const Duration at_least = std::max<Duration>(duration, std::chrono::microseconds(100));
  Status waited = state_.connection.wait(0, monotonic_now() + at_least);
  if (!waited && waited.error().code == ErrorClass::kDeadlineExceeded) return ok_status();
  return waited;
}

}  // namespace shoal::api::docker
