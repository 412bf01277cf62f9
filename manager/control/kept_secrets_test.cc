#include "manager/control/kept_secrets.h"

#include <string>
#include <utility>
#include <vector>

#include "manager/store/file_versions.h"
#include "manager/store/store_fixture.h"
#include "model/cluster_version.h"

namespace shoal::manager::control {
namespace {

class KeptSecretsTest : public StoreTest {
 protected:
  KeptSecretsTest() {
    Store raised;
    for (Object object : store_.objects()) {
      if (auto* cluster = std::get_if<Cluster>(&object)) cluster->cluster_version = state_version();
      raised.load(std::move(object));
    }
    EXPECT_TRUE(raised.finish_load(store_.applied_index()).ok());
    store_ = std::move(raised);
    ServiceSpec spec;
    spec.name = "web";
    spec.task.image = "release:1";
    spec.task.files = {new_secret("password", "leaked")};
    EXPECT_EQ(refusal(CreateService{id_of<ServiceId>("web"), spec, {}}), "");
  }

  FileUse new_secret(const std::string& name, const std::string& data) {
    TaskFile file{.id = id_of<TaskFileId>(name), .kind = FileKind::kSecret, .name = name};
    file.data = data;
    EXPECT_EQ(refusal(CreateFile{file}), "");
    return {file.id, FileKind::kSecret, name, "/run/secrets/password"};
  }
  const Service& web() { return *store_.service(id_of<ServiceId>("web")); }
  void release(const std::string& image, std::vector<FileUse> files) {
    UpdateService op = file_update_of(web());
    op.spec_version = 0;
    op.spec.task.image = image;
    op.spec.task.files = std::move(files);
    EXPECT_EQ(refusal(op), "");
  }
  void update_secret(const std::string& data) {
    EXPECT_EQ(refusal(SetFileData{id_of<TaskFileId>("password"), 0, {}, data, false}), "");
  }
  // Returns the image and the secret of the target, or the error.
  std::string rollback() {
    const Result<RollbackChoice> choice = rollback_with_secrets(store_, web(), false);
    if (!choice) return choice.error().message;
    const FileUse& use = choice->spec.task.files.at(0);
    return choice->spec.task.image + " " + store_.file(use.file, use.data_version)->data;
  }
};

TEST_F(KeptSecretsTest, UpdatesOfASecretDoNotHideTheRelease) {
  release("release:2", web().spec.task.files);
  EXPECT_EQ(rollback(), "release:1 leaked");
  for (const std::string data : {"fresh", "fresher"}) {
    update_secret(data);
    EXPECT_EQ(rollback(), "release:1 " + data);
  }
}

TEST_F(KeptSecretsTest, ARollbackOfOnlyASecretIsRefused) {
  update_secret("fresh");
  EXPECT_THAT(rollback(), testing::HasSubstr("`shoal service rollback --old-secrets web`"));
}

TEST_F(KeptSecretsTest, ASecretWithAnotherNameStaysAtItsTarget) {
  release("release:2", {new_secret("second", "fresh")});
  EXPECT_EQ(rollback(), "release:1 fresh");
}

TEST_F(KeptSecretsTest, ASecretThatReturnsHasItsNewestContent) {
  release("release:2", {});
  update_secret("fresh");
  EXPECT_EQ(rollback(), "release:1 fresh");
}

}  // namespace
}  // namespace shoal::manager::control
