// The client side of HTTP/1.x: HttpRequest encodes a request, and HttpResponse parses the answer as
// its bytes arrive. Neither does I/O. The caller owns the connection and the deadline, so blocking,
// polling and asynchronous callers can share them.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"

namespace shoal {

struct HttpRequest {
  std::string method;
  std::string target;
  std::vector<std::pair<std::string, std::string>> headers;
  bool http_1_0 = false;
};

// Encodes a request without a body.
std::string encode_request(const HttpRequest& request);
// Encodes a request with a body and its Content-Length.
std::string encode_request(HttpRequest request, std::string_view body);
// Encodes the head of a request whose body follows in chunks. An empty chunk ends the body.
std::string encode_chunked_request(HttpRequest request);
std::string encode_chunk(std::string_view data);

struct HttpLimits {
  uint32_t max_header_bytes = 8U << 10;
  // This counts the whole body, and a larger announced size fails immediately.
  uint64_t max_body_bytes = std::numeric_limits<uint64_t>::max();
  // The other limits cover neither the line that starts a chunk nor the trailer.
  size_t max_unparsed_bytes = std::numeric_limits<size_t>::max();
};

class HttpResponse {
 public:
  explicit HttpResponse(const HttpLimits& limits = {});
  HttpResponse(const HttpResponse&) = delete;
  HttpResponse& operator=(const HttpResponse&) = delete;
  HttpResponse(HttpResponse&& other) noexcept;
  HttpResponse& operator=(HttpResponse&& other) noexcept;
  ~HttpResponse();

  // Parses the next bytes, and ignores any after the end of the response. It fails with
  // kResourceExhausted beyond a limit, and with kDataLoss if the bytes are not HTTP.
  Status receive(std::string_view bytes);
  // Reports the end of the connection. It fails with kUnavailable if the response is cut short.
  Status receive_eof();

  // Returns 0 until all headers have arrived.
  int status() const;
  bool is_complete() const;
  // Returns whether the response is complete and its connection can carry another request.
  bool keep_alive() const;
  // Returns the body so far. A caller that streams the body erases what it has consumed.
  std::string& body();
  const std::string& body() const;
  // Returns the size of the body in memory plus that of the unparsed input.
  size_t buffered_bytes() const;

 private:
  class Parser;
  std::unique_ptr<Parser> parser_;
};

}  // namespace shoal
