#include "api/backend/query_output.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include "api/backend/audit_rules.h"
#include "api/backend/node_calls.h"
#include "base/codec/reason_codec.h"
#include "base/runtime/files.h"
#include "base/types/error_reason.h"
#include "model/task_exec_limits.h"
#include "proto/archives.pb.h"
#include "proto/containers.pb.h"

namespace shoal::api {
namespace {

TEST(QueryOutput, AShortAnswerComesWithItsExitCode) {
  for (const std::string answer : {"", "short"}) {
    const agent::TaskExecResponse first = QueryOutput(answer).read();
    EXPECT_EQ(first.stdout(), answer);
    EXPECT_TRUE(first.has_exit_code());
    EXPECT_EQ(first.exit_code(), 0);
  }
}

TEST(QueryOutput, ALongAnswerComesInChunks) {
  const std::string full(manager::kTaskExecChunk, 'a');
  QueryOutput output(full + "end");
  const agent::TaskExecResponse first = output.read();
  EXPECT_TRUE(first.stdout() == full);
  EXPECT_FALSE(first.has_exit_code());
  const agent::TaskExecResponse last = output.read();
  EXPECT_EQ(last.stdout(), "end");
  EXPECT_TRUE(last.has_exit_code());
}

TEST(QueryOutput, AStreamContinuesOnlyAfterARead) {
  QueryOutput output(rpc::kLogs.id, std::make_shared<containers::LogsRequest>());
  containers::LogsResponse piece;
  piece.add_lines()->set_text("line\n");
  int continued = 0;
  output.write(piece, [&] { ++continued; });
  EXPECT_EQ(continued, 0);
  const agent::TaskExecResponse first = output.read();
  EXPECT_EQ(first.stdout(), piece.SerializeAsString());
  EXPECT_FALSE(first.has_exit_code());
  EXPECT_EQ(continued, 1);

  output.finish(unavailable("stopping"));
  EXPECT_EQ(output.status().error(), unavailable("stopping"));
  const agent::TaskExecResponse last = output.read();
  EXPECT_EQ(last.exit_code(), 1);
  EXPECT_EQ(last.stderr(), "stopping");
}

TEST(QueryOutput, AHangUpReleasesTheSender) {
  QueryOutput output(rpc::kLogs.id, std::make_shared<containers::LogsRequest>());
  const auto sender = std::make_shared<int>(0);
  output.on_gone([sender] { ++*sender; });
  output.write(containers::LogsResponse(), [sender] { ADD_FAILURE(); });
  output.hang_up();
  output.write(containers::LogsResponse(), [sender] { ADD_FAILURE(); });
  EXPECT_TRUE(output.is_gone());
  EXPECT_EQ(*sender, 1);
  EXPECT_EQ(sender.use_count(), 1);
}

class NodeCallTest : public ::testing::Test, public rpc::Handler {
 protected:
  void handle(std::shared_ptr<rpc::Call> made) override { call_ = std::move(made); }
  void open(std::shared_ptr<rpc::Stream>) override { ADD_FAILURE(); }
  void after(std::function<void()> work) override { work(); }

  Result<std::shared_ptr<QueryOutput>> begin(const char* method) {
    agent::TaskExecRequest::Start start;
    start.set_container("db");
    start.set_method(method);
    return begin_node_call(*this, start);
  }

  std::shared_ptr<rpc::Call> call_;
};

TEST_F(NodeCallTest, OnlyTheMethodsOfContainerCommandsAreServed) {
  for (const char* method : {rpc::kCreateContainer.name, rpc::kLeave.name, ""}) {
    EXPECT_FALSE(begin(method).ok()) << method;
  }
  EXPECT_EQ(call_, nullptr);
}

TEST_F(NodeCallTest, AnErrorKeepsItsClassAndItsReason) {
  const auto output = *begin(rpc::kStopContainer.name);
  EXPECT_EQ(rpc::request_of<containers::StopRequest>(*call_).container(), "db");
  const Error error = not_found("gone").because(ErrorReason::kNoSuchContainer, "db");
  call_->done(error);
  const agent::TaskExecResponse end = output->read();
  EXPECT_EQ(with_encoded_reason({static_cast<ErrorClass>(end.error_class()), end.stderr()},
                                end.error_reason()),
            error);
}

TEST_F(NodeCallTest, AnUploadReadsTheClientsInput) {
  const auto output = *begin(rpc::kPutArchive.name);
  agent::TaskExecRequest::Write step;
  step.set_input("archive");
  EXPECT_EQ(*output->write(step), 7U);
  const std::string path = rpc::request_of<archives::PutArchiveRequest>(*call_).path();
  const UniqueFd reader(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  output->hang_up();
  EXPECT_EQ(*read_all(reader.get(), "the pipe"), "archive");
  EXPECT_EQ(output->write(step).error().code, ErrorClass::kNotFound);
}

TEST(QueryAudit, ALineNamesTheNodeTheContainerAndTheQuery) {
  agent::TaskExecRequest request;
  request.mutable_start()->set_node("h2");
  request.mutable_start()->set_container("db");
  request.mutable_start()->set_query(agent::CONTAINER_QUERY_LOGS);
  EXPECT_TRUE(is_audited(rpc::MethodId::kExecInTask, request));
  EXPECT_EQ(audited_object(request), "h2,db,logs");
}

}  // namespace
}  // namespace shoal::api
