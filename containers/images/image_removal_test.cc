#include "containers/images/image_removal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "containers/oci/image_platform.h"

namespace shoal::worker {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RemovalTest : public ::testing::Test {
 protected:
  const std::string id = "sha256:" + std::string(64, 'a');
  const std::string one = "docker.io/library/app:1";
  const std::string two = "docker.io/library/app:2";
  const std::string pinned = "docker.io/library/app@sha256:" + std::string(64, 'b');
  const std::vector<ImageUser> stopped = {{"other", "sha256:ff", true}, {"c1", id, false}};
  const std::vector<ImageUser> running = {{"c2", id, true}, {"c1", id, false}};
};

TEST_F(RemovalTest, OnlyTheLastNameOfAUsedImageNeedsForce) {
  const auto untag = plan_removal({"app:1", false, true}, id, {one, two, pinned}, one, running);
  EXPECT_THAT(untag->names, ElementsAre(one));
  EXPECT_FALSE(untag->deletes_image);
  EXPECT_THAT(plan_removal({"app:1", false, true}, id, {one, pinned}, one, stopped).error().message,
              HasSubstr("(must force) - container c1"));
  const auto forced = plan_removal({"app:1", true, true}, id, {one, pinned}, one, stopped);
  EXPECT_THAT(forced->names, ElementsAre(one, pinned));
  EXPECT_TRUE(forced->deletes_image);
  EXPECT_TRUE(plan_removal({"app:1", true, true}, id, {one}, one, running)->keep_dangling);
}

TEST_F(RemovalTest, AnIdStandsForAllNames) {
  EXPECT_TRUE(plan_removal({"aaaa", false, true}, id, {one, pinned}, one, {})->deletes_image);
  EXPECT_THAT(plan_removal({id, false, true}, id, {one, two}, one, {}).error().message,
              HasSubstr("multiple repositories"));
  EXPECT_THAT(plan_removal({id, true, true}, id, {one, two}, one, stopped)->names,
              ElementsAre(one, two));
  EXPECT_THAT(plan_removal({id, true, true}, id, {one}, one, running).error().message,
              HasSubstr("(cannot be forced) - image is being used by running container c2"));
}

TEST_F(RemovalTest, ANameThatLooksLikeTheIdIsAName) {
  const std::string name = "docker.io/library/aaaa:latest";
  EXPECT_THAT(plan_removal({"aaaa", true, true}, id, {name, one}, name, {})->names,
              ElementsAre(name));
}

TEST_F(RemovalTest, TheReleasedCallRemovesExactlyOneName) {
  EXPECT_THAT(plan_removal({id}, id, {one, two}, two, {})->names, ElementsAre(two));
  EXPECT_THAT(plan_removal({"app:1"}, id, {one, pinned}, one, {})->names, ElementsAre(one));
  EXPECT_TRUE(plan_removal({id, true}, id, {one}, one, running)->deletes_image);
}

TEST_F(RemovalTest, TheReleasedCallProtectsTheNameThatAContainerUses) {
  const std::vector<ImageUser> users = {{"c1", id, false, "app:1"}};
  EXPECT_FALSE(plan_removal({"app:1"}, id, {one, two}, one, users).ok());
  EXPECT_TRUE(plan_removal({"app:1", true}, id, {one, two}, one, users).ok());
  EXPECT_TRUE(plan_removal({"app:2"}, id, {one, two}, two, users).ok());
}

TEST_F(RemovalTest, APruneSparesAnImageThatGotATag) {
  EXPECT_FALSE(plan_removal({id, true, true, true}, id, {one}, one, {}).ok());
  EXPECT_TRUE(plan_removal({id, true, true, true}, id, {pinned}, pinned, {})->deletes_image);
}

TEST(RequestedPlatform, TheHostSuppliesMissingParts) {
  EXPECT_EQ(platform_text(*parse_platform("LINUX")), platform_text(host_platform()));
  EXPECT_EQ(platform_text(*parse_platform("aarch64")), "linux/arm64");
  EXPECT_EQ(platform_text(*parse_platform("linux/arm/v7")), "linux/arm/v7");
  for (const char* text : {"foobar", "/", " ", "windows/amd64", "linux/arm/v7/x", "linux/a=b"}) {
    EXPECT_FALSE(parse_platform(text).ok()) << text;
  }
}

TEST(RequestedPlatform, ItsVariantWins) {
  const std::vector<IndexEntry> entries = {{.platform = {"linux", "arm", ""}},
                                           {.platform = {"linux", "arm", "v7"}}};
  EXPECT_EQ(choose_entry(entries, {"linux", "arm", "v7"}).value_or(IndexEntry()).platform.variant,
            "v7");
}

}  // namespace
}  // namespace shoal::worker
