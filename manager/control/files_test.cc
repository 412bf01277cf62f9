#include "manager/control/files.h"

#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

using testing::HasSubstr;

class FilesTest : public StoreTest {
 protected:
  Draw draw() { return {now_, rng_}; }
  static Request request(const std::string& name, uint64_t since = 0) {
    return {id_of<TaskFileId>(name).str(), since};
  }
  static TaskFile file(const std::string& name, FileKind kind = FileKind::kSecret) {
    TaskFile out;
    out.kind = kind;
    out.name = name;
    out.data = "content";
    return out;
  }
  Answer accept(const Result<Command>& command) {
    EXPECT_TRUE(command.ok()) << (command.ok() ? "" : command.error().message);
    return *store_.apply(store_.applied_index() + 1, *command).answer;
  }
  SeededRng rng_{1};
};

TEST_F(FilesTest, ARequestMakesOneOnceAndRemovesItOnce) {
  const uint64_t since = store_.applied_index();
  const auto made =
      std::get<TaskFile>(accept(create_file_once(store_, request("a"), file("key"), draw())));
  EXPECT_EQ(made.id, id_of<TaskFileId>("a"));
  const auto again = std::get<TaskFile>(
      accept(create_file_once(store_, request("a", since), file("key"), draw())));
  EXPECT_EQ(again.version, made.version);
  EXPECT_EQ(again.data, "");

  const uint64_t before = store_.applied_index();
  accept(remove_file_once(store_, request("rm"), FileKind::kSecret, "key", draw()));
  accept(create_file_once(store_, request("b"), file("key"), draw()));
  accept(remove_file_once(store_, request("rm", before), FileKind::kSecret, "key", draw()));
  ASSERT_EQ(store_.files(FileKind::kSecret).size(), 1U) << "somebody made it anew since";
  // Removed meanwhile: a late try does not make it anew.
  const auto late = std::get<TaskFile>(
      accept(create_file_once(store_, request("a", since), file("key"), draw())));
  EXPECT_EQ(late.id, made.id);
  EXPECT_EQ(store_.files(FileKind::kSecret).size(), 1U);
}

TEST_F(FilesTest, ATemplateIsChecked) {
  TaskFile site = file("site", FileKind::kConfig);
  site.template_driver = "jinja";
  const auto refusal = [this](const TaskFile& wanted) {
    const auto command = create_file_once(store_, request("a"), wanted, draw());
    return command ? "" : command.error().message;
  };
  EXPECT_THAT(refusal(site), HasSubstr("unknown template driver \"jinja\""));
  site.template_driver = kGoTemplateDriver;
  site.data = "a {{hunter2";
  EXPECT_THAT(refusal(site), HasSubstr("{{hunter2"));
  TaskFile key = site;
  key.kind = FileKind::kSecret;
  EXPECT_THAT(refusal(key), AllOf(HasSubstr("not a valid template"), Not(HasSubstr("hunter2"))));
}

TEST_F(FilesTest, ASecretIsNeverShown) {
  accept(create_file_once(store_, request("a"), file("key"), draw()));
  accept(create_file_once(store_, request("b"), file("site", FileKind::kConfig), draw()));
  EXPECT_EQ(inspect_file(store_, FileKind::kSecret, "key")->data, "");
  EXPECT_EQ(inspect_file(store_, FileKind::kConfig, "site")->data, "content");
  EXPECT_EQ(list_files(store_, FileKind::kSecret).at(0).data, "");
  EXPECT_EQ(list_files(store_, FileKind::kConfig).at(0).data, "");
  EXPECT_THAT(inspect_file(store_, FileKind::kConfig, "key").error().message,
              HasSubstr("no such config"));
}

TEST_F(FilesTest, ATargetIsWhereDockerHasIt) {
  const TaskFile key = file("key");
  const TaskFile site = file("site", FileKind::kConfig);
  EXPECT_EQ(target_of(key, ""), "/run/secrets/key");
  EXPECT_EQ(target_of(key, "tls/key.pem"), "/run/secrets/tls/key.pem");
  EXPECT_EQ(target_of(key, "/etc/key"), "/etc/key");
  EXPECT_EQ(target_of(site, ""), "/site");
  EXPECT_EQ(target_of(site, "/etc/site.conf"), "/etc/site.conf");
}

class FileUpdateTest : public FilesTest {
 protected:
  FileUpdateTest() { accept(create_file_once(store_, request("a"), file("key"), draw())); }
  void create_service(const std::string& name, ServiceMode mode = ServiceMode::kReplicated) {
    ServiceSpec spec{.name = name, .mode = mode};
    spec.task.image = "image";
    spec.task.files = {{key().id, FileKind::kSecret, "key", "/key"}};
    EXPECT_EQ(refusal(CreateService{id_of<ServiceId>(name), spec, {}}), "");
  }
  const TaskFile& key() { return **store_.find_file(FileKind::kSecret, "key"); }

  // Applies the update, and returns what it changes or why it is refused.
  std::string update(const std::string& data, const Labels& labels, bool replace_data = false) {
    TaskFile wanted = file("key");
    wanted.data = data;
    wanted.labels = labels;
    const auto planned = update_file(store_, "key", wanted, draw(), replace_data);
    if (!planned) return planned.error().message;
    const std::optional<Command>& command = *planned;
    if (!command) return "nothing";
    accept(*command);
    const auto* op = std::get_if<SetFileData>(&command->operation);
    if (op == nullptr) return "labels";
    return op->deferred ? "deferred data" : "data";
  }

