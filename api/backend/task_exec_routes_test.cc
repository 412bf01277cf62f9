#include "api/backend/task_exec_routes.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "base/types/error_reason.h"
#include "proto/agent_exec.pb.h"

namespace shoal::api {
namespace {

using Step = agent::TaskExecRequest::StepCase;

// The test answers the steps, takes the output and lets time pass.
class TaskOutputTest : public testing::Test, public rpc::Handler {
 protected:
  struct Client final : rpc::Stream {
    void write(const google::protobuf::Message& chunk, std::function<void()> done) override {
      output += static_cast<const agent::TaskExecResponse&>(chunk).stdout();
      written = std::move(done);
    }
    void finish(const Status& status) override { end = status; }
    void on_gone(std::function<void()> callback) override { gone = std::move(callback); }
    bool is_gone() override { return false; }

    std::string output;
    std::function<void()> written;
    std::function<void()> gone;
    std::optional<Status> end;
  };

  TaskOutputTest() {
    Routes routes;
    add_task_output_route(routes, *this, [this](Duration, std::function<void()> job) {
      timers_.push_back(std::move(job));
      return true;
    });
    exec_.set_id("the exec");
    client_->request = &exec_;
    routes[rpc::kFollowTaskExec.id].stream(client_);
  }

  void handle(std::shared_ptr<rpc::Call> call) override {
    EXPECT_EQ(rpc::request_of<agent::TaskExecRequest>(*call).exec().id(), "the exec");
    calls_.push_back(std::move(call));
  }
  void open(std::shared_ptr<rpc::Stream>) override { ADD_FAILURE(); }
  void after(std::function<void()> work) override { work(); }

  std::vector<Step> pending() const {
    std::vector<Step> steps;
    steps.reserve(calls_.size());
    for (const auto& call : calls_) {
      steps.push_back(rpc::request_of<agent::TaskExecRequest>(*call).step_case());
    }
    return steps;
  }
  void answer(const Result<std::string>& output, std::optional<int32_t> exit_code = {}) {
    const auto call = calls_.front();
    calls_.pop_front();
    if (!output) return call->done(output.error());
    auto& response = rpc::response_of<agent::TaskExecResponse>(*call);
    response.set_stdout(*output);
    if (exit_code) response.set_exit_code(*exit_code);
    call->done(ok_status());
  }
  void take() { std::exchange(client_->written, nullptr)(); }
  void pass_time() {
    for (const auto& job : std::exchange(timers_, {})) job();
  }

  agent::TaskExec exec_;
  std::shared_ptr<Client> client_ = std::make_shared<Client>();
  std::deque<std::shared_ptr<rpc::Call>> calls_;
  std::vector<std::function<void()>> timers_;
};

TEST_F(TaskOutputTest, AStalledClientCausesOnlyRenewals) {
  answer(std::string("a"));
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(pending().empty());
    pass_time();
    ASSERT_EQ(pending(), std::vector{Step::kWrite});
    answer(std::string());
  }
  take();
  ASSERT_EQ(pending(), std::vector{Step::kRead});
  answer(std::string("b"));
  EXPECT_EQ(client_->output, "ab");
  take();
}

TEST_F(TaskOutputTest, AStepThatTimesOutIsNotTheClientsTimeout) {
  answer(deadline_exceeded("Deadline Exceeded").because(ErrorReason::kCallTimedOut));
  ASSERT_TRUE(client_->end.has_value());
  EXPECT_EQ(client_->end->error(),
            deadline_exceeded("the node or the leader did not answer in time"));
}

TEST_F(TaskOutputTest, TheExitCodeEndsEverything) {
  answer(std::string(), 3);
  take();
  ASSERT_TRUE(client_->end && client_->end->ok());
  client_->gone();
  pass_time();
  EXPECT_TRUE(pending().empty());
  EXPECT_TRUE(timers_.empty());
  EXPECT_EQ(client_.use_count(), 1);
}

TEST_F(TaskOutputTest, AClientThatHangsUpStopsTheCommandOnce) {
  client_->gone();
  ASSERT_EQ(pending(), (std::vector{Step::kRead, Step::kStop}));
  answer(not_found("stopped"));
  answer(std::string());
  pass_time();
  EXPECT_TRUE(pending().empty());
  EXPECT_EQ(client_.use_count(), 1);
}

TEST_F(TaskOutputTest, ALostChunkIsAnErrorAndStopsTheCommand) {
  answer(unavailable("the leader changed"));
  ASSERT_TRUE(client_->end && !client_->end->ok());
  EXPECT_EQ(client_->end->error().message, "the leader changed");
  EXPECT_EQ(pending(), std::vector{Step::kStop});
}

}  // namespace
}  // namespace shoal::api
