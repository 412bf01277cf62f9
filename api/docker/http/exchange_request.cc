// The part of Exchange that reads the request.
#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "api/docker/http/exchange_state.h"
#include "api/docker/http/parameters.h"
#include "api/http/text.h"
#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/types/number.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {
namespace {

// The limit of a message on the control socket. The largest config takes a third of it in base64.
constexpr size_t kMaxJsonBodyBytes = 4U << 20;
constexpr std::chrono::seconds kJsonBodyTimeout{30};

Error json_body_too_large() {
  return invalid_argument("request body too large: the limit for JSON is " +
                          std::to_string(kMaxJsonBodyBytes >> 20) + " MiB");
}

Status check_json_content_type(std::string_view type) {
  if (equal_ignoring_case(trim_space(type.substr(0, type.find(';'))), "application/json")) {
    return ok_status();
  }
  return invalid_argument(std::string(type.empty() ? "malformed" : "unsupported") +
                          " Content-Type header (" + excerpt(type) +
                          "): must be 'application/json'");
}

Error invalid_parameter(std::string_view name, std::string_view value, const char* expected) {
  return invalid_argument("invalid value for \"" + std::string(name) + "\": \"" + excerpt(value) +
                          "\" is not " + expected);
}

Error spool_failure(const std::string& directory) {
  const std::string reason = std::strerror(errno);
  return internal_error("cannot store the request body in " + directory + ": " + reason);
}

struct SpoolFile {
  explicit SpoolFile(std::string file) : path(std::move(file)) {}
  SpoolFile(const SpoolFile&) = delete;
  SpoolFile& operator=(const SpoolFile&) = delete;
  ~SpoolFile() { unlink(path.c_str()); }

  const std::string path;
};

}  // namespace

Status Exchange::State::invite_body() {
  if (!std::exchange(expects_continue, false) || response != Response::kNone) return ok_status();
  std::string_view line = "HTTP/1.1 100 Continue\r\n\r\n";
  return connection.send(line, kJsonBodyTimeout);
}

Result<size_t> Exchange::State::read_body(std::span<char> buffer, Instant deadline, int interrupt) {
  SHOAL_TRY(invite_body());
  while (body_status && !parser.is_done() && !buffer.empty()) {
    const Result<http::RequestParser::Progress> progress =
        parser.parse_body(connection.input(), buffer);
    if (!progress) {
      body_status = progress.error();
      break;
    }
    connection.consume(progress->consumed);
    if (progress->produced > 0 || parser.is_done()) return progress->produced;
    const size_t had = connection.input().size();
    const Result<bool> more = connection.receive(deadline, interrupt);
    if (!more && more.error().code == ErrorClass::kDeadlineExceeded) {
      body_status = invalid_argument("timed out reading the request body");
    } else if (!more) {
      body_status = more.error();
    } else if (!*more) {
      body_status = invalid_argument("unexpected EOF while reading the request body");
    } else if (interrupt >= 0 && connection.input().size() == had) {
      break;
    }
  }
  if (!body_status) return body_status.error();
  return size_t{0};
}

void Exchange::State::skip_received_body() {
  std::array<char, 1024> ignored{};
  while (body_status && !parser.is_done() && !connection.input().empty()) {
    const Result<http::RequestParser::Progress> progress =
        parser.parse_body(connection.input(), ignored);
    if (!progress) body_status = progress.error();
    if (!progress || progress->consumed == 0) return;
    connection.consume(progress->consumed);
  }
}

const std::string& Exchange::id() const { return state_.id; }

