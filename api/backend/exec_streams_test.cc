#include "api/backend/exec_streams.h"

#include <gtest/gtest.h>

#include <future>
#include <mutex>

namespace shoal::api {
namespace {

// The test is the leader, and the stream to the task's node.
class ExecStreamsTest : public ::testing::Test,
                        public rpc::Handler,
                        public NodeStreams,
                        public NodeStream {
 protected:
  using Answer = std::future<Result<agent::TaskExecResponse>>;

  ExecStreamsTest() { add_exec_stream_routes(routes_, *this, {*this, threads_, {}}); }
  void TearDown() override { threads_.stop(); }

  void handle(std::shared_ptr<rpc::Call> call) override {
    auto& response = rpc::response_of<agent::TaskExecResponse>(*call);
    response.mutable_exec()->set_id("the exec");
    response.mutable_exec()->set_node_id(self().str());
    response.set_streamed(true);
    call->done(ok_status());
  }
  void open(std::shared_ptr<rpc::Stream>) override { ADD_FAILURE(); }
  void after(std::function<void()> work) override { work(); }

  NodeId self() override { return NodeId(std::string(kIdLength, 'a')); }
  Result<NodeStreamPtr> connect(const NodeId&, const std::string&, Duration,
                                const std::stop_token&) override {
    return unavailable("a manager only accepts");
  }
  Result<NodeStreamPtr> accept(const NodeId&, const std::string&, Duration,
                               const std::stop_token&) override {
    return NodeStreamPtr(NodeStreamPtr(), static_cast<NodeStream*>(this));
  }

  Status send(std::string_view message, Timeout) override {
    agent::TaskExecRequest::Write chunk;
    EXPECT_TRUE(chunk.ParseFromString(std::string(message)));
    const std::lock_guard lock(mutex_);
    sent_ += chunk.input();
    return ok_status();
  }
  Result<std::string> receive(Timeout) override { return unavailable("no output"); }
  void close() override {}

  Answer step(const agent::TaskExecRequest& request) {
    const auto in = std::make_shared<agent::TaskExecRequest>(request);
    const auto out = std::make_shared<agent::TaskExecResponse>();
    const auto answer = std::make_shared<std::promise<Result<agent::TaskExecResponse>>>();
    const auto pending = std::make_shared<rpc::Call>();
    pending->request = in.get();
    pending->response = out.get();
    pending->done = [in, out, answer](const Status& status) {
      if (!status) return answer->set_value(status.error());
      answer->set_value(*out);
    };
    routes_[rpc::kExecInTask.id].unary(pending);
    return answer->get_future();
  }

  Answer input_at(uint64_t offset, const std::string& input) {
    agent::TaskExecRequest request;
    *request.mutable_exec() = exec_;
    request.mutable_write()->set_offset(offset);
    request.mutable_write()->set_input(input);
    return step(request);
  }

  worker::Crew threads_{8};
  Routes routes_;
  agent::TaskExec exec_;
  std::mutex mutex_;  // guards sent_
  std::string sent_;
};

TEST_F(ExecStreamsTest, InputReachesTheNodeInOrderAndOnce) {
  agent::TaskExecRequest start;
  start.mutable_start();
  exec_ = step(start).get().value().exec();
  Answer third = input_at(4, "ef");
  Answer second = input_at(2, "cd");
  Answer after_a_gap = input_at(7, "h");
  EXPECT_EQ(input_at(0, "ab").get().value().written(), 2U);
  EXPECT_EQ(second.get().value().written(), 2U);
  EXPECT_EQ(third.get().value().written(), 2U);
  EXPECT_EQ(after_a_gap.get().value().written(), 0U);
  threads_.stop();
  EXPECT_EQ(sent_, "abcdef");
}

}  // namespace
}  // namespace shoal::api
