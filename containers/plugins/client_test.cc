// The client against programs that answer, refuse, hang, flood and die; how plugins are found.
#include "containers/plugins/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <mutex>

#include "base/runtime/files.h"
#include "tests/fakes/plugin_program.h"

namespace shoal::worker::plugin {
namespace {

using shoal::fakes::http_success;
using shoal::fakes::PluginProgram;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::chrono::seconds kLong{60};
constexpr char kAble[] = R"({"Implements": ["NetworkDriver"]})";

class PluginClientTest : public testing::Test {
 protected:
  PluginClientTest() {
    char pattern[] = "/tmp/shoal-plugins-XXXXXX";
    directory_ = mkdtemp(pattern);
    places_ = {directory_ + "/run", {directory_ + "/etc", directory_ + "/lib"}};
    for (const std::string& each : {places_.sockets, places_.specs[0], places_.specs[1]}) {
      EXPECT_TRUE(make_directories(each).ok());
    }
    client_ = std::make_unique<Client>(places_);
  }
  ~PluginClientTest() override {
    client_.reset();
    std::filesystem::remove_all(directory_);
  }

  std::future<Result<std::string>> start(const std::string& plugin,
                                         std::chrono::milliseconds patience = kLong,
                                         const std::string& method = "NetworkDriver.Leave") {
    auto promise = std::make_shared<std::promise<Result<std::string>>>();
    client_->call({plugin, method, "{}"}, patience,
                  [promise](Result<std::string> answer) { promise->set_value(std::move(answer)); });
    return promise->get_future();
  }
  std::string socket(const std::string& name) { return places_.sockets + "/" + name + ".sock"; }
  void write(const std::string& path, const std::string& text) {
    EXPECT_TRUE(write_file_atomic(path, text, 0600, Outlives::kProcess).ok());
  }

