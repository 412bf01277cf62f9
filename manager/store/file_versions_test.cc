#include "manager/store/file_versions.h"

#include "manager/store/store_fixture.h"
#include "model/container/project.h"
#include "model/rules/file_rules.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class FileVersionsTest : public StoreTest {
 protected:
  FileVersionsTest() {
    create_file("site", "one");
    create_service("web", {"site"});
  }

  void create_file(const std::string& name, const std::string& data) {
    TaskFile file{.id = id_of<TaskFileId>(name), .kind = FileKind::kConfig, .name = name};
    file.data = data;
    EXPECT_EQ(refusal(CreateFile{file}), "");
  }
  static FileUse use(const std::string& name) {
    return {id_of<TaskFileId>(name), FileKind::kConfig, name, "/" + name};
  }
  void create_service(const std::string& name, const std::vector<std::string>& files,
                      ServiceMode mode = ServiceMode::kReplicated) {
    ServiceSpec spec{.name = name, .labels = stack_, .mode = mode};
    spec.task.image = "image:1";
    for (const std::string& file : files) spec.task.files.push_back(use(file));
    EXPECT_EQ(refusal(CreateService{id_of<ServiceId>(name), spec, {}}), "");
  }
  const Service& service(const std::string& name = "web") { return **store_.find_service(name); }
  const TaskFile& site() { return *store_.file(id_of<TaskFileId>("site")); }

  void set_data(const std::string& data, const std::string& name = "site") {
    EXPECT_EQ(refusal(SetFileData{id_of<TaskFileId>(name), 0, stack_, data, false}), "");
  }
  // The first step of a deploy.
  void send_file(const std::string& data, const std::string& name = "site") {
    EXPECT_EQ(refusal(SetFileData{id_of<TaskFileId>(name), 0, stack_, data, true}), "");
  }
  // A Docker client's update has no pins, and always differs from the stored spec.
  UpdateService client_update(const std::string& image, const std::string& name = "web") {
    UpdateService op = file_update_of(service(name));
    op.spec.task.image = image;
    op.spec.docker_form = std::to_string(op.spec_version);
    for (FileUse& each : op.spec.task.files) each.data_version = 1;
    return op;
  }
  void send_service(const std::string& image, const std::string& name = "web") {
    EXPECT_EQ(refusal(client_update(image, name)), "");
  }
  void roll_back() {
    UpdateService op;
    op.id = service().id;
    op.rollback = true;
    EXPECT_EQ(refusal(op), "");
  }
  void start(const std::string& task) {
    ChangeTasks change;
    change.service = service().id;
    change.revision = service().revision;
    change.create = {{id_of<TaskId>(task), 1, 0, id_of<NodeId>("h2"), ""}};
    EXPECT_EQ(refusal(change), "");
  }
  void end(const std::string& task) {
    const TaskStatus status{.state = TaskState::kShutdown};
    EXPECT_EQ(refusal(ReportTasks{id_of<NodeId>("h2"), {{id_of<TaskId>(task), status}}, {}}), "");
  }

  // The image and the data of each file, such as "image:1 one".
  std::string wanted(const std::string& name = "web") {
    const TaskSpec& task = service(name).spec.task;
    std::string out = task.image;
    for (const FileUse& each : task.files) {
      const TaskFile* file = store_.file(each.file, each.data_version);
      out += " " + (file == nullptr ? "missing" : file->data);
    }
    return out;
  }
  // The data of all stored versions. The superseded ones come last.
  std::vector<std::string> stored() {
    std::vector<std::string> out;
    size_t bytes = 0;
    for (const Object& object : store_.objects()) {
      const auto* file = std::get_if<TaskFile>(&object);
      if (file != nullptr) bytes += out.emplace_back(file->data).size();
    }
    EXPECT_EQ(store_.file_bytes(), bytes);
    return out;
  }

  Labels stack_{{kStackLabel, "shop"}};
};

TEST_F(FileVersionsTest, NewDataUpdatesTheServicesAndARollbackRestoresTheOld) {
  create_service("api", {"site"});
  create_service("other", {});
  const Service other = service("other");
  start("a");
  now_ = now_ + std::chrono::seconds(1);
  set_data("two");
  EXPECT_EQ(site().data_version, 2U);
  EXPECT_EQ(site().updated_at, now_);
  EXPECT_EQ(wanted(), "image:1 two");
  EXPECT_EQ(wanted("api"), "image:1 two");
  EXPECT_EQ(service().update.state, UpdateState::kUpdating);
  EXPECT_EQ(service("other"), other);

  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
  EXPECT_EQ(service().revision, 1U);
  EXPECT_EQ(wanted("api"), "image:1 two");
  EXPECT_EQ(site().data, "two");
  EXPECT_EQ(files_due_at(store_, service()), std::nullopt);
}

