// Any bytes as a request to the Docker API, and as each of its parts: the target, the filters, the
// registry credentials and a JSON body.
#include <array>

#include "api/docker/http/parameters.h"
#include "api/docker/http/target.h"
#include "api/docker/json_input.h"
#include "api/http/request_parser.h"
#include "api/http/text.h"
#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/types/check.h"

namespace shoal::api::docker {
namespace {

template <typename T>
bool is_accepted(const Result<T>& result) {
  SHOAL_CHECK(result.ok() || result.error().code == ErrorClass::kInvalidArgument,
              "a bad request is the client's error");
  return result.ok();
}

void read_everything(const JsonInput& input) {
  input.boolean();
  input.int64();
  input.uint64();
  input.uint32();
  input.number();
  input.bytes();
  input.strings();
  input.string_map();
  SHOAL_CHECK(is_utf8(input.string()), "protobuf accepts every string");
  for (const JsonInput& item : input.items()) read_everything(item);
  for (const auto& member : input.members()) read_everything(member.second);
}

void fuzz_json(std::string_view text) {
  const Result<JsonInput> document = JsonInput::parse(text);
  if (!is_accepted(document)) return;
  (void)document->unread();
  read_everything(*document);
  SHOAL_CHECK(document->unread().empty(), "everything was read");
  (void)document->value().json();
  is_accepted(document->status());
}

void fuzz_target(std::string_view text) {
  const Result<Target> target = parse_target(text);
  if (!is_accepted(target)) return;
  SHOAL_CHECK(target->path.starts_with('/') && is_utf8(target->path), "the path is clean");
  for (const auto& [name, value] : target->query) {
    SHOAL_CHECK(is_utf8(name) && is_utf8(value), "protobuf accepts every parameter");
    parse_query_bool(value);
    parse_query_time(value);
    is_accepted(parse_filters(value));
  }
}

// Returns the body if the request is whole and valid. The input arrives `step` bytes at a time.
std::optional<std::string> fuzz_request(std::string_view text, size_t step) {
  const size_t blank = text.find("\r\n\r\n");
  const std::string_view head = text.substr(0, blank == text.npos ? blank : blank + 4);
  http::RequestParser parser;
  if (!is_accepted(parser.parse_head(head))) return std::nullopt;
  fuzz_target(parser.head().target);
  is_accepted(parse_registry_auth(parser.head().header("X-Registry-Auth")));
  text.remove_prefix(head.size());
  std::string input;
  std::string body;
  while (!parser.is_done()) {
    std::array<char, 16> output{};
    const auto progress = parser.parse_body(input, output);
    if (!is_accepted(progress)) return std::nullopt;
    input.erase(0, progress->consumed);
    body.append(output.data(), progress->produced);
    if (progress->consumed > 0) continue;
    if (text.empty()) return std::nullopt;
    input += text.substr(0, step);
    text.remove_prefix(std::min(step, text.size()));
  }
  return body;
}

void fuzz_all_parsers(std::string_view text) {
  const std::optional<std::string> whole = fuzz_request(text, text.size());
  const std::optional<std::string> dribbled = fuzz_request(text, 1);
  SHOAL_CHECK(!whole || !dribbled || whole == dribbled, "the body does not depend on its timing");
  fuzz_json(whole.value_or(std::string(text)));
  fuzz_target(text);
  is_accepted(parse_filters(text));
  const std::string encoded = to_base64(as_bytes(text));
  SHOAL_CHECK(decode_base64(encoded) == text, "base64 round-trips");
  is_accepted(parse_registry_auth(encoded));
}

}  // namespace
}  // namespace shoal::api::docker

extern "C" int docker_request_fuzz(const uint8_t* data, size_t size) {
  shoal::api::docker::fuzz_all_parsers({reinterpret_cast<const char*>(data), size});
  return 0;
}