  std::string directory_;
  Places places_;
  std::unique_ptr<Client> client_;
};

TEST_F(PluginClientTest, IntroducesItselfOnceAndAsks) {
  PluginProgram weaver(socket("weaver"), [](const std::string& path, const auto&) {
    return http_success(path == "POST /Plugin.Activate" ? kAble : R"({"Err": ""})");
  });
  EXPECT_EQ(*start("weaver").get(), R"({"Err": ""})");
  EXPECT_TRUE(start("weaver").get().ok());
  EXPECT_THAT(weaver.asked(), ElementsAre("POST /Plugin.Activate", "POST /NetworkDriver.Leave",
                                          "POST /NetworkDriver.Leave"));
  const auto wrong = start("weaver", kLong, "IpamDriver.RequestPool").get();
  EXPECT_TRUE(wrong.ok()) << "it was introduced; what it answers is another matter";
}

TEST_F(PluginClientTest, OneThatHangsHoldsUpNobody) {
  PluginProgram hung(socket("hung"), [](const auto&...) { return PluginProgram::kHang; });
  PluginProgram weaver(socket("weaver"), [](const auto&...) { return http_success(kAble); });
  auto late = start("hung", std::chrono::milliseconds(300));
  auto never = start("hung");
  EXPECT_TRUE(start("weaver").get().ok());
  EXPECT_EQ(late.get().error().code, ErrorClass::kDeadlineExceeded);
  client_.reset();  // nor the end
}

TEST_F(PluginClientTest, WhatIsNoAnswerIsAnError) {
  std::mutex mutex;  // Guards `answer`.
  std::string answer;
  PluginProgram odd(socket("odd"), [&](const std::string& path, const auto&) {
    const std::lock_guard lock(mutex);
    return path == "POST /Plugin.Activate" ? http_success(kAble) : answer;
  });
  const std::vector<std::tuple<std::string, ErrorClass, std::string>> cases = {
      {"", ErrorClass::kUnavailable, "not reachable"},
      {"SSH-2.0-OpenSSH_9.2\r\n", ErrorClass::kDataLoss, "not valid HTTP"},
      {"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{}", ErrorClass::kUnavailable, ""},
      {http_success(std::string(kMaxAnswer + 1, ' ')), ErrorClass::kDataLoss, "too large"},
      {"HTTP/1.1 200 OK\r\nX: " + std::string(1 << 20, 'x'), ErrorClass::kDataLoss, "too large"},
      {"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", ErrorClass::kUnimplemented, "Leave"},
      {"HTTP/1.1 500 Oh\r\nContent-Length: 17\r\n\r\n{\"Err\": \"no net\"}", ErrorClass::kConflict,
       "no net"},
      {"HTTP/1.1 500 Oh\r\nContent-Length: 5\r\n\r\noh no", ErrorClass::kConflict, "oh no"}};
  for (const auto& [text, code, words] : cases) {
    {
      const std::lock_guard lock(mutex);
      answer = text;
    }
    const auto said = start("odd").get();
    ASSERT_FALSE(said.ok()) << text.substr(0, 60);
    EXPECT_EQ(said.error().code, code) << text.substr(0, 60) << said.error().message;
    EXPECT_THAT(said.error().message, HasSubstr(words));
  }
}

// The timeout is far away, so only a limit on the size can end these calls with kDataLoss.
TEST_F(PluginClientTest, AnOversizedOrEndlessResponseEndsAtTheLimit) {
  const std::string ok = "HTTP/1.1 200 OK\r\n";
  const std::string chunked = ok + "Transfer-Encoding: chunked\r\n\r\n";
  const std::string forever = PluginProgram::kForever;
  const std::string filler(0x1000, 'x');
  const std::vector<std::string> responses = {
      ok + forever + "X: " + filler + "\r\n",
      ok + "\r\n" + forever + filler,
      ok + "Content-Length: 1000000000000\r\n\r\n{" + forever + filler,
      "HTTP/1.1 500 Error\r\n\r\n" + forever + filler,
      chunked + forever + "1000\r\n" + filler + "\r\n",
      chunked + "ffffffffff\r\n" + forever + filler,
      chunked + "1;extension=" + forever + filler,
      chunked + "0\r\n" + forever + "Trailer: " + filler + "\r\n"};
  const std::string able = R"({"Implements": ["NetworkDriver", "IpamDriver", "VolumeDriver"]})";
  for (size_t i = 0; i < responses.size(); ++i) {
    for (const std::string method :
         {"Plugin.Activate", "NetworkDriver.Join", "IpamDriver.RequestPool", "VolumeDriver.Get"}) {
      const std::string name = method + std::to_string(i);
      PluginProgram flood(socket(name), [&](const std::string& request, const auto&) {
        return request == "POST /" + method ? responses[i] : http_success(able);
      });
      const auto said = start(name, kLong, method).get();
      ASSERT_FALSE(said.ok()) << name;
      EXPECT_EQ(said.error(), data_loss("response is too large")) << name << said.error().message;
    }
  }
}

TEST_F(PluginClientTest, AResponseThatNeverReachesTheLimitEndsAtTheTimeout) {
  // Only one byte of each chunk counts as the body.
  PluginProgram slow(socket("slow"), [](const auto&...) {
    return "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" +
           std::string(PluginProgram::kForever) + "1;a=" + std::string(60'000, 'x') + "\r\n \r\n";
  });
  const auto said = start("slow", std::chrono::milliseconds(100)).get();
  EXPECT_EQ(said.error().code, ErrorClass::kDeadlineExceeded) << said.error().message;
}

TEST_F(PluginClientTest, OneThatCannotIsRefused) {
  PluginProgram disk(socket("disk"), [](const auto&...) {
    return http_success(R"({"Implements": ["VolumeDriver"]})");
  });
  EXPECT_THAT(start("disk").get().error().message, HasSubstr("does not implement NetworkDriver"));
  EXPECT_EQ(start("nobody").get().error().code, ErrorClass::kNotFound);
}

TEST_F(PluginClientTest, AreFoundWhereDockerLooks) {
  PluginProgram there(socket("there"), [](const auto&...) { return ""; });
  write(places_.specs[0] + "/plain.spec", "  unix:///x/y.sock\n");
  write(places_.specs[0] + "/there.spec", "tcp://9.9.9.9:1");
  write(places_.specs[1] + "/net.json", R"({"Name": "net", "Addr": "http://localhost:8080/"})");
  write(places_.specs[1] + "/six.spec", "tcp://[::1]:99");
  write(places_.specs[1] + "/tls.spec", "https://1.2.3.4:5");
  write(places_.specs[1] + "/odd.json", "[]");
  write(places_.specs[1] + "/name.spec", "tcp://plugins.example:80");
  EXPECT_EQ(find_plugin(places_, "there")->path, socket("there")) << "sockets come first";
  EXPECT_EQ(find_plugin(places_, "plain")->path, "/x/y.sock");
  EXPECT_EQ(find_plugin(places_, "net")->tcp.str(), "127.0.0.1:8080");
  EXPECT_EQ(find_plugin(places_, "six")->tcp.str(), "[::1]:99");
  EXPECT_EQ(find_plugin(places_, "tls").error().code, ErrorClass::kUnimplemented);
  for (const char* name : {"odd", "name"}) {
    EXPECT_THAT(find_plugin(places_, name).error().message, HasSubstr(places_.specs[1])) << name;
  }
  EXPECT_THAT(list_plugins(places_), ElementsAre("net", "plain", "six", "there"));
  for (const char* name : {"", "..", "../lib/net", "none"}) {
    EXPECT_EQ(find_plugin(places_, name).error().code, ErrorClass::kNotFound) << name;
  }
}

}  // namespace
}  // namespace shoal::worker::plugin