TEST_F(FileVersionsTest, OtherUpdatesKeepTheRestoredDataAndARedeployDoesNot) {
  set_data("two");
  roll_back();
  send_service("image:2");
  EXPECT_EQ(wanted(), "image:2 one");
  const WallTime updated_at = site().updated_at;
  now_ = now_ + std::chrono::seconds(1);
  send_file("two");
  send_service("image:2");
  EXPECT_EQ(wanted(), "image:2 two");
  EXPECT_EQ(site().data_version, 2U);
  EXPECT_EQ(site().updated_at, updated_at);
}

TEST_F(FileVersionsTest, ARedeployIsOneRevisionAndOneRollback) {
  create_file("motd", "hello");
  UpdateService both = client_update("image:1");
  both.spec.task.files.push_back(use("motd"));
  EXPECT_EQ(refusal(both), "");
  const Service before = service();
  send_file("two");
  send_file("bye", "motd");
  EXPECT_EQ(service(), before);
  send_service("image:2");
  EXPECT_EQ(wanted(), "image:2 two bye");
  EXPECT_EQ(service().revision, before.revision + 1);
  EXPECT_EQ(files_due_at(store_, service()), std::nullopt);
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one hello");
}

TEST_F(FileVersionsTest, ARedeployOfOnlyAFileCanBeRolledBack) {
  send_file("two");
  send_service("image:1");
  EXPECT_EQ(wanted(), "image:1 two");
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
}

TEST_F(FileVersionsTest, AnUnchangedRedeployKeepsTheRevision) {
  set_data("two");
  const uint64_t revision = service().revision;
  send_file("two");
  send_service("image:1");
  EXPECT_EQ(service().revision, revision);
  EXPECT_EQ(wanted(), "image:1 two");
}

TEST_F(FileVersionsTest, AServiceWithoutAnUpdateFollowsAfterADelay) {
  stack_.clear();
  create_service("outside", {"site"});
  stack_ = service().spec.labels;
  send_file("two");
  EXPECT_EQ(files_due_at(store_, service()), now_ + kStackRolloutDelay);
  EXPECT_EQ(files_due_at(store_, service("outside")), now_ + kRolloutDelay);
  EXPECT_EQ(refusal(file_update_of(service("outside"))), "");
  EXPECT_EQ(wanted("outside"), "image:1 two");
  EXPECT_EQ(files_due_at(store_, service("outside")), std::nullopt);
}

TEST_F(FileVersionsTest, ASlowDeployStillCountsAsOneUpdate) {
  send_file("two");
  const UpdateService late = client_update("image:2");
  EXPECT_EQ(refusal(file_update_of(service())), "");
  EXPECT_EQ(refusal(late), "");
  EXPECT_EQ(wanted(), "image:2 two");
  EXPECT_THAT(refusal(late), HasSubstr("out of sequence"));
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
}

TEST_F(FileVersionsTest, ALaterUpdateIsAStepOfItsOwn) {
  set_data("two");
  send_service("image:2");
  roll_back();
  EXPECT_EQ(wanted(), "image:1 two");
}

TEST_F(FileVersionsTest, ARollbackOfAnEarlierUpdateDoesNotLoseADeferredRollout) {
  send_service("image:2");
  send_file("two");
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
  EXPECT_NE(files_due_at(store_, service()), std::nullopt);
  send_service("image:3");
  EXPECT_EQ(wanted(), "image:3 two");
}

TEST_F(FileVersionsTest, ARollbackRestoresAFileThatChangedWhileItWasUnused) {
  UpdateService without = client_update("image:1");
  without.spec.task.files.clear();
  EXPECT_EQ(refusal(without), "");
  set_data("two");
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
  EXPECT_EQ(files_due_at(store_, service()), std::nullopt);
}

TEST_F(FileVersionsTest, ChangingTheDataBackKeepsTheTasksThatStillHaveIt) {
  start("a");
  set_data("two");
  set_data("one");
  EXPECT_EQ(site().data_version, 3U);
  EXPECT_EQ(service().revision, 1U);
  EXPECT_EQ(wanted(), "image:1 one");
  EXPECT_EQ(files_due_at(store_, service()), std::nullopt);
}

TEST_F(FileVersionsTest, AJobGetsNewDataWhenItRunsAgain) {
  create_service("job", {"site"}, ServiceMode::kReplicatedJob);
  set_data("two");
  EXPECT_EQ(files_due_at(store_, service("job")), std::nullopt);
  UpdateService relabel = file_update_of(service("job"));
  relabel.spec.labels["a"] = "b";
  EXPECT_EQ(refusal(relabel), "");
  EXPECT_EQ(service("job").revision, 1U);
  EXPECT_EQ(wanted("job"), "image:1 one");

  UpdateService again = client_update("image:1", "job");
  again.new_revision = true;
  EXPECT_EQ(refusal(again), "");
  EXPECT_EQ(wanted("job"), "image:1 two");
  set_data("three");
  send_service("image:2", "job");
  EXPECT_EQ(wanted("job"), "image:2 three");
}

TEST_F(FileVersionsTest, TheManagersChooseThePins) {
  set_data("two");
  create_service("new", {"site"});
  EXPECT_EQ(wanted("new"), "image:1 two");
  UpdateService op = client_update("image:2");
  op.spec.task.files[0].data_version = 77;
  EXPECT_EQ(refusal(op), "");
  EXPECT_EQ(wanted(), "image:2 two");
}

