#include "api/backend/query_output.h"

#include <gtest/gtest.h>

#include "api/backend/audit_rules.h"
#include "model/task_exec_limits.h"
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
