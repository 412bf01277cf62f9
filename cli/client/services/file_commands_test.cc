// Secrets and configs: what is typed of them, of services that use them, and what is shown.
#include "cli/client/services/file_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/view/file_view.h"
#include "api/view/released_shapes.h"
#include "model/settings/file_uses.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

template <typename T>
T parsed(const std::vector<std::string>& arguments) {
  const auto result = parse(arguments);
  if (const auto* message = std::get_if<Message>(&result)) {
    ADD_FAILURE() << message->text;
    return {};
  }
  return std::get<T>(std::get<FileCommand>(std::get<Invocation>(result).command));
}

TEST(FileCommands, AsDockerHasThem) {
  const auto create =
      parsed<FileCreateCommand>({"secret", "create", "-l", "env=dev", "password", "-"});
  EXPECT_FALSE(create.config);
  EXPECT_EQ(create.name, "password");
  EXPECT_EQ(create.path, "-");
  EXPECT_THAT(create.labels, ElementsAre(Pair("env", "dev")));
  EXPECT_TRUE(parsed<FileCreateCommand>({"config", "create", "site", "site.conf"}).config);
  EXPECT_THAT(parsed<FileListCommand>({"secret", "ls", "--filter", "name=p", "-q"}).filters,
              ElementsAre("name=p"));
  EXPECT_TRUE(parsed<FileInspectCommand>({"config", "inspect", "--pretty", "site"}).pretty);
  EXPECT_THAT(parsed<FileRemoveCommand>({"secret", "rm", "a", "b"}).names, ElementsAre("a", "b"));
  EXPECT_TRUE(std::holds_alternative<Message>(parse({"secret", "create", "password"})));
}

TEST(FileCommands, UpdateTakesANameAndAFile) {
  const auto update = parsed<FileUpdateCommand>({"config", "update", "-d", "site", "site.conf"});
  EXPECT_TRUE(update.config);
  EXPECT_TRUE(update.detach);
  EXPECT_EQ(update.name, "site");
  EXPECT_EQ(update.path, "site.conf");
  EXPECT_FALSE(parsed<FileUpdateCommand>({"secret", "update", "key", "-"}).detach);
  EXPECT_TRUE(std::holds_alternative<Message>(parse({"secret", "update", "key"})));
}

TEST(FileCommands, ShowTheVersionAndTheTimeOfTheLastUpdate) {
  constexpr int64_t kHour = 3'600'000'000'000;
  services::File file;
  file.set_created_at(kHour);
  EXPECT_THAT(file_text(file), HasSubstr("Data version:    1\n"));
  EXPECT_THAT(file_document(file).find("UpdatedAt")->text(), HasSubstr("T01:00:00"));
  file.set_updated_at(5 * kHour);
  file.set_data_version(3);
  EXPECT_THAT(file_text(file), HasSubstr("Data version:    3\n"));
  EXPECT_EQ(file_document(file).find("DataVersion")->json(), "3");
  EXPECT_THAT(file_document(file).find("UpdatedAt")->text(), HasSubstr("T05:00:00"));
  EXPECT_EQ(file_row(file, {8 * kHour}).find("UpdatedAt")->text(), "3 hours ago");
}

Status change_files(const settings::ListFlag& flag, services::FileKind kind,
                    services::TaskSpec& task) {
  services::ServiceSpec spec;
  *spec.mutable_task() = task;
  SHOAL_TRY(
      (kind == services::SECRET ? settings::kSecretUses : settings::kConfigUses).edit(flag, spec));
  task = spec.task();
  return ok_status();
}
services::TaskSpec changed(const settings::ListFlag& flag,
                           services::FileKind kind = services::SECRET,
                           services::TaskSpec task = {}) {
  const Status status = change_files(flag, kind, task);
  EXPECT_TRUE(status.ok()) << (status ? "" : status.error().message);
  return task;
}
std::string refusal(const settings::ListFlag& flag) {
  services::TaskSpec task;
  const Status status = change_files(flag, services::SECRET, task);
  return status ? "" : status.error().message;
}

TEST(FileUses, BothForms) {
  const auto task = changed({{"key", "source=cert,target=tls/cert,uid=33,gid=34,mode=0440"}, {}});
  ASSERT_EQ(task.files_size(), 2);
  EXPECT_EQ(task.files(0).file_id(), "key");
  EXPECT_EQ(task.files(0).target(), "") << "the managers say where";
  EXPECT_EQ(task.files(0).mode(), 0444U);
  EXPECT_EQ(task.files(1).file_id(), "cert");
  EXPECT_EQ(task.files(1).target(), "tls/cert");
  EXPECT_EQ(task.files(1).uid(), 33U);
  EXPECT_EQ(task.files(1).gid(), 34U);
  EXPECT_EQ(task.files(1).mode(), 0440U);
  EXPECT_THAT(refusal({{"target=a"}, {}}), HasSubstr("source=NAME is required"));
  EXPECT_THAT(refusal({{"source=a,mode=rw"}, {}}), HasSubstr("octal"));
  EXPECT_THAT(refusal({{"source=a,uid=web"}, {}}), HasSubstr("expected a numeric ID"));
  EXPECT_THAT(refusal({{"source=a,path=b"}, {}}), HasSubstr("invalid field"));
}

TEST(FileUses, OneIsTakenAwayByNameAmongItsKind) {
  services::TaskSpec task;
  for (const auto kind : {services::SECRET, services::CONFIG}) {
    services::FileUse& use = *task.add_files();
    use.set_kind(kind);
    use.set_name("key");
    use.set_file_id("id");
  }
  const auto left = changed({{"other"}, {"key"}}, services::SECRET, task);
  ASSERT_EQ(left.files_size(), 2);
  EXPECT_EQ(left.files(0).kind(), services::CONFIG);
  EXPECT_EQ(left.files(1).file_id(), "other");
  EXPECT_THAT(refusal({{}, {"key"}}), HasSubstr("the service has no secret \"key\""));
}

TEST(FileView, OnlyAConfigHasData) {
  services::File file;
  file.set_name("site");
  file.set_data("a=1");
  EXPECT_EQ(file_document(file).find("Spec")->find("Data"), nullptr);
  EXPECT_EQ(file_text(file).find("a=1"), std::string::npos);
  file.set_kind(services::CONFIG);
  EXPECT_EQ(file_document(file).find("Spec")->find("Data")->text(), "YT0x");
  EXPECT_THAT(file_text(file), HasSubstr("Data:\na=1\n"));
}

}  // namespace
}  // namespace shoal::cli
