#include "base/rpc/callback_threads.h"

#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/syscall.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <latch>
#include <string>
#include <vector>

namespace shoal {
namespace {

std::string line_of(const std::filesystem::path& file, const std::string& start = "") {
  std::ifstream in(file);
  std::string line;
  while (std::getline(in, line) && !line.starts_with(start)) {
  }
  return line;
}

struct Threads {
  int count = 0;
  int asleep = 0;        // on a clock, not in a poll
  std::string switched;  // how often each went to sleep of its own will
};

Threads look(const std::string& name) {
  Threads out;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    if (line_of(task.path() / "comm") != name) continue;
    ++out.count;
    const std::string call = line_of(task.path() / "syscall");
    const std::string number = call.substr(0, call.find(' '));
    if (number == std::to_string(SYS_clock_nanosleep) || number == std::to_string(SYS_nanosleep)) {
      ++out.asleep;
    }
    out.switched += line_of(task.path() / "status", "voluntary_ctxt_switches") + " ";
  }
  return out;
}

void pause(int milliseconds) {
  std::this_thread::sleep_for(std::chrono::milliseconds(milliseconds));
}

// The name of the thread that a callback runs on.
std::string where_callbacks_run() {
  grpc::GenericStub stub(grpc::CreateChannel("", nullptr));
  grpc::ClientContext context;
  const grpc::Slice nothing;
  const grpc::ByteBuffer request(&nothing, 1);
  grpc::ByteBuffer response;
  std::promise<std::string> name;
  stub.UnaryCall(&context, "/a/b", grpc::StubOptions(), &request, &response,
                 [&](const grpc::Status& status) {
                   EXPECT_FALSE(status.ok());
                   std::string own(16, '\0');
                   pthread_getname_np(pthread_self(), own.data(), own.size());
                   name.set_value(own.c_str());
                 });
  return name.get_future().get();
}

// Holds all of gRPC's threads, and releases them together, so that their timeouts begin together.
void bring_into_step() {
  struct Call {
    grpc::ClientContext context;
    grpc::ByteBuffer response;
  };
  grpc::GenericStub stub(grpc::CreateChannel("", nullptr));
  const grpc::Slice nothing;
  const grpc::ByteBuffer request(&nothing, 1);
  std::vector<Call> calls(static_cast<size_t>(look("nexting_thread").count));
  const auto held = std::make_shared<std::latch>(std::ssize(calls));
  for (Call& call : calls) {
    stub.UnaryCall(&call.context, "/a/b", grpc::StubOptions(), &request, &call.response,
                   [held](const grpc::Status&) { held->arrive_and_wait(); });
  }
  held->wait();
}

TEST(CallbackThreads, WithoutThemGrpcsSleep) {
#ifdef SHOAL_THREAD_SANITIZER
  GTEST_SKIP() << "suppressed reports delay gRPC's threads, so they no longer sleep in step";
#endif
  keep_callback_queue();
  EXPECT_EQ(where_callbacks_run(), "nexting_thread");
  int all_slept = 0;
  for (int i = 0; i < 1500 && all_slept == 0; ++i) {
    if (i % 500 == 0) bring_into_step();
    pause(5);
    const Threads theirs = look("nexting_thread");
    if (theirs.count > 0 && theirs.asleep == theirs.count) ++all_slept;
  }
  EXPECT_GT(all_slept, 0) << "gRPC is cured: CallbackThreads are not needed";
}

// On a starved machine, one of gRPC's threads may not arrive in time to be held.
TEST(CallbackThreads, TheyEndAlthoughOneOfGrpcsWasNeverHeld) {
  keep_callback_queue();
  grpc::GenericStub stub(grpc::CreateChannel("", nullptr));
  const grpc::Slice nothing;
  const grpc::ByteBuffer request(&nothing, 1);
  for (int round = 0; round < 5; ++round) {
    grpc::ClientContext context;
    grpc::ByteBuffer response;
    std::promise<void> busy, constructed, freed;
    stub.UnaryCall(&context, "/a/b", grpc::StubOptions(), &request, &response,
                   [&](const grpc::Status&) {
                     busy.set_value();
                     constructed.get_future().wait();
                     freed.set_value();
                   });
    busy.get_future().wait();
    auto threads = std::make_unique<CallbackThreads>();
    constructed.set_value();
    freed.get_future().wait();
    auto ended = std::async(std::launch::async, [&] { threads.reset(); });
    ASSERT_EQ(ended.wait_for(std::chrono::seconds(10)), std::future_status::ready);
  }
}

TEST(CallbackThreads, NobodyWakesWithoutAnEvent) {
  // Twice: what held gRPC's threads lets them go.
  for (int round = 0; round < 2; ++round) {
    const CallbackThreads threads;
    for (int i = 0; i < 20; ++i) EXPECT_EQ(where_callbacks_run(), "shoal-rpc");
    // A thread names itself when it first runs, and is held or polls a moment after that.
    bool quiet = false;
    for (int i = 0; i < 30 && !quiet; ++i) {
      pause(100);
      const Threads theirs = look("nexting_thread");
      const Threads ours = look("shoal-rpc");
      EXPECT_EQ(theirs.count, ours.count);
      pause(2500);
      quiet = look("nexting_thread").switched == theirs.switched &&
              look("shoal-rpc").switched == ours.switched;
    }
    EXPECT_TRUE(quiet);
  }
  EXPECT_EQ(look("shoal-rpc").count, 0);
  EXPECT_EQ(where_callbacks_run(), "nexting_thread");
}

}  // namespace
}  // namespace shoal
