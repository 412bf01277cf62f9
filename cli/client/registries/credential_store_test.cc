// The forms of config.json that Docker reads, and what an edit preserves.
#include "cli/client/registries/credential_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/codec/json.h"

namespace shoal::cli {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;
using testing::Not;

class CredentialStoreTest : public testing::Test {
 protected:
  static fs::path make_directory() {
    std::string pattern = testing::TempDir() + "shoal-logins-XXXXXX";
    return mkdtemp(pattern.data());
  }
  CredentialStoreTest() { setenv("PATH", (directory_.string() + ":" + old_path_).c_str(), 1); }
  ~CredentialStoreTest() override {
    setenv("PATH", old_path_.c_str(), 1);
    fs::remove_all(directory_);
  }

  void write(const std::string& text) const { std::ofstream(config_) << text; }
  static std::string content(const fs::path& path) {
    std::ifstream in(path);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  void install_helper(const std::string& name, const std::string& script) const {
    const fs::path path = directory_ / ("docker-credential-" + name);
    std::ofstream(path) << "#!/bin/sh\ncd " << directory_ << "\n" << script << "\n";
    fs::permissions(path, fs::perms::owner_all);
  }
  std::string find(const std::string& registry) const {
    const auto found = store_.find(registry);
    if (!found) return "error: " + found.error().message;
    const auto& login = *found;
    return login ? login->username + "|" + login->password + "|" + login->identity_token : "none";
  }

  const std::string old_path_ = std::getenv("PATH");
  const fs::path directory_ = make_directory();
  const fs::path config_ = directory_ / "config.json";
  const CredentialStore store_{config_};
};

TEST_F(CredentialStoreTest, ReadsEverySpellingOfAnEntry) {
  EXPECT_EQ(find("docker.io"), "none");
  write(
      "\xEF\xBB\xBF"
      R"({"auths": {
      "https://index.docker.io/v1/": {"auth": "dTpwOnE="},
      "http://Old.test:5000/v2/": {"username": "a", "password": "b"},
      "token.test": {"auth": "dTo=", "identitytoken": "t"},
      "empty.test": {},
      "bad.test": {"auth": "c2VjcmV0"}}})");
  EXPECT_EQ(find("docker.io"), "u|p:q|");
  EXPECT_EQ(find("old.test:5000"), "a|b|");
  EXPECT_EQ(find("old.test"), "none");
  EXPECT_EQ(find("token.test"), "u||t");
  EXPECT_EQ(find("empty.test"), "none");
  EXPECT_THAT(find("bad.test"), HasSubstr("is not USER:PASSWORD"));
  EXPECT_THAT(find("bad.test"), Not(HasSubstr("secret")));
}

TEST_F(CredentialStoreTest, AnEditKeepsOtherContentAndFollowsALink) {
  const std::string before =
      R"({"auths": {"other.test": {"auth": "dTpw"}}, "aliases": {"x": [1, "\u00e9\"", null]}})";
  const fs::path target = directory_ / "dotfile";
  std::ofstream(target) << before;
  fs::create_symlink("dotfile", config_);
  ASSERT_TRUE(store_.store({"hub.test", "user", "pass word\n", ""}).ok());
  EXPECT_EQ(find("hub.test"), "user|pass word\n|");
  EXPECT_TRUE(fs::is_symlink(config_));
  EXPECT_EQ(fs::status(target).permissions(), fs::perms::owner_read | fs::perms::owner_write);
  EXPECT_TRUE(*store_.erase("hub.test"));
  EXPECT_FALSE(*store_.erase("hub.test"));
  EXPECT_TRUE(*parse_json(content(target)) == *parse_json(before)) << content(target);
}

TEST_F(CredentialStoreTest, ADamagedFileIsLeftUntouched) {
  for (const char* text : {R"({"auths": {)", "[]", R"({"auths": 1})"}) {
    write(text);
    EXPECT_FALSE(store_.store({"hub.test", "user", "password", ""}).ok()) << text;
    EXPECT_EQ(content(config_), text);
  }
}

TEST_F(CredentialStoreTest, AHelperKeepsThePasswordOutOfTheFile) {
  install_helper("vault", R"(case $1 in
      store) cat >saved;;
      erase) rm saved;;
      get) cat saved 2>/dev/null || { echo credentials not found in native keychain; exit 1; };;
      esac)");
  write(R"({"credsStore": "vault"})");
  EXPECT_EQ(find("docker.io"), "none");
  EXPECT_EQ(*store_.store({"docker.io", "user", "password", ""}), CredentialStore::Place::kHelper);
  EXPECT_THAT(content(directory_ / "saved"), HasSubstr("https://index.docker.io/v1/"));
  EXPECT_THAT(content(config_), Not(HasSubstr("\"auth\"")));
  EXPECT_EQ(find("docker.io"), "user|password|");
  EXPECT_TRUE(*store_.erase("docker.io"));
  EXPECT_EQ(find("docker.io"), "none");
}

TEST_F(CredentialStoreTest, TheHelperOfARegistryWinsAndItsFailuresAreNamed) {
  install_helper("cloud", R"sh(echo "{\"Username\": \"<token>\", \"Secret\": \"for $(cat)\"}")sh");
  install_helper("broken", R"(echo 'locked {"Secret": "hidden"'; exit 1)");
  write(R"({"credsStore": "absent", "credHelpers": {"a.test": "cloud", "b.test": "broken"}})");
  EXPECT_EQ(find("a.test"), "||for a.test");
  EXPECT_THAT(find("b.test"), HasSubstr("failed: \"locked \""));
  EXPECT_THAT(find("c.test"), HasSubstr("cannot run credential helper \"docker-credential-absent"));
}

TEST(CredentialsText, MustBeUtf8) {
  EXPECT_TRUE(check_credentials_text({"hub.test", "user", "p\xC3\xA4ss", ""}).ok());
  EXPECT_FALSE(check_credentials_text({"hub.test", "user", "p\xE4ss", ""}).ok());
}

}  // namespace
}  // namespace shoal::cli
