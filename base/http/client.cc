#include "base/http/client.h"

// Beast 1.81 asserts on a valid last chunk that arrives in several parts.
#define BOOST_DISABLE_ASSERTS
#include <boost/beast/http/basic_parser.hpp>

#include "base/types/format.h"

namespace shoal {

namespace beast_http = boost::beast::http;

std::string encode_request(const HttpRequest& request) {
  std::string head = request.method + " " + request.target;
  head += request.http_1_0 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n";
  for (const auto& [name, value] : request.headers) {
    head.append(name).append(": ").append(value).append("\r\n");
  }
  return head + "\r\n";
}

std::string encode_request(HttpRequest request, std::string_view body) {
  request.headers.emplace_back("Content-Length", std::to_string(body.size()));
  return encode_request(request).append(body);
}

std::string encode_chunked_request(HttpRequest request) {
  request.headers.emplace_back("Transfer-Encoding", "chunked");
  return encode_request(request);
}

std::string encode_chunk(std::string_view data) {
  return format("{:x}\r\n{}\r\n", data.size(), data);
}

// Beast's own response parser would reserve all the memory that Content-Length announces.
class HttpResponse::Parser final : public beast_http::basic_parser<false> {
 public:
  size_t max_unparsed_bytes = 0;
  std::string unparsed;
  std::string body;
  int status = 0;

 private:
  using Code = boost::beast::error_code;
  using Text = boost::beast::string_view;

  void on_response_impl(int code, Text /*reason*/, int /*version*/, Code& /*error*/) override {
    status = code;
  }
  size_t on_body_impl(Text data, Code& /*error*/) override {
    body.append(data.data(), data.size());
    return data.size();
  }
  size_t on_chunk_body_impl(uint64_t /*remaining*/, Text data, Code& error) override {
    return on_body_impl(data, error);
  }
  // NOLINTBEGIN(readability-named-parameter): Beast requires these callbacks.
  void on_request_impl(beast_http::verb, Text, Text, int, Code&) override {}
  void on_field_impl(beast_http::field, Text, Text, Code&) override {}
  void on_header_impl(Code&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, Code&) override {}
  void on_chunk_header_impl(uint64_t, Text, Code&) override {}
  void on_finish_impl(Code&) override {}
  // NOLINTEND(readability-named-parameter)
};

HttpResponse::HttpResponse(const HttpLimits& limits) : parser_(std::make_unique<Parser>()) {
  parser_->header_limit(limits.max_header_bytes);
  parser_->body_limit(limits.max_body_bytes);
  parser_->max_unparsed_bytes = limits.max_unparsed_bytes;
}

HttpResponse::HttpResponse(HttpResponse&& other) noexcept = default;
HttpResponse& HttpResponse::operator=(HttpResponse&& other) noexcept = default;
HttpResponse::~HttpResponse() = default;

// The parser is not eager, because Boost 1.74 would then overlook a Content-Length that is too
// large.
Status HttpResponse::receive(std::string_view bytes) {
  std::string_view rest = parser_->unparsed.append(bytes);
  boost::beast::error_code error;
  while (!rest.empty() && !error && !is_complete()) {
    rest.remove_prefix(parser_->put(boost::asio::const_buffer(rest.data(), rest.size()), error));
  }
  parser_->unparsed.erase(0, parser_->unparsed.size() - (is_complete() ? 0 : rest.size()));
  if (error == beast_http::error::header_limit || error == beast_http::error::body_limit) {
    return resource_exhausted(error.message());
  }
  if (error && error != beast_http::error::need_more) return data_loss(error.message());
  if (parser_->unparsed.size() >= parser_->max_unparsed_bytes) {
    return resource_exhausted("buffer overflow");
  }
  return ok_status();
}

Status HttpResponse::receive_eof() {
  if (is_complete()) return ok_status();
  if (!parser_->got_some()) return unavailable("end of stream");
  boost::beast::error_code error;
  parser_->put_eof(error);
  return error ? unavailable(error.message()) : ok_status();
}

int HttpResponse::status() const { return parser_->is_header_done() ? parser_->status : 0; }
bool HttpResponse::is_complete() const { return parser_->is_done(); }
bool HttpResponse::keep_alive() const { return is_complete() && parser_->keep_alive(); }
std::string& HttpResponse::body() { return parser_->body; }
const std::string& HttpResponse::body() const { return parser_->body; }
size_t HttpResponse::buffered_bytes() const { return body().size() + parser_->unparsed.size(); }

}  // namespace shoal
