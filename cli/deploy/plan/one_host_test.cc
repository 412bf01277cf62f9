#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::StartsWith;

class AsOnOneHost : public testing::Test {
 protected:
  void write(const std::string& service) {
    project_ = project_with(R"({"web": )" + service + "}",
                            {{"secrets", json_of(R"({"key": {"file": "/project/tls.key"}})")}});
    facts_ = empty_cluster(project_);
  }
  Service web() const {
    const Stack stack = translate(project_, facts_);
    EXPECT_THAT(stack.refusals, IsEmpty());
    return service_in(stack, "web");
  }
  std::string access() const {
    const Value file = at(items_at(web().spec, kSecret.uses).at(0), "File");
    return format("{}:{} {}", text_at(file, "UID"), text_at(file, "GID"), at(file, "Mode").text());
  }
  Result<HostFile>& key() { return facts_.host_files.at("/project/tls.key"); }

  Project project_;
  Facts facts_;
};

TEST_F(AsOnOneHost, AServiceThatUsesItsHostStaysThere) {
  for (const char* service :
       {R"({"extra_hosts": ["h=host-gateway"]})", R"({"pid": "host"})", R"({"ipc": "host"})"}) {
    write(service);
    EXPECT_THAT(texts_at(web().spec, kConstraintsPath), ElementsAre("node.id==" + node_id(1)));
  }
}

TEST_F(AsOnOneHost, DataOnAnotherNodeWinsOverTheHost) {
  write(R"({"pid": "host", "volumes": [{"type": "volume", "source": "data", "target": "/d"}]})");
  facts_.recorded_nodes["app_data"] = node_id(2);
  EXPECT_THAT(web().caveats, Contains(StartsWith("pid: host is the node of each task")));
}

TEST_F(AsOnOneHost, ASecretHasTheOwnerAndModeOfItsFile) {
  write(R"({"secrets": [{"source": "key"}]})");
  EXPECT_EQ(access(), "7:8 " + std::to_string(0750));
  write(R"({"secrets": [{"source": "key", "uid": "5"}]})");
  EXPECT_EQ(access(), "5:0 " + std::to_string(0444));
  EXPECT_THAT(web().caveats, Contains(StartsWith("secrets: uid, gid and mode apply")));
}

TEST_F(AsOnOneHost, TheOwnerOfAnInlineConfigIsReported) {
  const auto reports = [this](const std::string& owner) {
    project_ =
        project_with(R"({"web": {"user": "1000", "configs": [{"source": "page")" + owner + "}]}}",
                     {{"configs", json_of(R"({"page": {"content": "hello"}})")}});
    facts_ = empty_cluster(project_);
    return web().caveats.contains("configs: uid and gid apply even if the container has a user");
  };
  EXPECT_TRUE(reports(R"(, "uid": "33")"));
  EXPECT_TRUE(reports(R"(, "gid": "33")"));
  EXPECT_FALSE(reports(""));
}

TEST_F(AsOnOneHost, ADeployedServiceCanStillReadItsSecret) {
  write(R"({"secrets": [{"source": "key"}]})");
  key() = HostFile{"{}", 0, 0, 0444};
  add_deployed(translate(project_, facts_), facts_);
  put(project_.model, "services.web.environment.RELEASE", "2");
  key()->mode = 0600;
  EXPECT_EQ(access(), "0:0 " + std::to_string(0444));
  key()->mode = 0755;
  EXPECT_EQ(access(), "0:0 " + std::to_string(0755));
}

TEST_F(AsOnOneHost, AFileThatNoSecretCanHoldIsBound) {
  write(R"({"secrets": [{"source": "key"}]})");
  for (const Result<HostFile>& file :
       {Result<HostFile>(HostFile{}), Result<HostFile>(HostFile{std::string(600'000, 'x')}),
        Result<HostFile>(invalid_argument("not a regular file"))}) {
    key() = file;
    const Value spec = web().spec;
    EXPECT_THAT(items_at(spec, kSecret.uses), IsEmpty());
    const Value& mount = items_at(spec, kMountsPath).at(0);
    EXPECT_EQ(text_at(mount, "Target"), "/run/secrets/key");
    EXPECT_TRUE(flag_at(mount, "ReadOnly"));
  }
  key() = not_found("no such file");
  EXPECT_THAT(translate(project_, facts_).refusals, ElementsAre("secrets.key: no such file"));
}

}  // namespace
}  // namespace shoal::cli::deploy
