#include "base/rpc/plain_calls.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <atomic>
#include <chrono>
#include <string>

#include "base/codec/call_frame.h"
#include "base/rpc/status.h"
#include "base/types/error_reason.h"

namespace shoal {
namespace {

constexpr size_t kMostBytes = 1U << 20;

// Sends back each message. "/refuse" refuses, with a notice; "/wait" waits for the caller to go.
class Echo final : public grpc::CallbackGenericService {
 public:
  std::atomic<int> cancelled = 0;

 private:
  class Reactor final : public grpc::ServerGenericBidiReactor {
   public:
    Reactor(Echo& service, grpc::GenericCallbackServerContext* context) : service_(service) {
      if (context->method() == "/refuse") {
        context->AddTrailingMetadata("shoal-notice", "look elsewhere");
        end(to_grpc(conflict("it is in use").because(ErrorReason::kNameInUse, "web")));
      } else if (context->method() != "/wait") {
        StartRead(&message_);
      }
    }

   private:
    void OnReadDone(bool ok) override {
      if (!ok) return end(grpc::Status::OK);
      StartWrite(&message_);
    }
    void OnWriteDone(bool ok) override {
      if (ok) StartRead(&message_);
    }
    void OnCancel() override {
      ++service_.cancelled;
      end(grpc::Status::CANCELLED);
    }
    void OnDone() override { delete this; }

    void end(const grpc::Status& status) {
      if (!ended_.exchange(true)) Finish(status);
    }

    Echo& service_;
    grpc::ByteBuffer message_;
    std::atomic<bool> ended_ = false;
  };

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override {
    return new Reactor(*this, context);
  }
};

class PlainCallsTest : public testing::Test {
 protected:
  PlainCallsTest() {
    grpc::ServerBuilder builder;
    builder.RegisterCallbackGenericService(&echo_);
    server_ = builder.BuildAndStart();
    calls_ = std::make_unique<PlainCalls>(*server_, kMostBytes);
  }
  ~PlainCallsTest() override {
    if (calls_) calls_->close();
    server_->Shutdown();
    calls_.reset();
  }