  const Labels rolling_{{"shoal.update", "rolling"}};
};

TEST_F(FileUpdateTest, NewDataKeepsTheTemplateDriver) {
  TaskFile site = file("site", FileKind::kConfig);
  site.template_driver = kGoTemplateDriver;
  accept(create_file_once(store_, request("site"), site, draw()));
  TaskFile wanted = file("site", FileKind::kConfig);
  wanted.labels = {{"shoal.update", "rolling"}};
  wanted.data = "{{if}}";
  EXPECT_THAT(update_file(store_, "site", wanted, draw(), true).error().message,
              HasSubstr("invalid template"));
  wanted.data = "{{.Task.Slot}}";
  EXPECT_THAT(update_file(store_, "site", wanted, draw(), false).error().message,
              HasSubstr("cannot be changed"));
  accept(**update_file(store_, "site", wanted, draw(), true));
  EXPECT_EQ(inspect_file(store_, FileKind::kConfig, "site")->template_driver, "golang");
}

TEST_F(FileUpdateTest, ADockerClientNeedsTheLabelInItsRequest) {
  const std::string refused =
      "only updates to Labels are allowed: to change the data of secret \"key\" and update its "
      "services, add the label shoal.update=rolling to it";
  EXPECT_EQ(update("two", {}), refused);
  EXPECT_EQ(update("two", rolling_), "deferred data");
  EXPECT_EQ(update("two", rolling_), "nothing");
  EXPECT_EQ(update("", rolling_), "nothing");
  EXPECT_EQ(update("three", {}), refused);
  EXPECT_EQ(update("two", {}), "labels");
  EXPECT_EQ(key().data, "two");
}

TEST_F(FileUpdateTest, TheLabelDoesNotAllowAnotherName) {
  TaskFile wanted = file("other");
  wanted.labels = rolling_;
  const auto planned = update_file(store_, "key", wanted, draw());
  ASSERT_FALSE(planned.ok());
  EXPECT_THAT(planned.error().message, HasSubstr("secret \"key\" cannot be renamed"));
}

TEST_F(FileUpdateTest, ShoalsOwnCommandNeedsNoLabel) {
  EXPECT_EQ(update("content", {}, true), "nothing");
  EXPECT_EQ(update("two", {}, true), "data");
  EXPECT_THAT(update("", {}, true), HasSubstr("has 0 bytes"));
  const TaskFile shown = *inspect_file(store_, FileKind::kSecret, "key");
  EXPECT_EQ(shown.data_version, 2U);
  EXPECT_EQ(shown.data, "");
}

TEST_F(FileUpdateTest, EqualDataUpdatesOnlyAServiceThatWasRolledBack) {
  create_service("web");
  create_service("api");
  EXPECT_EQ(update("two", {}, true), "data");
  EXPECT_THAT(rollout_of(store_, key()).services, testing::ElementsAre("api", "web"));
  EXPECT_EQ(update("two", {}, true), "nothing");
  EXPECT_EQ(refusal(UpdateService{.id = id_of<ServiceId>("web"), .rollback = true}), "");
  EXPECT_EQ(update("two", {}), "nothing") << "Without the label, a redeploy leaves it.";
  EXPECT_EQ(update("two", {}, true), "data");
  EXPECT_THAT(rollout_of(store_, key()).services, testing::ElementsAre("web"));
  EXPECT_EQ(key().data_version, 2U);
}

TEST_F(FileUpdateTest, AJobIsNamedButNotUpdated) {
  create_service("migrate", ServiceMode::kReplicatedJob);
  EXPECT_EQ(update("two", {}, true), "data");
  const Rollout rollout = rollout_of(store_, key());
  EXPECT_THAT(rollout.services, testing::IsEmpty());
  EXPECT_THAT(rollout.jobs, testing::ElementsAre("migrate"));
}

TEST_F(FileUpdateTest, AnInvalidLabelIsRefusedUnlessItIsStored) {
  const Labels invalid{{"shoal.update", "true"}};
  EXPECT_THAT(update("two", invalid), HasSubstr("invalid value \"true\" for label shoal.update"));
  EXPECT_THAT(update("", {{"shoal.allow", "web"}}), HasSubstr("unknown label shoal.allow"));
  EXPECT_EQ(update("", {{"shoal.owner", "ann"}}), "labels");
  TaskFile other = file("other");
  other.labels = invalid;
  EXPECT_FALSE(create_file_once(store_, request("b"), other, draw()).ok());
  EXPECT_EQ(refusal(SetFileLabels{key().id, 0, invalid}), "");
  EXPECT_EQ(update("content", invalid), "nothing");
  EXPECT_THAT(update("two", invalid), HasSubstr("only updates to Labels"));
}

TEST_F(FileUpdateTest, AClientCannotCreateAnEarlierVersion) {
  TaskFile other = file("other");
  other.superseded = true;
  other.data_version = 7;
  accept(create_file_once(store_, request("b"), other, draw()));
  EXPECT_EQ(inspect_file(store_, FileKind::kSecret, "other")->data_version, 1U);
}

}  // namespace
}  // namespace shoal::manager::control
