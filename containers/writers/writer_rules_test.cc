#include "containers/writers/writer_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "containers/host/mount_table.h"

namespace shoal::worker {
namespace {

class WriterRulesTest : public testing::Test {
 protected:
  static StorageWriter server(StorageWriter::Kind kind) {
    return {.kind = kind,
            .name = "c",
            .project = "shop",
            .service = "shop_db",
            .slot = "shop_db.1",
            .command = {"postgres"},
            .storage = {{"8:1/data"}}};
  }
  static std::string refusal(const StorageWriter& starting, const StorageWriter& running) {
    const Status allowed = check_second_writer(starting, running);
    return allowed ? "" : allowed.error().message;
  }

  StorageWriter task_ = server(StorageWriter::Kind::kTask);
  StorageWriter earlier_ = task_;
  StorageWriter compose_ = server(StorageWriter::Kind::kCompose);
};

TEST_F(WriterRulesTest, ComposeAndATaskExcludeEachOther) {
  compose_.command = {"postgres", "-d"};
  EXPECT_THAT(refusal(compose_, task_), testing::HasSubstr("--no-deps"));
  EXPECT_THAT(refusal(task_, compose_), testing::HasSubstr("`shoal stop c`"));
  EXPECT_EQ(refusal(compose_, compose_), "");
  task_.service_removed = true;
  EXPECT_THAT(refusal(compose_, task_), testing::HasSubstr("try again"));
}

TEST_F(WriterRulesTest, AOneOffMayRunAnyOtherCommand) {
  StorageWriter one_off = server(StorageWriter::Kind::kOneOff);
  EXPECT_THAT(refusal(one_off, task_), testing::HasSubstr("service exec shop_db"));
  one_off.command = {"pg_dump"};
  EXPECT_EQ(refusal(one_off, task_) + refusal(task_, one_off), "");
}

TEST_F(WriterRulesTest, ARenamedServerDiffersInNothingButItsNames) {
  compose_.service = "shop_store";
  EXPECT_NE(refusal(compose_, task_), "");
  compose_.project = "mall";
  compose_.service = "mall_store";
  EXPECT_NE(refusal(compose_, task_), "");
  for (StorageWriter* each : {&compose_, &task_, &earlier_}) each->storage[0].location += "/_data";
  EXPECT_EQ(refusal(compose_, task_), "");
  compose_.service = "mall_db";
  compose_.storage.push_back({"8:1/own", true});
  EXPECT_NE(refusal(compose_, task_), "");
  earlier_.env = {"ROLE=worker"};
  EXPECT_EQ(refusal(compose_, earlier_), "");
  compose_.storage.back().anonymous = false;
  EXPECT_EQ(refusal(compose_, task_) + refusal(task_, compose_), "");
}

TEST_F(WriterRulesTest, ATaskWaitsForARemovedServiceOnlyOnTheSameFiles) {
  earlier_.slot = "old.1";
  EXPECT_EQ(refusal(task_, earlier_), "");
  earlier_.service_removed = true;
  for (const char* location : {"8:1/data", "8:1/data/base", "8:1"}) {
    earlier_.storage = {{location}};
    EXPECT_NE(refusal(task_, earlier_), "") << location;
  }
  earlier_.storage = {{"8:1/data2"}, {"8:11/data"}};
  EXPECT_EQ(refusal(task_, earlier_), "");
}

TEST_F(WriterRulesTest, AnUnreadableTaskHoldsBackOnlyItsOwnSlot) {
  EXPECT_EQ(refusal(task_, earlier_), "") << "a start-first update";
  earlier_.unreadable = true;
  EXPECT_THAT(refusal(task_, earlier_), testing::HasSubstr("record is unreadable"));
  task_.slot = "shop_db.2";
  EXPECT_EQ(refusal(task_, earlier_), "");
}

TEST_F(WriterRulesTest, AnEndedTaskIsNotStartedBesideItsSuccessor) {
  earlier_.exited = true;
  EXPECT_THAT(refusal(earlier_, task_), testing::HasSubstr("ended task"));
}

TEST(MountTableTest, OnlyAFileSystemOfAServerIsShared) {
  const MountTable table(
      "1 0 0:20 / / rw - nfs4 server:/root rw\n"
      "2 1 0:21 / /mnt rw shared:3 - autofs systemd-1 rw\n"
      "3 2 0:22 / /mnt rw shared:4 - nfs4 server:/export rw\n"
      "4 3 8:1 / /mnt/disk rw - ext4 /dev/sda1 rw\n"
      "5 1 0:23 / /pool rw - fuse.mergerfs disks rw\n");
  EXPECT_TRUE(table.is_on_network_file_system("/mnt/wiki"));
  for (const char* path : {"/srv", "/mnt2", "/mnt/disk/db", "/pool/db"}) {
    EXPECT_FALSE(table.is_on_network_file_system(path)) << path;
  }
}

TEST(MountTableTest, TheNearestAndLatestMountLocatesAPath) {
  const MountTable table(
      "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
      "2 1 8:2 / /srv rw - ext4 /dev/sda2 rw\n"
      "3 2 8:1 /my\\040disk /srv ro,relatime - ext4 /dev/sda1 rw\n"
      "4 1\n");
  EXPECT_EQ(table.locate("/"), "8:1");
  EXPECT_EQ(table.locate("/srv2"), "8:1/srv2");
  EXPECT_EQ(table.locate("/srv/data"), table.locate("/my disk/data"));
  EXPECT_TRUE(table.entries().back().read_only);
}

}  // namespace
}  // namespace shoal::worker
