#include "worker/tasks/task_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using manager::FileKind;
using testing::HasSubstr;

class TemplatedFiles : public testing::Test {
 protected:
  TemplatedFiles() {
    task_.task.slot = 2;
    task_.service_name = "web";
    containers::ContainerSpec container;
    container.add_env("TIER=gold");
    container.add_env("SLOT={{.Task.Slot}}");
    task_.spec.container = container.SerializeAsString();
    add(FileKind::kSecret, "/run/secrets/password", "sesame");
    add(FileKind::kConfig, "/etc/plain", "{{.Task.Slot}}");
    add(FileKind::kConfig, "/other", "{{.Service.Name}}", manager::kGoTemplateDriver);
  }
  void add(FileKind kind, const std::string& target, const std::string& data,
           const std::string& driver = "") {
    task_.spec.files.push_back({.kind = kind, .name = "file", .target = target});
    files_.push_back(std::make_shared<const manager::TaskFile>(
        manager::TaskFile{.kind = kind, .name = "file", .data = data, .template_driver = driver}));
  }
  std::string expand(const std::string& source) {
    add(FileKind::kConfig, "/site", source, manager::kGoTemplateDriver);
    const auto files = expand_files(task_, {NodeId(), "h1", "linux", "x86_64"}, files_);
    task_.spec.files.pop_back();
    files_.pop_back();
    return files ? *files->back().data : "error: " + files.error().message;
  }

  AssignedTask task_;
  std::vector<FilePtr> files_;
};

TEST_F(TemplatedFiles, HaveSwarmsFieldsAndFunctions) {
  EXPECT_EQ(expand(R"({{.Service.Name}}/{{.Task.Slot}}/{{env "TIER"}}/{{secret "password"}})"),
            "web/2/gold/sesame");
  EXPECT_EQ(expand(R"({{join "@" .Task.Slot .Node.Hostname}})"), "2@h1");
  EXPECT_EQ(expand(R"({{env "SLOT"}}[{{env "TIE"}}])"), "2[]");
  EXPECT_EQ(expand(R"({{"/run/secrets/password" | secret | printf "%q"}})"), "\"sesame\"");
  EXPECT_EQ(expand("\xff\\n\n"), "\xff\\n\n");
}

TEST_F(TemplatedFiles, OnlyFilesWithADriverAreExpandedAndOnlyOnce) {
  const auto files = expand_files(task_, {}, files_);
  EXPECT_EQ(*files->at(1).data, "{{.Task.Slot}}");
  EXPECT_EQ(*files->at(2).data, "web");
  EXPECT_EQ(expand(R"({{config "other"}})"), "{{.Service.Name}}");
  EXPECT_EQ(expand(R"({{config "site"}})"), R"({{config "site"}})");
}

TEST_F(TemplatedFiles, ErrorsNameTheActionAndNoSecret) {
  EXPECT_THAT(expand(R"({{secret "/etc/plain"}})"), HasSubstr("no secret with this target"));
  EXPECT_THAT(expand(R"({{config (secret "password")}})"),
              AllOf(HasSubstr("cannot expand config \"file\""), HasSubstr("{{config (secret"),
                    Not(HasSubstr("sesame"))));
  EXPECT_THAT(expand("{{env 1}}"), HasSubstr("expected a string"));
  EXPECT_THAT(expand("{{.Task.Missing}}"), HasSubstr("not known"));
}

TEST_F(TemplatedFiles, LargeFilesWorkAndTheOutputIsBounded) {
  const std::string text(900'000, 'x');
  EXPECT_TRUE(expand(text + "{{.Task.Slot}}") == text + "2");
  EXPECT_THAT(expand("{{range 100}}" + text + "{{end}}").substr(0, 200), HasSubstr("error: "));
  add(FileKind::kSecret, "/large", text);
  EXPECT_THAT(expand(R"({{range 100}}{{$a := secret "/large"}}{{end}})"), HasSubstr("error: "));
  std::string actions;
  while (actions.size() < 200'000) actions += "{{1}}";
  EXPECT_THAT(expand(actions).substr(0, 200), HasSubstr("actions of the file together"));
}

TEST_F(TemplatedFiles, TheEnvironmentCannotReadSecrets) {
  containers::ContainerSpec container;
  container.add_env(R"(LEAK={{secret "password"}})");
  task_.spec.container = container.SerializeAsString();
  EXPECT_THAT(container_of_task(task_, Catalogue(), {}).error().message, HasSubstr("not defined"));
}

}  // namespace
}  // namespace shoal::worker
