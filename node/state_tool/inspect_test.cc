#include "node/state_tool/inspect.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "base/runtime/files.h"
#include "manager/raft_member_file.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "manager/tables/tables.h"
#include "node/paths.h"
#include "worker/host/local/records.h"

namespace shoal::node {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Each test begins with the state directory of a host that is in no cluster.
class InspectState : public ::testing::Test {
 protected:
  void SetUp() override {
    paths_.state_dir = ::testing::TempDir() + "/inspect-" + std::to_string(getpid());
    ASSERT_TRUE(make_directories(paths_.manager_dir()).ok());
    write(paths_.state_dir + "/local_networks", as_text(worker::encode_local({})));
  }
  void TearDown() override { std::filesystem::remove_all(paths_.state_dir); }

  static void write(const std::string& path, std::string_view content) {
    ASSERT_TRUE(write_file_atomic(path, content).ok());
  }

  void create_tables(uint64_t applied_index) const {
    auto key = manager::DataKey::make(manager::key_path(paths_.manager_dir()));
    ASSERT_TRUE(key.follow("", 0).ok());
    const auto tables = manager::Tables::open(manager::tables_path(paths_.manager_dir()),
                                              key.for_store(manager::kTablesKey));
    ASSERT_TRUE(tables.ok());
    ASSERT_TRUE((*tables)->write({}, applied_index).ok());
  }

  std::vector<std::string> problems() const {
    const auto inspected = inspect_state(paths_.state_dir, false, {});
    if (!inspected) return {inspected.error().message};
    return inspected->problems;
  }

  Paths paths_;
};

TEST_F(InspectState, AcceptsTheEmptyDirectoryOfAFormerManager) {
  EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(InspectState, AcceptsAnInterruptedPromotion) {
  create_tables(0);
  EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(InspectState, AcceptsAnInterruptedDemotion) {
  create_tables(7);
  write(manager::forgotten_path(paths_.manager_dir()), "");
  EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(InspectState, AcceptsAnInterruptedInit) {
  create_tables(7);
  ASSERT_TRUE(manager::write_raft_member(paths_.manager_dir(), {.raft_id = 1, .members = {}}).ok());
  EXPECT_THAT(problems(), Contains(HasSubstr("node.state")));
  write(paths_.unfinished(), "");
  EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(InspectState, ReportsTheLostMemberFileOfAManagerThatHasAppliedEntries) {
  create_tables(7);
  EXPECT_THAT(problems(), Contains(HasSubstr("raft_member")));
}

}  // namespace
}  // namespace shoal::node