int Exchange::peer_pid() const {
  ucred peer{};
  socklen_t size = sizeof peer;
  getsockopt(state_.connection.socket(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
  return peer.pid;
}

int Exchange::api_version() const { return state_.target.api_version; }

bool Exchange::has_padded_version() const { return state_.target.has_padded_version; }

std::string Exchange::header(std::string_view name) const {
  return std::string(state_.parser.head().header(name));
}

std::string Exchange::query(std::string_view name) const {
  for (const auto& [key, value] : state_.target.query) {
    if (key == name) return value;
  }
  return {};
}

bool Exchange::has_query(std::string_view name) const {
  return std::ranges::any_of(state_.target.query,
                             [name](const auto& parameter) { return parameter.first == name; });
}

std::vector<std::string> Exchange::query_all(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [key, value] : state_.target.query) {
    if (key == name) values.push_back(value);
  }
  return values;
}

bool Exchange::query_bool(std::string_view name, bool if_missing) const {
  return has_query(name) ? parse_query_bool(query(name)) : if_missing;
}

Result<int64_t> Exchange::query_int(std::string_view name, int64_t if_missing) const {
  const std::string text = query(name);
  if (text.empty()) return if_missing;
  if (const std::optional<int64_t> number = parse_number<int64_t>(text)) return *number;
  return invalid_parameter(name, text, "an integer");
}

Result<int64_t> Exchange::query_time(std::string_view name) const {
  const std::string text = query(name);
  if (text.empty()) return int64_t{0};
  if (const std::optional<int64_t> time = parse_query_time(text)) return *time;
  return invalid_parameter(name, text, "a Unix timestamp");
}

Status Exchange::filters(google::protobuf::RepeatedPtrField<resources::Filter>& out) const {
  const std::string text = query("filters");
  SHOAL_TRY(state_.memory->grow(JsonInput::parsed_size(text)));
  auto parsed = SHOAL_TRY(parse_filters(text));
  for (auto& [key, value] : parsed) {
    resources::Filter& filter = *out.Add();
    filter.set_key(std::move(key));
    filter.set_value(std::move(value));
  }
  return ok_status();
}

Status Exchange::registry_auth(containers::RegistryAuth& out) const {
  // This is ample for any token, and it keeps the parsed form small.
  constexpr size_t kMaxHeaderBytes = 64U << 10;
  const std::string_view text = state_.parser.head().header("X-Registry-Auth");
  if (text.size() > kMaxHeaderBytes) {
    return invalid_argument("invalid X-Registry-Auth header: it is longer than 64 KiB");
  }
  RegistryLogin login = SHOAL_TRY(parse_registry_auth(text));
  out.set_username(std::move(login.username));
  out.set_password(std::move(login.password));
  out.set_identity_token(std::move(login.identity_token));
  out.set_server(std::move(login.server));
  return ok_status();
}

Result<JsonInput> Exchange::json_body() {
  const http::RequestHead& head = state_.parser.head();
  if (!state_.parser.is_done()) SHOAL_TRY(check_json_content_type(head.header("Content-Type")));
  if (head.content_length.value_or(0) > kMaxJsonBodyBytes) return json_body_too_large();
  const Instant deadline = monotonic_now() + kJsonBodyTimeout;
  std::string text;
  std::array<char, 4096> buffer{};
  while (const size_t size = SHOAL_TRY(state_.read_body(buffer, deadline))) {
    if (text.size() + size > kMaxJsonBodyBytes) return json_body_too_large();
    SHOAL_TRY(state_.memory->grow(size));
    text.append(buffer.data(), size);
  }
  SHOAL_TRY(state_.memory->grow(JsonInput::parsed_size(text)));
  return JsonInput::parse(text);
}

Result<size_t> Exchange::read_body(std::span<char> buffer) {
  return state_.read_body(buffer, monotonic_now() + kUploadStallTimeout);
}

Result<SpooledBody> Exchange::spool_body() {
  const std::string& directory = state_.server.spool_dir;
  SHOAL_TRY(make_directories(directory));
  std::string path = directory + "/body-XXXXXX";
  const UniqueFd file(mkostemp(path.data(), O_CLOEXEC));
  if (!file.valid()) return spool_failure(directory);
  SpooledBody body{path, std::make_shared<const SpoolFile>(path)};
  std::vector<char> buffer(kCopyBufferBytes);
  while (const size_t size = SHOAL_TRY(read_body(buffer))) {
    for (size_t done = 0; done < size;) {
      const ssize_t written = ::write(file.get(), buffer.data() + done, size - done);
      if (written < 0) return spool_failure(directory);
      done += static_cast<size_t>(written);
    }
  }
  return body;
}

}  // namespace shoal::api::docker
