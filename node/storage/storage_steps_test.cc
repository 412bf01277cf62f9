#include "node/storage/storage_steps.h"

#include <gtest/gtest.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <condition_variable>
#include <deque>
#include <filesystem>
#include <future>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "containers/table/container.h"
#include "containers/volumes/container_volumes.h"
#include "manager/control/left_copies.h"
#include "node/storage/storage_archive.h"

namespace shoal::node {
namespace {

// Two ends of a stream in memory. Messages that were sent before a close still arrive.
struct FakeStorageLink {
  std::mutex mutex;
  std::condition_variable changed;
  std::array<std::deque<std::string>, 2> inboxes;
  bool closed = false;
  std::function<void(std::string_view)> on_send;
};

class FakeStorageStream : public NodeStream {
 public:
  FakeStorageStream(std::shared_ptr<FakeStorageLink> link, size_t end)
      : link_(std::move(link)), end_(end) {}
  ~FakeStorageStream() override { FakeStorageStream::close(); }

  Status send(std::string_view message, Timeout /*timeout*/) override {
    const std::lock_guard lock(link_->mutex);
    if (link_->on_send) link_->on_send(message);
    if (link_->closed) return unavailable("closed");
    link_->inboxes[1 - end_].emplace_back(message);
    link_->changed.notify_all();
    return ok_status();
  }
  Result<std::string> receive(Timeout /*timeout*/) override {
    std::unique_lock lock(link_->mutex);
    std::deque<std::string>& inbox = link_->inboxes[end_];
    link_->changed.wait(lock, [&] { return link_->closed || !inbox.empty(); });
    if (inbox.empty()) return unavailable("closed");
    std::string message = std::move(inbox.front());
    inbox.pop_front();
    return message;
  }
  void close() override {
    const std::lock_guard lock(link_->mutex);
    link_->closed = true;
    link_->changed.notify_all();
  }

 private:
  const std::shared_ptr<FakeStorageLink> link_;
  const size_t end_;
};

struct FakeStorageStreams : NodeStreams {
  NodeId self() override { return {}; }
  Result<NodeStreamPtr> connect(const NodeId& /*peer*/, const std::string& /*name*/,
                                Duration /*timeout*/, const std::stop_token& /*stop*/) override {
    return NodeStreamPtr(std::make_shared<FakeStorageStream>(link, 0));
  }
  Result<NodeStreamPtr> accept(const NodeId& /*peer*/, const std::string& /*name*/,
                               Duration /*timeout*/, const std::stop_token& /*stop*/) override {
    return NodeStreamPtr(std::make_shared<FakeStorageStream>(link, 1));
  }

  std::shared_ptr<FakeStorageLink> link = std::make_shared<FakeStorageLink>();
};

struct StorageTestNode {
  using Step = Status (StorageSteps::*)(const StorageSteps::Call&) const;

  StorageTestNode(const std::string& directory, NodeStreams& streams)
      : places{.directory = directory}, steps(volumes, table, streams) {
    std::filesystem::create_directories(directory);
    step.set_move_id("first");
    step.set_peer_id(std::string(kIdLength, 'p'));
    step.add_items()->set_name("data");
  }

  Status run(Step work) {
    std::atomic<uint64_t> bytes{0};
    return (steps.*work)(StorageSteps::Call{step, response, bytes, {}});
  }
  agent::StorageReport report() const { return steps.examine(step.items(0).name(), {}).value(); }
  manager::OutdatedMark mark() {
    return volumes.copies().mark_of("data").value().value_or(manager::OutdatedMark());
  }
  std::string files() { return volumes.store().path_of("data"); }
  void write(const std::string& content) {
    ASSERT_TRUE(volumes.store().make("data", {{"owner", "shop"}}).ok());
    ASSERT_TRUE(write_file_atomic(files() + "/rows", content).ok());
  }

  const worker::RuntimePlaces places;
  worker::ContainerTable table{places.directory, {.ready = [] { return ok_status(); }}, {}};
  worker::ContainerVolumes volumes{places, table, {}};
  StorageSteps steps;
  agent::StorageStep step;
  agent::StorageProgress response;
};

class StorageStepsTest : public ::testing::Test {
 protected:
  StorageStepsTest() { from_.write("new"); }
  ~StorageStepsTest() override { std::filesystem::remove_all(root_); }

  // Returns whether both nodes have succeeded.
  bool copy() {
    auto sender = std::async(std::launch::async, [this] { return from_.run(&StorageSteps::send); });
    received_ = to_.run(&StorageSteps::receive);
    sent_ = sender.get();
    streams_.link = std::make_shared<FakeStorageLink>();
    return sent_.ok() && received_.ok();
  }
  bool has_staging() { return std::filesystem::exists(to_.files() + ".shoal-move"); }

