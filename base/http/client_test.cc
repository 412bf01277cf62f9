#include "base/http/client.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace shoal {
namespace {

const std::string kOkLine = "HTTP/1.1 200 OK\r\n";
const std::string kChunkedHead = kOkLine + "Transfer-Encoding: chunked\r\n\r\n";

TEST(HttpClient, EncodesRequests) {
  EXPECT_EQ(encode_request({"GET", "/a", {{"Host", "h"}}, true}),
            "GET /a HTTP/1.0\r\nHost: h\r\n\r\n");
  EXPECT_EQ(encode_request({"POST", "/a", {}}, "{}"),
            "POST /a HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_EQ(encode_chunked_request({"PUT", "/a", {}}),
            "PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");
  EXPECT_EQ(encode_chunk("0123456789") + encode_chunk(""), "a\r\n0123456789\r\n0\r\n\r\n");
}

void expect_hello_in_parts(std::string_view text, size_t part_size) {
  HttpResponse response;
  for (size_t at = 0; at < text.size(); at += part_size) {
    ASSERT_FALSE(response.is_complete());
    ASSERT_TRUE(response.receive(text.substr(at, part_size)).ok());
  }
  EXPECT_TRUE(response.keep_alive());
  EXPECT_EQ(response.body(), "hello");
}

TEST(HttpClient, ParsesAResponseInPartsOfAnySize) {
  for (const std::string& text :
       {kOkLine + "Content-Length: 5\r\n\r\nhello",
        kChunkedHead + "2\r\nhe\r\n3;a=b\r\nllo\r\n0\r\nTrailer: x\r\n\r\n"}) {
    for (size_t size = 1; size <= text.size(); ++size) expect_hello_in_parts(text, size);
  }
}

TEST(HttpClient, StreamsABodyThatEndsWithTheConnection) {
  HttpResponse response;
  ASSERT_TRUE(response.receive("HTTP/1.0 404 Not Found\r\n").ok());
  EXPECT_EQ(response.status(), 0);
  ASSERT_TRUE(response.receive("\r\none").ok());
  EXPECT_EQ(response.status(), 404);
  response.body().clear();
  ASSERT_TRUE(response.receive("two").ok());
  EXPECT_TRUE(response.receive_eof().ok());
  EXPECT_TRUE(response.is_complete());
  EXPECT_FALSE(response.keep_alive());
  EXPECT_EQ(response.body(), "two");
}

TEST(HttpClient, KeepsNoBytesAfterTheEnd) {
  HttpResponse response;
  ASSERT_TRUE(response.receive(kOkLine + "Content-Length: 2\r\n\r\n{}more").ok());
  ASSERT_TRUE(response.receive("more").ok());
  EXPECT_EQ(response.buffered_bytes(), 2U);
}

TEST(HttpClient, ReportsAResponseThatIsCutShort) {
  EXPECT_EQ(HttpResponse().receive_eof().error(), unavailable("end of stream"));
  for (const std::string& text : {kOkLine, kOkLine + "Content-Length: 5\r\n\r\nhe", kChunkedHead}) {
    HttpResponse response;
    ASSERT_TRUE(response.receive(text).ok());
    EXPECT_EQ(response.receive_eof().error(), unavailable("partial message")) << text;
  }
}

TEST(HttpClient, TellsLimitsFromMalformedInput) {
  const std::string filler(200, 'x');
  const std::vector<std::string> oversized = {
      kOkLine + "X: " + filler + "\r\n\r\n", kOkLine + "\r\n" + filler,
      kOkLine + "Content-Length: 101\r\n\r\n{", kChunkedHead + "ffff\r\n",
      kChunkedHead + "1;a=" + filler};
  for (const std::string& text : oversized) {
    const Status status = HttpResponse({100, 100, 100}).receive(text);
    EXPECT_EQ(status.error().code, ErrorClass::kResourceExhausted) << text;
  }
  EXPECT_EQ(HttpResponse().receive("SSH-2.0-OpenSSH_9.2\r\n").error().code, ErrorClass::kDataLoss);
}

}  // namespace
}  // namespace shoal
