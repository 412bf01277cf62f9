#include "containers/containerd/containerd.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <string>

namespace shoal::worker {
namespace {

// It never answers a write, and refuses every other call.
class HungWrites final : public grpc::CallbackGenericService {
  class Reactor final : public grpc::ServerGenericBidiReactor {
    void OnCancel() override { Finish(grpc::Status::CANCELLED); }
    void OnDone() override { delete this; }
  };

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override {
    if (context->method() != kWriteContent) return CallbackGenericService::CreateReactor(context);
    return new Reactor;
  }
};

TEST(Containerd, TheAbortOfAWriteDoesNotWaitAsLongAsTheTransferMay) {
  // The server removes the socket when it ends.
  const std::string socket = testing::TempDir() + "hung-containerd-" + std::to_string(getpid());
  HungWrites service;
  const auto server = grpc::ServerBuilder()
                          .AddListeningPort("unix:" + socket, grpc::InsecureServerCredentials())
                          .RegisterCallbackGenericService(&service)
                          .BuildAndStart();
  ASSERT_NE(server, nullptr);

  Containerd containerd(socket, "test");
  const auto broken = [](size_t) -> Result<std::string> { return data_loss("the source broke"); };
  auto written = std::async(std::launch::async, [&] {
    return containerd.write(Blob(), broken, {}, "", std::chrono::hours(12));
  });
  EXPECT_EQ(written.wait_for(3 * Containerd::kCallTime), std::future_status::ready);
  containerd.stop();
  const Status status = written.get();
  ASSERT_FALSE(status.ok());
  EXPECT_EQ(status.error().message, "the source broke");
}

}  // namespace
}  // namespace shoal::worker
