// image_name, image_config and accounts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "containers/oci/accounts.h"
#include "containers/oci/image_config.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(ImageName, IsWholeWithRegistryAndTag) {
  const std::string digest = "@sha256:" + std::string(64, 'a');
  const std::vector<std::pair<std::string, std::string>> names = {
      {"busybox", "docker.io/library/busybox:latest"},
      {"busybox:1.36", "docker.io/library/busybox:1.36"},
      {"me/app", "docker.io/me/app:latest"},
      {"localhost:5000/app", "localhost:5000/app:latest"},
      {"127.0.0.1:5000/a/b:v1", "127.0.0.1:5000/a/b:v1"},
      {"busybox" + digest, "docker.io/library/busybox" + digest},
  };
  for (const auto& [text, whole] : names) {
    EXPECT_EQ(*whole_image_name(text), whole);
    EXPECT_EQ(*whole_image_name(short_image_name(whole)), whole);
  }
}

TEST(ImageName, WhatIsNoneIsRefused) {
  for (const char* text :
       {"", "Upper", "a//b", "-a", "a:", "a:b:c", "a@sha256:12", "a b", "../a"}) {
    const auto whole = whole_image_name(text);
    ASSERT_FALSE(whole.ok()) << text;
    EXPECT_THAT(whole.error().message, HasSubstr("invalid reference format"));
  }
}

TEST(ImageConfig, WhatIsWrittenIsRead) {
  ImageConfig config;
  config.diff_ids = {"sha256:" + std::string(64, '1')};
  for (const char* change : {"CMD [\"httpd\", \"-f\"]", "ENV A=1 2", "expose 80", "WORKDIR /srv",
                             "USER nobody", "LABEL a=b", "STOPSIGNAL INT", "ENTRYPOINT date"}) {
    EXPECT_TRUE(apply_change(config, change).ok()) << change;
  }
  const auto read = parse_image_config(render_image_config(config));
  ASSERT_TRUE(read.ok());
  EXPECT_THAT(read->command, ElementsAre("httpd", "-f"));
  EXPECT_THAT(read->entrypoint, ElementsAre("/bin/sh", "-c", "date"));
  EXPECT_THAT(read->env, ElementsAre("A=1 2"));
  EXPECT_THAT(read->exposed, ElementsAre("80/tcp"));
  EXPECT_EQ(read->working_dir, "/srv");
  EXPECT_EQ(read->user, "nobody");
  EXPECT_EQ(read->stop_signal, "INT");
  EXPECT_EQ(read->labels.at("a"), "b");
  EXPECT_EQ(read->diff_ids, config.diff_ids);
}

TEST(ImageConfig, AChangeMayHoldSeveralValues) {
  ImageConfig config;
  config.env = {"PATH=/bin", "A=old"};
  for (const char* change : {R"(ENV A=1 B="x y" PATH=/opt:$PATH)", "EXPOSE 80 53/udp",
                             "LABEL a='$b' c=d", "WORKDIR /srv", "WORKDIR app"}) {
    EXPECT_TRUE(apply_change(config, change).ok()) << change;
  }
  EXPECT_THAT(config.env, ElementsAre("PATH=/opt:/bin", "A=1", "B=x y"));
  EXPECT_THAT(config.exposed, ElementsAre("80/tcp", "53/udp"));
  EXPECT_EQ(config.labels, (std::map<std::string, std::string>{{"a", "$b"}, {"c", "d"}}));
  EXPECT_EQ(config.working_dir, "/srv/app");
}

