#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/docker/http/parameters.h"
#include "api/docker/http/target.h"
#include "api/docker/router.h"
#include "api/http/request_parser.h"
#include "base/codec/text.h"

namespace shoal::api::docker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Pair;

template <typename T>
std::string error_text(const Result<T>& result) {
  return result ? "no error" : result.error().message;
}

TEST(Target, IsSplitAndDecoded) {
  const Target target = *parse_target("/v1.41/images/a%2Fb+c:1/json?t=x+y%26&t=&&all");
  EXPECT_EQ(target.api_version, 41);
  EXPECT_EQ(target.path, "/images/a/b+c:1/json");
  EXPECT_THAT(target.query, ElementsAre(Pair("t", "x y&"), Pair("t", ""), Pair("all", "")));
  EXPECT_FALSE(target.has_padded_version);
  EXPECT_TRUE(parse_target("/v1.041/info")->has_padded_version);
  EXPECT_EQ(parse_target("/v1.041/info")->api_version, 41);
  EXPECT_EQ(parse_target("/volumes/v")->api_version, kNewestApiVersion);
  EXPECT_EQ(parse_target("/containers//web/json")->path, "/containers/web/json");
  EXPECT_EQ(parse_target("http://docker/v1.24/info")->path, "/info");
}

TEST(Target, IsRefusedWithAReason) {
  EXPECT_THAT(error_text(parse_target("/v1.50/info")), HasSubstr("1.50 is too new"));
  EXPECT_THAT(error_text(parse_target("/v1.99999999999/info")), HasSubstr("too new"));
  EXPECT_THAT(error_text(parse_target("/v2/info")), HasSubstr("too new"));
  EXPECT_THAT(error_text(parse_target("/v1.23/info")), HasSubstr("1.23 is too old"));
  for (const char* text : {"/a%", "/a%4", "/a%-1", "/?a=%zz", "/%ff", "/?a=%00", "info"}) {
    EXPECT_THAT(error_text(parse_target(text)), HasSubstr("invalid URL")) << text;
  }
}

TEST(Router, PrefersThePatternWithTheMostLiteralCharacters) {
  Router router;
  for (const char* pattern : {"/images/{name...}", "/images/{name...}/json", "/images/json",
                              "/nodes/{id}", "/nodes/{id}/points/{point}"}) {
    router.add("GET", pattern, nullptr);
  }
  const auto find = [&](std::string_view path) {
    const Router::Match match = router.find("GET", path);
    return match.route == nullptr ? "none" : match.route->pattern + " " + match.id;
  };
  EXPECT_EQ(find("/images/json"), "/images/json ");
  EXPECT_EQ(find("/images/a/json/json"), "/images/{name...}/json a/json");
  EXPECT_EQ(find("/images/a/b"), "/images/{name...} a/b");
  EXPECT_EQ(find("/nodes/a/points/b"), "/nodes/{id}/points/{point} a");
  EXPECT_EQ(find("/nodes/a/b"), "none");
  EXPECT_EQ(find("/nodes/"), "none");
  EXPECT_EQ(router.find("POST", "/images/json").route, nullptr);
}