  const std::string root_ = ::testing::TempDir() + "shoal-storage-" + std::to_string(getpid());
  FakeStorageStreams streams_;
  StorageTestNode from_{root_ + "/from", streams_};
  StorageTestNode to_{root_ + "/to", streams_};
  Status sent_;
  Status received_;
};

constexpr char kAccessAcl[] = "system.posix_acl_access";

// As `setfacl -m u:USER:rw`, in the kernel's little-endian format.
std::string acl_for_user(char user) {
  std::string acl("\2\0\0\0", 4);
  for (const char tag : {'\x01', '\x02', '\x04', '\x10', '\x20'}) {
    acl += std::string{tag, '\0', '\6', '\0'};
    acl += tag == '\x02' ? std::string{user, '\0', '\0', '\0'} : std::string(4, '\xff');
  }
  return acl;
}

bool set_attribute(const std::string& path, const char* name, const std::string& value) {
  return setxattr(path.c_str(), name, value.data(), value.size(), 0) == 0;
}

std::string attribute_of(const std::string& path, const char* name) {
  std::array<char, 256> value{};
  const ssize_t size = getxattr(path.c_str(), name, value.data(), value.size());
  return size < 0 ? std::string() : std::string(value.data(), static_cast<size_t>(size));
}

TEST_F(StorageStepsTest, AtMostOneCopyIsLiveAfterEachStep) {
  ASSERT_TRUE(copy());
  EXPECT_FALSE(to_.report().has_files());
  for (int attempt = 0; attempt < 2; ++attempt) {
    ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
    EXPECT_EQ(read_file(to_.files() + "/rows").value(), "new");
    EXPECT_EQ(to_.mark().move, "first");
  }
  EXPECT_EQ(to_.volumes.store().find("data").value().labels().at("owner"), "shop");
  EXPECT_FALSE(from_.report().outdated());
  ASSERT_TRUE(from_.run(&StorageSteps::mark).ok());
  ASSERT_TRUE(to_.run(&StorageSteps::unmark).ok());
  EXPECT_EQ(from_.mark().moved_to.str(), from_.step.peer_id());
  EXPECT_FALSE(to_.report().outdated());
  EXPECT_FALSE(has_staging());
  EXPECT_FALSE(copy()) << "an outdated copy was sent";
}

TEST_F(StorageStepsTest, AMoveThatIsGivenUpLeavesNothingLive) {
  ASSERT_TRUE(copy());
  ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
  ASSERT_TRUE(to_.run(&StorageSteps::discard).ok());
  to_.step.set_move_id("second");
  ASSERT_TRUE(to_.run(&StorageSteps::mark).ok());
  ASSERT_TRUE(to_.run(&StorageSteps::unmark).ok());
  EXPECT_TRUE(to_.report().outdated());
}

TEST_F(StorageStepsTest, OnlyItsOwnMoveInstallsOrDiscardsACopy) {
  ASSERT_TRUE(copy());
  to_.step.set_move_id("second");
  EXPECT_FALSE(to_.run(&StorageSteps::install).ok());
  ASSERT_TRUE(to_.run(&StorageSteps::discard).ok());
  EXPECT_TRUE(has_staging());
  to_.step.set_move_id("first");
  ASSERT_TRUE(to_.run(&StorageSteps::discard).ok());
  EXPECT_FALSE(has_staging());
  EXPECT_FALSE(to_.run(&StorageSteps::install).ok());
}

TEST_F(StorageStepsTest, FilesInTheWayAreSetAsideOnlyOnRequest) {
  to_.write("old");
  ASSERT_TRUE(copy());
  EXPECT_FALSE(to_.run(&StorageSteps::install).ok());
  EXPECT_EQ(read_file(to_.files() + "/rows").value(), "old");
  to_.step.mutable_items(0)->set_replace(true);
  ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
  EXPECT_EQ(read_file(to_.files() + "/rows").value(), "new");
  EXPECT_EQ(read_file(to_.volumes.store().path_of("data.set-aside") + "/rows").value(), "old");
  EXPECT_EQ(to_.response.notes_size(), 1);
}

TEST_F(StorageStepsTest, AUsersDirectoryWithTheNameOfTheCopyIsKept) {
  to_.write("old");
  ASSERT_TRUE(make_directories(to_.files() + ".shoal-move/files").ok());
  EXPECT_FALSE(copy());
  EXPECT_TRUE(std::filesystem::exists(to_.files() + ".shoal-move/files"));
}

TEST_F(StorageStepsTest, ABoundFileMoves) {
  from_.step.mutable_items(0)->set_name(from_.files() + "/rows");
  to_.step.mutable_items(0)->set_name(root_ + "/new/directory/file");
  ASSERT_TRUE(copy());
  ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
  EXPECT_EQ(read_file(root_ + "/new/directory/file").value(), "new");
}

TEST_F(StorageStepsTest, ALeftCopyGetsTheLeadersTimeUnlessItIsEmpty) {
  for (StorageTestNode* node : {&from_, &to_}) {
    node->step.set_left_at(7);
    node->step.set_move_id(std::string(manager::control::kLeftMarkPrefix) + "task");
    ASSERT_TRUE(node->run(&StorageSteps::mark).ok());
  }
  EXPECT_EQ(from_.mark().at, WallTime{7});
  EXPECT_TRUE(from_.report().diverged());
  EXPECT_EQ(to_.mark().move, "");
}

TEST_F(StorageStepsTest, DataInAReadOnlyDirectoryTravelsWithItAndIsMarked) {
  for (StorageTestNode* node : {&from_, &to_}) {
    const std::string outer = node == &from_ ? from_.files() : root_ + "/project";
    node->step.mutable_items(0)->set_name(outer + "/rows");
    agent::StorageStep::Item& item = *node->step.add_items();
    item.set_name(outer);
    item.set_read_only(true);
  }
  ASSERT_TRUE(copy());
  ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
  EXPECT_EQ(read_file(root_ + "/project/rows").value(), "new");
  EXPECT_TRUE(to_.report().outdated());
  EXPECT_FALSE(to_.steps.examine(root_ + "/project", {}).value().outdated());
}

TEST_F(StorageStepsTest, ABrokenStreamLeavesNoCopy) {
  streams_.link->on_send = [link = streams_.link.get()](std::string_view message) {
    link->closed = link->closed || message.empty();
  };
  ASSERT_FALSE(copy());
  EXPECT_EQ(received_.error().code, ErrorClass::kDataLoss);
  EXPECT_FALSE(has_staging());
}

TEST_F(StorageStepsTest, AWriteDuringTheCopyFailsIt) {
  streams_.link->on_send = [rows = from_.files() + "/rows"](std::string_view message) {
    if (message.empty()) (void)append_to_file(rows, "er");
  };
  ASSERT_FALSE(copy());
  EXPECT_EQ(sent_.error().code, ErrorClass::kConflict);
}

TEST_F(StorageStepsTest, ARunningContainerThatCanWriteIsReported) {
  const auto container = std::make_shared<worker::Container>();
  container->record.set_id("c1");
  container->record.mutable_spec()->set_name("backup");
  containers::Mount& mount = *container->record.mutable_spec()->add_mounts();
  mount.set_type("bind");
  mount.set_source(from_.files() + "/rows");
  {
    const std::lock_guard lock(from_.table.mutex());
    from_.table.add(container);
  }
  EXPECT_EQ(from_.report().writers_size(), 0);
  container->record.mutable_status()->set_state(containers::ContainerStatus::RUNNING);
  ASSERT_EQ(from_.report().writers_size(), 1);
  EXPECT_FALSE(copy());
  mount.set_read_only(true);
  EXPECT_TRUE(copy());
}

TEST_F(StorageStepsTest, AclsKeepTheirNumbersAndNoneIsInherited) {
  const std::string acl = acl_for_user(1);
  if (!set_attribute(from_.files() + "/rows", kAccessAcl, acl)) {
    GTEST_SKIP() << "the temporary directory has no ACLs";
  }
  ASSERT_TRUE(write_file_atomic(from_.files() + "/plain", "").ok());
  ASSERT_TRUE(to_.volumes.store().make("data", {}).ok());
  ASSERT_TRUE(set_attribute(root_ + "/to/volumes/data", "system.posix_acl_default", acl));
  bool has_names = false;
  streams_.link->on_send = [&has_names](std::string_view message) {
    has_names = has_names || message.contains("SCHILY.acl");
  };
  ASSERT_TRUE(copy());
  ASSERT_TRUE(to_.run(&StorageSteps::install).ok());
  EXPECT_FALSE(has_names);
  EXPECT_EQ(attribute_of(to_.files() + "/rows", kAccessAcl), acl);
  EXPECT_EQ(attribute_of(to_.files() + "/plain", kAccessAcl), "");

  const std::string digest = storage_digest(to_.files(), {}).value();
  ASSERT_TRUE(set_attribute(to_.files() + "/rows", kAccessAcl, acl_for_user(2)));
  EXPECT_NE(storage_digest(to_.files(), {}).value(), digest);
}

TEST_F(StorageStepsTest, AnAttributeThatCannotBeStoredFailsTheCopy) {
  const std::vector<std::string> tar = {"tar",
                                        "--create",
                                        "--file=-",
                                        "--format=posix",
                                        "--pax-option=SCHILY.xattr.unknown.name:=1",
                                        "--directory=" + from_.files(),
                                        "./rows"};
  streams_.link->inboxes[1] = {run_program(tar, std::chrono::seconds(30), {}).value(), ""};
  FakeStorageStream stream(streams_.link, 1);
  std::atomic<uint64_t> bytes{0};
  const Status received = receive_archive(root_, StorageChannel{stream, bytes, {}});
  ASSERT_FALSE(received.ok());
  EXPECT_TRUE(received.error().message.contains("unknown.name")) << received.error().message;
}

}  // namespace
}  // namespace shoal::node
