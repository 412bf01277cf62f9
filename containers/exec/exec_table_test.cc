#include "containers/exec/exec_table.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

void add_exec(ExecTable& table, const std::string& id, const std::string& container = "c",
              size_t command_bytes = 1) {
  streams::Exec exec;
  exec.set_id(id);
  exec.mutable_process()->set_container(container);
  exec.mutable_process()->add_command(std::string(command_bytes, 'x'));
  table.add(std::move(exec));
}

TEST(ExecTable, ManyEndedExecsDoNotDisplaceOneThatWaitsOrRuns) {
  ExecTable table;
  add_exec(table, "waits");
  add_exec(table, "runs");
  table.find("runs")->exec.set_running(true);
  for (size_t i = 0; i <= ExecTable::kMaxExecs; ++i) {
    add_exec(table, std::to_string(i));
    ASSERT_TRUE(table.finish(std::to_string(i), 7));
  }
  EXPECT_EQ(table.find("0"), nullptr);
  EXPECT_FALSE(table.finish("1", 8));
  EXPECT_EQ(table.find("1")->exec.exit_code(), 7);
  EXPECT_EQ(table.unfinished("c"), (std::vector<std::string>{"runs", "waits"}));
}

TEST(ExecTable, LargeCommandsDisplaceTheOldestThatHasNotStarted) {
  ExecTable table;
  for (const char* id : {"c", "b", "a"}) add_exec(table, id, "c", ExecTable::kMaxBytes * 2 / 5);
  EXPECT_EQ(table.unfinished("c"), (std::vector<std::string>{"a", "b"}));
}

TEST(ExecTable, ForgetsTheExecsOfARemovedContainer) {
  ExecTable table;
  add_exec(table, "1", "removed");
  add_exec(table, "2", "kept");
  table.remove_container("removed");
  EXPECT_EQ(table.find("1"), nullptr);
  EXPECT_NE(table.find("2"), nullptr);
}

}  // namespace
}  // namespace shoal::worker
