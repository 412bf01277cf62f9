#include "api/docker/http/server.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <filesystem>
#include <future>

#include "api/docker/read_only/routes.h"
#include "api/docker/routes.h"
#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Hands the one call or stream of a test to the test.
struct HeldBackend final : rpc::Handler {
  void handle(std::shared_ptr<rpc::Call> held) override { call.set_value(std::move(held)); }
  void open(std::shared_ptr<rpc::Stream> held) override { stream.set_value(std::move(held)); }
  void after(std::function<void()> work) override { work(); }

  std::promise<std::shared_ptr<rpc::Call>> call;
  std::promise<std::shared_ptr<rpc::Stream>> stream;
};

Status upload_route(Exchange& exchange) {
  SHOAL_TRY(exchange.upload(rpc::kLoadImages, {}));
  return exchange.respond(204);
}

Status stream_route(Exchange& exchange) {
  SHOAL_TRY(exchange.begin_stream("text/plain"));
  return exchange.stream(rpc::kStreamPullImage, {}, [&](const containers::PullProgress&) {
    return exchange.write("message");
  });
}

class ServerTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    Router router;
    router.add("PUT", "/upload", upload_route);
    router.add("GET", "/stream", stream_route);
    router.add("PUT", "/spool", [](Exchange& exchange) -> Status {
      const SpooledBody body = SHOAL_TRY(exchange.spool_body());
      return exchange.respond(200, "text/plain", SHOAL_TRY(read_file(body.path)));
    });
    router.add("POST", "/hijack", [](Exchange& exchange) -> Status {
      return exchange.write(SHOAL_TRY(exchange.hijack("text/plain")).buffered);
    });
    server_ = *Server::open(path(), directory_ + "/spool", std::move(router));
    server_->start(backend_);
  }

  void TearDown() override {
    server_.reset();
    std::filesystem::remove_all(directory_);
  }

  std::string path() const { return directory_ + "/docker.sock"; }

  UniqueFd request(std::string_view text) const {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path().copy(address.sun_path, sizeof address.sun_path - 1);
    UniqueFd client(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    EXPECT_EQ(connect(client.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(send(client.get(), text.data(), text.size(), 0), std::ssize(text));
    return client;
  }

  // Reads until the text ends with `end`, or to the end of the input.
  static std::string receive(const UniqueFd& from, std::string_view end = {}) {
    std::string text;
    for (char byte = 0; (end.empty() || !text.ends_with(end)) && read(from.get(), &byte, 1) == 1;) {
      text += byte;
    }
    return text;
  }

  static UniqueFd open_upload(const rpc::Call& call) {
    const std::string& pipe = rpc::request_of<containers::LoadImagesRequest>(call).path();
    return UniqueFd(open(pipe.c_str(), O_RDONLY | O_CLOEXEC));
  }

  std::string directory_ = testing::TempDir() + "docker-api-XXXXXX";
  HeldBackend backend_;
  std::unique_ptr<Server> server_;
};

// No lab has this many nodes. long_lists_test.py covers the other lists with a real daemon.
struct CrowdedBackend final : rpc::Handler {
  static constexpr size_t kObjects = 3000;

  void handle(std::shared_ptr<rpc::Call> call) override {
    for (size_t i = 0; i < kObjects; ++i) {
      if (call->method == rpc::kFindNodes.id) {
        static_cast<control::ListNodesResponse*>(call->response)->add_nodes()->set_id("n");
      } else if (call->method == rpc::kFindTasks.id) {
        auto* const listed = static_cast<control::ListTasksResponse*>(call->response)->add_tasks();
        listed->mutable_task()->mutable_status()->set_message("sesame");
      }
    }
    call->done(ok_status());
  }
  void open(std::shared_ptr<rpc::Stream> stream) override { stream->finish(ok_status()); }
  void after(std::function<void()> work) override { work(); }
};

TEST_F(ServerTest, BothSocketsListThousandsOfNodesAndTasks) {
  static CrowdedBackend crowded;  // It must outlive the server.
  for (const bool read_only : {false, true}) {
    server_.reset();
    server_ = *Server::open(path(), directory_ + "/spool",
                            read_only ? make_read_only_router(make_router()) : make_router());
    server_->start(crowded);
    for (const std::string list : {"/nodes", "/tasks"}) {
      const UniqueFd client = request("GET " + list + " HTTP/1.0\r\n\r\n");
      receive(client, "\r\n\r\n");
      std::string body(16U << 20, ' ');
      const ssize_t size = recv(client.get(), body.data(), body.size(), MSG_WAITALL);
      ASSERT_GT(size, 0) << list;
      body.resize(static_cast<size_t>(size));
      const auto parsed = parse_json(body);
      ASSERT_TRUE(parsed && parsed->is_array()) << list;
      EXPECT_EQ(parsed->get_array().size(), CrowdedBackend::kObjects) << list;
      EXPECT_EQ(body.find("sesame") != body.npos, list == "/tasks" && !read_only) << list;
    }
  }
}

TEST_F(ServerTest, AnUploadReachesTheBackendThroughAPipe) {
  const UniqueFd client =
      request("PUT /upload HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n");
  const auto call = backend_.call.get_future().get();
  EXPECT_EQ(receive(open_upload(*call)), "ab");
  call->done(ok_status());
  EXPECT_THAT(receive(client, "\r\n\r\n"), StartsWith("HTTP/1.1 204 "));
}

TEST_F(ServerTest, AnUploadIsAnsweredAsSoonAsTheBackendRefusesIt) {
  const UniqueFd client = request("PUT /upload HTTP/1.1\r\nContent-Length: 100\r\n\r\nab");
  backend_.call.get_future().get()->done(not_found("no such thing"));
  const std::string response = receive(client);
  EXPECT_THAT(response, StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(response, EndsWith("Connection: close\r\n\r\n{\"message\":\"no such thing\"}\n"));
}

TEST_F(ServerTest, AnAbandonedUploadOutlivesTheServerAndNeverEndsOnATarBlock) {
  request("PUT /upload HTTP/1.1\r\nContent-Length: 1024\r\n\r\n" + std::string(512, 'a'));
  const auto call = backend_.call.get_future().get();
  EXPECT_EQ(receive(open_upload(*call)).size(), 513U);
  server_.reset();
  EXPECT_TRUE(open_upload(*call).valid());
  call->done(ok_status());
}

TEST_F(ServerTest, AStreamReachesAHalfClosedClientWhole) {
  const UniqueFd client = request("GET /stream HTTP/1.1\r\n\r\n");
  shutdown(client.get(), SHUT_WR);
  const auto stream = backend_.stream.get_future().get();
  stream->write(containers::PullProgress(), [] {});
  stream->finish(ok_status());
  EXPECT_THAT(receive(client), EndsWith("\r\n\r\n7\r\nmessage\r\n0\r\n\r\n"));
  EXPECT_FALSE(stream->is_gone());
}

TEST_F(ServerTest, AFailedStreamHasNoLastChunk) {
  const UniqueFd client = request("GET /stream HTTP/1.1\r\n\r\n");
  backend_.stream.get_future().get()->finish(internal_error("broken"));
  EXPECT_THAT(receive(client), EndsWith("chunked\r\n\r\n"));
}

TEST_F(ServerTest, AStreamIsCancelledWhenItsClientCloses) {
  UniqueFd client = request("GET /stream HTTP/1.0\r\n\r\n");
  const auto stream = backend_.stream.get_future().get();
  std::promise<void> gone;
  stream->on_gone([&gone] { gone.set_value(); });
  EXPECT_THAT(receive(client, "\r\n\r\n"), Not(HasSubstr("chunked")));
  client = UniqueFd();
  gone.get_future().wait();
  EXPECT_TRUE(stream->is_gone());
  server_.reset();
}

TEST_F(ServerTest, StoppingCancelsStreamsAndRemovesTheSocket) {
  const UniqueFd client = request("GET /stream HTTP/1.1\r\n\r\n");
  const auto stream = backend_.stream.get_future().get();
  server_.reset();
  EXPECT_TRUE(stream->is_gone());
  EXPECT_FALSE(std::filesystem::exists(path()));
}

TEST_F(ServerTest, ASpooledBodyIsRemovedAfterwards) {
  const UniqueFd client = request("PUT /spool HTTP/1.0\r\nContent-Length: 2\r\n\r\nab");
  EXPECT_THAT(receive(client), EndsWith("\r\n\r\nab"));
  EXPECT_TRUE(std::filesystem::is_empty(directory_ + "/spool"));
}

TEST_F(ServerTest, AHijackKeepsEarlyInput) {
  const UniqueFd client =
      request("POST /hijack HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nearly");
  const std::string response = receive(client);
  EXPECT_THAT(response, StartsWith("HTTP/1.1 101 "));
  EXPECT_THAT(response, EndsWith("Upgrade: tcp\r\n\r\nearly"));
}

TEST_F(ServerTest, ASocketInUseIsNotTakenOver) {
  const auto second = Server::open(path(), directory_ + "/spool", Router());
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorClass::kAlreadyExists);
  EXPECT_THAT(receive(request("GET /none HTTP/1.0\r\n\r\n")), HasSubstr("page not found"));
}

}  // namespace
}  // namespace shoal::api::docker