TEST(ImageConfig, ACommitMergesTheContainerTheRequestAndTheChanges) {
  const std::string base = R"({"os":"linux","config":{"Entrypoint":["old"],"Shell":["ash"]},
      "rootfs":{"diff_ids":[")" +
                           digest_of("base") + R"("]}})";
  ImageCommit commit;
  commit.configs = {R"({"Cmd":["serve"],"Env":["A=1","B=1"],"User":"web","Labels":{"a":"1"}})",
                    R"({"Cmd":null,"Env":["B=2"],"User":"","Labels":{"b":"2"}})"};
  commit.changes = {"ENV C=$B"};
  commit.diff_id = digest_of("new");
  const auto text = render_committed_config(base, commit);
  ASSERT_TRUE(text.ok());
  EXPECT_THAT(*text, HasSubstr(R"("Shell":["ash"])"));
  EXPECT_THAT(*text, HasSubstr(R"("history":[{},{)"));
  const auto config = parse_image_config(*text);
  EXPECT_THAT(config->entrypoint, ElementsAre());
  EXPECT_THAT(config->command, ElementsAre("serve"));
  EXPECT_THAT(config->env, ElementsAre("A=1", "B=2", "C=2"));
  EXPECT_EQ(config->user, "web");
  EXPECT_EQ(config->labels.size(), 2U);
  EXPECT_THAT(config->diff_ids, ElementsAre(digest_of("base"), digest_of("new")));

  commit.changes = {R"(ENTRYPOINT ["sh"])"};
  EXPECT_THAT(parse_image_config(*render_committed_config(base, commit))->command, ElementsAre());
  commit.configs.back() = "[]";
  EXPECT_FALSE(render_committed_config(base, commit).ok());
}

TEST(ImageConfig, AChangeThatIsNoneSaysWhatIs) {
  ImageConfig config;
  EXPECT_THAT(apply_change(config, "RUN make").error().message, HasSubstr("WORKDIR"));
  EXPECT_FALSE(apply_change(config, "ENV A").ok());
  EXPECT_FALSE(apply_change(config, "CMD").ok());
}

TEST(ImageManifest, ADigestThatCouldBeAPathIsRefused) {
  const std::string good = "sha256:" + std::string(64, 'a');
  const auto manifest = [](const std::string& digest) {
    return R"({"config":{"digest":")" + digest + R"(","size":2},"layers":[]})";
  };
  EXPECT_TRUE(parse_image_manifest(manifest(good)).ok());
  EXPECT_FALSE(parse_image_manifest(manifest("sha256:../../etc/passwd")).ok());
  EXPECT_FALSE(parse_image_manifest("[]").ok());
}

TEST(ChainIds, AreOfAllLayersBelow) {
  // By the OCI specification: of the first its own, then the digest of both with a blank between.
  const std::string a = digest_of("a");
  const std::string b = digest_of("b");
  EXPECT_THAT(chain_ids({a, b}), ElementsAre(a, digest_of(a + " " + b)));
  EXPECT_EQ(digest_of(""),
            "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
}

constexpr char kPasswd[] = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:44::/srv:/bin/false\n";
constexpr char kGroup[] = "root:x:0:\nwww:x:44:\nlog:x:50:nobody,web\ndisk:x:60:webby\n";

TEST(Accounts, NamesAndNumbersAreFoundInTheImage) {
  EXPECT_EQ(*resolve_user("", kPasswd, kGroup), (OciUser{0, 0, {}}));
  EXPECT_EQ(*resolve_user("web", kPasswd, kGroup), (OciUser{33, 44, {50}}));
  EXPECT_EQ(*resolve_user("33", kPasswd, kGroup), (OciUser{33, 44, {50}}));
  EXPECT_EQ(*resolve_user("web:log", kPasswd, kGroup), (OciUser{33, 50, {}}));
  EXPECT_EQ(*resolve_user("1000:1001", "", ""), (OciUser{1000, 1001, {}}));
  EXPECT_EQ(*resolve_user("1000", kPasswd, kGroup), (OciUser{1000, 0, {}}));
}

TEST(Accounts, WhoIsNotThereIsRefused) {
  EXPECT_THAT(resolve_user("nobody", kPasswd, kGroup).error().message,
              HasSubstr("unable to find user nobody"));
  EXPECT_THAT(resolve_user("web:none", kPasswd, kGroup).error().message,
              HasSubstr("unable to find group none"));
  EXPECT_FALSE(resolve_user("99999999999", kPasswd, kGroup).ok());
}

TEST(LocalRegistry, IsNoHostThatOnlyBeginsLikeOne) {
  for (const char* name :
       {"localhost/a:1", "localhost:5000/a:1", "127.0.0.2:80/a:1", "[::1]:80/a:1"}) {
    EXPECT_TRUE(is_of_local_registry(name)) << name;
  }
  for (const char* name : {"localhost.example.com/a:1", "127.example.com/a:1", "10.0.0.1/a:1"}) {
    EXPECT_FALSE(is_of_local_registry(name)) << name;
  }
}

}  // namespace
}  // namespace shoal::worker