  UniqueFd connect() {
    int ends[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    calls_->take(UniqueFd(ends[0]));
    return UniqueFd(ends[1]);
  }
  static void say(const UniqueFd& to, CallFrameKind kind, ByteView payload) {
    const auto header = encode_call_frame_header({kind, static_cast<uint32_t>(payload.size())});
    (void)send(to.get(), header.data(), header.size(), MSG_NOSIGNAL);
    (void)send(to.get(), payload.data(), payload.size(), MSG_NOSIGNAL);
  }
  static void call(const UniqueFd& to, const std::string& method, uint32_t timeout_ms = 60'000) {
    say(to, CallFrameKind::kCall, encode_call_head({method, timeout_ms}));
  }
  struct Heard {
    CallFrameKind kind{};
    Bytes payload;
  };
  // Nothing when the connection is closed.
  static std::optional<Heard> hear(const UniqueFd& from) {
    std::array<uint8_t, kCallFrameHeader> bytes{};
    if (recv(from.get(), bytes.data(), bytes.size(), MSG_WAITALL) != ssize_t{kCallFrameHeader}) {
      return std::nullopt;
    }
    const auto header = decode_call_frame_header(bytes);
    Heard out{header->kind, Bytes(header->size)};
    if (header->size > 0) {
      EXPECT_EQ(recv(from.get(), out.payload.data(), header->size, MSG_WAITALL),
                static_cast<ssize_t>(header->size));
    }
    return out;
  }
  static std::optional<CallStatus> hear_status(const UniqueFd& from) {
    const auto heard = hear(from);
    if (!heard || heard->kind != CallFrameKind::kStatus) return std::nullopt;
    return decode_call_status(heard->payload);
  }

  Echo echo_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<PlainCalls> calls_;
};

TEST_F(PlainCallsTest, MessagesGoBothWaysAndTheStatusIsLast) {
  const UniqueFd caller = connect();
  call(caller, "/echo");
  for (const size_t size : {size_t{0}, size_t{5}, kMostBytes}) {
    const Bytes message(size, 7);
    say(caller, CallFrameKind::kMessage, message);
    const auto heard = hear(caller);
    ASSERT_TRUE(heard.has_value());
    EXPECT_EQ(heard->kind, CallFrameKind::kMessage);
    EXPECT_EQ(heard->payload, message);
  }
  say(caller, CallFrameKind::kEnd, {});
  EXPECT_EQ(hear_status(caller), CallStatus());
}

TEST_F(PlainCallsTest, ARefusalComesWithItsClassAndNotice) {
  const UniqueFd caller = connect();
  call(caller, "/refuse");
  const auto status = hear_status(caller);
  ASSERT_TRUE(status.has_value());
  EXPECT_EQ(status->error, conflict("it is in use"));
  EXPECT_EQ(status->notice, "look elsewhere");
}

// The status must keep the bytes that released callers decode.
TEST_F(PlainCallsTest, TheReasonFollowsTheStatusInItsOwnFrame) {
  const UniqueFd caller = connect();
  call(caller, "/refuse");
  EXPECT_EQ(hear_status(caller), (CallStatus{conflict("it is in use"), "look elsewhere"}));
  const Heard reason = hear(caller).value_or(Heard());
  EXPECT_EQ(reason.kind, CallFrameKind::kReason);
  EXPECT_EQ(std::string(reason.payload.begin(), reason.payload.end()), "21 web");
}

// The end of what a caller says meets the end of its call.
TEST_F(PlainCallsTest, ARefusalOfWhoIsStillSpeaking) {
  for (int i = 0; i < 2000; ++i) {
    const UniqueFd caller = connect();
    call(caller, "/refuse");
    say(caller, CallFrameKind::kMessage, as_bytes("x"));
    say(caller, CallFrameKind::kEnd, {});
    const auto status = hear_status(caller);
    ASSERT_TRUE(status.has_value());
    EXPECT_EQ(status->error, conflict("it is in use"));
  }
}

TEST_F(PlainCallsTest, ACallEndsInTime) {
  const UniqueFd caller = connect();
  call(caller, "/wait", 50);
  const auto status = hear_status(caller);
  ASSERT_TRUE(status.has_value() && status->error.has_value());
  EXPECT_EQ(status->error->code, ErrorClass::kDeadlineExceeded);
}

TEST_F(PlainCallsTest, WhoHangsUpCancelsTheCall) {
  {
    const UniqueFd caller = connect();
    call(caller, "/wait");
    say(caller, CallFrameKind::kEnd, {});
  }
  for (int i = 0; i < 6000 && echo_.cancelled == 0; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  EXPECT_EQ(echo_.cancelled, 1);
}

TEST_F(PlainCallsTest, WhatIsNoCallIsCutOff) {
  const std::vector<std::function<void(const UniqueFd&)>> wrong = {
      [](const UniqueFd& to) { say(to, CallFrameKind::kMessage, {}); },
      [](const UniqueFd& to) { say(to, CallFrameKind::kCall, as_bytes("x")); },
      [](const UniqueFd& to) { say(to, static_cast<CallFrameKind>(9), {}); },
      [](const UniqueFd& to) {
        call(to, "/wait");
        call(to, "/wait");
      },
      [](const UniqueFd& to) {
        call(to, "/echo");
        const auto header = encode_call_frame_header({CallFrameKind::kMessage, kMostBytes + 1});
        (void)send(to.get(), header.data(), header.size(), MSG_NOSIGNAL);
      },
  };
  for (const auto& say_it : wrong) {
    const UniqueFd caller = connect();
    say_it(caller);
    EXPECT_FALSE(hear(caller).has_value());
  }
}

TEST_F(PlainCallsTest, AnEndWaitsForNobodyForLong) {
  const UniqueFd silent = connect();
  const UniqueFd caller = connect();
  call(caller, "/echo");
  say(caller, CallFrameKind::kMessage, as_bytes("x"));
  EXPECT_TRUE(hear(caller).has_value());
  calls_->close();
  const UniqueFd late = connect();
  call(late, "/echo");
  server_->Shutdown(std::chrono::system_clock::now());
  calls_.reset();
  EXPECT_FALSE(hear(silent).has_value());
  const auto status = hear_status(caller);
  EXPECT_TRUE(status.has_value() && status->error.has_value());
  EXPECT_EQ(hear_status(late), (CallStatus{unavailable("the daemon is stopping"), ""}));
}

}  // namespace
}  // namespace shoal