TEST(Parameters, BooleansAndTimes) {
  for (const char* no : {"", "0", "False", " no", "NONE"}) EXPECT_FALSE(parse_query_bool(no)) << no;
  for (const char* yes : {"1", "True", "x"}) EXPECT_TRUE(parse_query_bool(yes)) << yes;
  EXPECT_EQ(parse_query_time("2.5"), 2'500'000'000);
  EXPECT_EQ(parse_query_time("1.0000000019"), 1'000'000'001);
  EXPECT_EQ(parse_query_time("99999999999"), INT64_MAX);
  EXPECT_EQ(parse_query_time("-62135596800"), 0);
  for (const char* bad : {"now", "1.x", ".5", "1.-5"}) EXPECT_FALSE(parse_query_time(bad)) << bad;
}

TEST(Parameters, FiltersHaveTwoForms) {
  EXPECT_THAT(*parse_filters(R"({"label":{"a=b":true},"name":["x","y"],"id":null})"),
              ElementsAre(Pair("label", "a=b"), Pair("name", "x"), Pair("name", "y")));
  EXPECT_THAT(*parse_filters(""), IsEmpty());
  for (const char* bad : {"[]", "{", R"({"a":"b"})", R"({"a":[1]})", R"({"a":{"b":"c"}})"}) {
    EXPECT_THAT(error_text(parse_filters(bad)), HasSubstr("invalid filter")) << bad;
  }
}

TEST(Parameters, RegistryAuth) {
  const auto parse = [](std::string_view json) {
    return parse_registry_auth(to_base64(as_bytes(json)));
  };
  const RegistryLogin login = *parse(R"({"Username":"u","password":"p","serveraddress":"s"})");
  EXPECT_EQ(login.username + login.password + login.server, "ups");
  EXPECT_EQ(parse(R"({"auth":"dTpwOnE="})")->password, "p:q");
  EXPECT_EQ(parse(R"({"serveraddress":"s"})")->server, "");
  EXPECT_EQ(parse_registry_auth("not base64!")->username, "");
  EXPECT_THAT(error_text(parse(R"({"registrytoken":"t"})")), HasSubstr("not supported"));
}

TEST(RequestParser, DecodesChunksThatArriveByteByByte) {
  http::RequestParser parser;
  ASSERT_TRUE(parser.parse_head("PUT /a HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n"));
  EXPECT_TRUE(parser.head().keep_alive);
  std::string input;
  std::string body;
  for (const char byte : std::string("2;x=y\r\nab\r\n1\r\nc\r\n0\r\nLate: 1\r\n\r\n")) {
    EXPECT_FALSE(parser.is_done());
    input += byte;
    std::array<char, 4> output{};
    const http::RequestParser::Progress progress = *parser.parse_body(input, output);
    input.erase(0, progress.consumed);
    body.append(output.data(), progress.produced);
  }
  EXPECT_TRUE(parser.is_done());
  EXPECT_EQ(body, "abc");
  EXPECT_EQ(parser.head().header("Late"), "");
}

TEST(RequestParser, RefusesAmbiguousLengths) {
  for (const std::string headers :
       {"Content-Length: 1\r\nContent-Length: 2", "Content-Length: -1", "Transfer-Encoding: gzip",
        "Content-Length: 1\r\nTransfer-Encoding: chunked"}) {
    EXPECT_FALSE(http::RequestParser().parse_head("PUT /a HTTP/1.1\r\n" + headers + "\r\n\r\n"))
        << headers;
  }
}

TEST(JsonInput, ReadsAsGoDoes) {
  const JsonInput body = *JsonInput::parse(
      R"({"tty":true,"Cmd":"ls","Env":["A"],"N":1e3,"Data":"aGk=","Labels":{"a":null},"X":null})");
  EXPECT_TRUE(body["Tty"].boolean());
  EXPECT_THAT(body["Cmd"].strings(), ElementsAre("ls"));
  EXPECT_THAT(body["Env"].strings(), ElementsAre("A"));
  EXPECT_EQ(body["N"].uint32(), 1000U);
  EXPECT_EQ(body["Data"].bytes(), "hi");
  EXPECT_THAT(body["Labels"].string_map(), ElementsAre(Pair("a", "")));
  EXPECT_FALSE(body["Labels"].has_value());
  EXPECT_EQ(body["X"]["Y"].int64(), 0);
  EXPECT_TRUE(body.status());
  EXPECT_FALSE(JsonInput::parse(" \n")->present());
}

TEST(JsonInput, KeepsTheFirstMistakeWithItsPath) {
  const JsonInput body = *JsonInput::parse(R"({"A":[{"B":-1}],"C":2})");
  EXPECT_EQ(body["A"].items()[0]["B"].uint64(), 0U);
  EXPECT_EQ(body["C"].string(), "");
  EXPECT_THAT(error_text(body.status()), HasSubstr("A[0].B: expected an integer from 0"));
}

TEST(JsonInput, ListsUnreadValues) {
  const JsonInput body =
      *JsonInput::parse(R"({"A":[{"B":1,"C":2}],"D":{"E":1},"F":{"G":0},"H":{"I":1}})");
  body["A"].items()[0]["B"].int64();
  EXPECT_EQ(body["H"].value().json(), R"({"I":1})");
  EXPECT_THAT(body.unread(), ElementsAre("A[0].C", "D"));
}

TEST(JsonInput, IsBounded) {
  std::string many = "[0";
  for (int i = 0; i < 100'000; ++i) many += ",0";
  for (const std::string& text : {many + "]", std::string(40, '[') + std::string(40, ']'),
                                  std::string("\"\xff\""), std::string("{} {}")}) {
    EXPECT_THAT(error_text(JsonInput::parse(text)), HasSubstr("invalid JSON"));
  }
  EXPECT_TRUE(JsonInput::parse("\"\\\"" + many + "\""));
}

}  // namespace
}  // namespace shoal::api::docker