TEST_F(FileVersionsTest, AVersionIsDroppedWithItsLastPin) {
  start("a");
  for (const char* data : {"two", "three", "four"}) set_data(data);
  EXPECT_THAT(stored(), ElementsAre("four", "one", "three"));
  end("a");
  EXPECT_THAT(stored(), ElementsAre("four", "three"));
  EXPECT_EQ(refusal(RemoveService{service().id}), "");
  EXPECT_THAT(stored(), ElementsAre("four"));
  set_data("five");
  EXPECT_THAT(stored(), ElementsAre("five"));
}

TEST_F(FileVersionsTest, OnlyTheEndOfATaskWithOtherFilesCausesASearchForPins) {
  const auto searches = [&](const std::string& task) {
    return may_release_pin(store_, {*store_.task(id_of<TaskId>(task)), true});
  };
  start("a");
  set_data("two");
  start("b");
  send_service("image:2");
  start("c");
  EXPECT_TRUE(searches("a"));
  EXPECT_FALSE(searches("b"));
  EXPECT_FALSE(searches("c"));
}

TEST_F(FileVersionsTest, RemovingAFileRemovesAllItsVersions) {
  UpdateService without = client_update("image:1");
  without.spec.task.files.clear();
  EXPECT_EQ(refusal(without), "");
  set_data("two");
  EXPECT_THAT(stored(), ElementsAre("two", "one"));
  EXPECT_EQ(refusal(RemoveFile{site().id}), "");
  EXPECT_THAT(stored(), ElementsAre());
}

TEST_F(FileVersionsTest, PinnedVersionsCountTowardTheLimits) {
  const auto set = [&](const std::string& name, const std::string& data) {
    return refusal(SetFileData{id_of<TaskFileId>(name), 0, {}, data, false});
  };
  EXPECT_THAT(set("site", ""), HasSubstr("expected 1 to"));
  EXPECT_THAT(set("site", std::string(kMaxConfig + 1, 'x')), HasSubstr("expected 1 to"));
  set_data(std::string(kMaxConfig, 'a'));
  for (int i = 0; store_.file_bytes() + kMaxConfig <= kMostFileBytes; ++i) {
    create_file("f" + std::to_string(i), std::string(kMaxConfig, 'x'));
  }
  EXPECT_THAT(set("site", std::string(kMaxConfig, 'b')), HasSubstr("earlier versions"));
  EXPECT_EQ(set("f0", std::string(kMaxConfig, 'b')), "") << "No service pins its old data.";
}

TEST_F(FileVersionsTest, ALoadedStoreHasAllVersions) {
  set_data("two");
  Store copy;
  for (Object& object : store_.objects()) copy.load(std::move(object));
  ASSERT_TRUE(copy.finish_load(store_.applied_index()).ok());
  EXPECT_TRUE(copy.objects() == store_.objects());
  store_ = std::move(copy);
  EXPECT_THAT(stored(), ElementsAre("two", "one"));
  EXPECT_EQ(store_.files(FileKind::kConfig).size(), 1U);
  roll_back();
  EXPECT_EQ(wanted(), "image:1 one");
}

TEST_F(FileVersionsTest, RandomOperationsKeepExactlyThePinnedVersions) {
  SeededRng rng(1);
  std::vector<std::string> live;
  for (int step = 0; step < 1000; ++step) {
    const std::string word = std::to_string(rng.next() % 4);
    const uint64_t choice = rng.next() % 7;
    if (choice == 0) set_data(word);
    if (choice == 1) send_file(word);
    if (choice == 2) send_service("image:" + word);
    if (choice == 3 && service().previous) roll_back();
    if (choice == 4 && files_due_at(store_, service())) run(file_update_of(service()));
    if (choice == 5 && live.size() < 3) start(live.emplace_back("t" + std::to_string(step)));
    if (choice == 6 && !live.empty()) {
      end(live.front());
      ChangeTasks change;
      change.service = service().id;
      change.revision = service().revision;
      change.forget = {id_of<TaskId>(live.front())};
      ASSERT_EQ(refusal(change), "");
      live.erase(live.begin());
    }
    if (choice == 0) {
      ASSERT_THAT(wanted(), testing::EndsWith(" " + word)) << step;
    }
    std::set<uint64_t> needed{site().data_version, service().spec.task.files[0].data_version};
    if (service().previous) needed.insert(service().previous->task.files[0].data_version);
    for (const std::string& task : live) {
      const uint64_t revision = store_.task(id_of<TaskId>(task))->revision;
      needed.insert(service().task_of(revision)->files[0].data_version);
    }
    for (const uint64_t version : needed) {
      ASSERT_NE(store_.file(site().id, version), nullptr) << step;
    }
    ASSERT_EQ(stored().size(), needed.size()) << step;
  }
}

}  // namespace
}  // namespace shoal::manager
